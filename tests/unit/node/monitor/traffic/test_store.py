"""Each log line is counted once, and the records of all nodes can be read from any brick."""

import time

from webha_node.monitor.traffic import store
from webha_node.monitor.traffic.follower import LogFollower

from .records import START, format_hit, format_request


def read_lines(folder, log):
    follower = LogFollower(folder / "positions")
    lines = [line for block in follower.read_blocks(log) for line in block]
    follower.save_positions()
    return b"".join(lines)


def test_lines_are_read_once_across_a_restart_a_rotation_and_a_truncation(tmp_path):
    log = tmp_path / "access.log"
    log.write_text("old\n")
    assert read_lines(tmp_path, log) == b""
    log.write_text("old\none\ntw")
    assert read_lines(tmp_path, log) == b"one\n"
    log.write_text("old\none\ntwo\n")
    log.rename(tmp_path / "access.log.1")
    log.write_text("three\n")
    assert read_lines(tmp_path, log) == b"two\nthree\n"
    log.write_text("4\n")
    assert read_lines(tmp_path, log) == b"4\n"


def test_log_that_appears_later_is_read_from_its_beginning(tmp_path):
    assert read_lines(tmp_path, tmp_path / "php-slow.log") == b""
    (tmp_path / "php-slow.log").write_text("one\n")
    assert read_lines(tmp_path, tmp_path / "php-slow.log") == b"one\n"


def test_report_adds_up_all_nodes_and_the_records_that_still_wait_and_skips_a_torn_line(recording):
    now = time.time()
    for node in ("web1", "web2"):
        recording.add_requests([format_hit(now), format_request(now)])
        recording.store(node)
        store.move_records_to_volume(str(recording.volume))
        for path in (recording.volume / store.FOLDER).iterdir():
            path.write_text(f'{path.read_text()}\n[{int(now)},"we\0\0')
    recording.add_requests([format_hit(now)])
    report = recording.report()
    assert (report["requests"], report["hit_rate"], report["p95_ms"]) == (5, 0.6, 100)
    assert (recording.volume / store.FOLDER).stat().st_mode & 0o077 == 0


def test_records_of_old_days_are_deleted(recording):
    for age in (store.KEPT_DAYS + 1, store.KEPT_DAYS - 1, 0):
        recording.add_requests([format_hit(time.time() - age * store.DAY_SECONDS)])
        recording.store()
        store.move_records_to_volume(str(recording.volume))
    assert recording.report()["requests"] == 2


def test_visitor_cannot_forge_the_result_of_a_request_with_a_user_agent(recording):
    forged = r"x\" body=0 end=1 ms=9999 status=500 state=\"-\" cache=\"-\" reason=\"-\" php=\"session"
    recording.add_requests([format_request(START, agent=forged), b"a line of another format\n"])
    report = recording.report()
    assert (report["requests"], report["errors"], report["slow"]) == (1, 0, 0)


def test_record_stays_small_and_keeps_its_totals_however_many_urls_and_clients_there_are(recording):
    recording.add_requests(
        format_request(START, f"/f{n % 99}/p{n}/", address=f"10.0.{n // 250}.{n % 250}") for n in range(5000)
    )
    report = recording.report()
    assert (report["requests"], report["php_seconds"]) == (5000, 500)
    assert sum(path.stat().st_size for path in store.SPOOL_DIR.iterdir()) < 2000
