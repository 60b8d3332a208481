"""Point-in-time recovery: selecting binary logs, reading them, and parsing the target time."""

import time
from dataclasses import replace

import pytest

from webha_node.backup import binlog, extraction, point_in_time, record, repository, restore, transactions
from webha_node.backup.record import BackupRecord
from webha_node.backup.repository import BackupError, RestorePoint


def build_event(header, *text):
    return [
        b"# at 4\n",
        f"#261129  9:48:38 server id 1  end_log_pos 384 CRC32 0x1f \t{header}\n".encode(),
        *(f"{line}\n".encode() for line in text),
    ]


def build_transaction(number, *statement):
    query = (
        build_event(
            "Query\tthread_id=1\texec_time=0",
            "use `drupal`/*!*/;",
            "SET TIMESTAMP=1/*!*/;",
            *statement,
            "/*!*/;",
            "# End of log file",
            "ROLLBACK;",
        )
        if statement
        else []
    )
    return [
        *build_event(f"GTID 0-1-{number} trans", "/*M!100101 SET @@session.x=0*//*!*/;", "START TRANSACTION"),
        *query,
    ]


def summarize(*parts):
    return transactions.summarize_binlog([line for part in parts for line in part])


def test_binlog_summary_counts_transactions():
    assert (
        summarize(
            build_transaction(5), build_transaction(7), build_event("Gtid list [0-1-7]"), build_transaction(8)
        ).transactions
        == 3
    )
    assert summarize().transactions == 0


def test_binlog_summary_does_not_count_gtid_text_in_user_data_as_a_transaction():
    rows = build_event("Write_rows: table id 32 flags: STMT_END_F", "BINLOG '", "#Q> GTID 0-1-99", "'/*!*/;")
    assert summarize(build_transaction(5), rows, build_event("Xid = 9", "COMMIT/*!*/;")).transactions == 1
    assert summarize(build_transaction(5, "CREATE TABLE a (b TEXT DEFAULT '", "\tGTID 0-1-77')")).transactions == 1


@pytest.mark.parametrize(
    ("statement", "is_skipped"),
    [
        ("DROP TABLE drupal.node", True),
        ("ALTER TABLE `drupal`.`node` ADD x INT", True),
        ("/* by hand */ create index i on drupal . node (nid)", True),
        ("DROP DATABASE drupal", True),
        ("ALTER USER 'drupal'@localhost ACCOUNT LOCK", False),
        ("CREATE TABLE mydrupal.node (a INT)", False),
        ("CREATE TABLE other.node (a INT)", False),
        ("GRANT ALL ON drupal.* TO x", False),
    ],
)
def test_point_in_time_recovery_detects_skipped_changes_to_site_tables_made_from_another_default_database(
    statement, is_skipped
):
    everything, replayed = (
        summarize(build_transaction(5, statement), build_transaction(6, "CREATE TABLE t (a INT)")),
        summarize(build_transaction(5), build_transaction(6, "CREATE TABLE t (a INT)")),
    )
    assert transactions.find_skipped_schema_changes(everything, replayed, "drupal") == (
        [f"{statement}\n/*!*/;".removesuffix("\n/*!*/;")] if is_skipped else []
    )
    assert transactions.find_skipped_schema_changes(everything, everything, "drupal") == []


def test_recovery_target_time_is_parsed_as_local_time_and_invalid_times_are_rejected():
    assert point_in_time.parse_timestamp("2026-11-25 12:00") == time.mktime((2026, 11, 25, 12, 0, 0, 0, 0, -1))
    assert point_in_time.parse_timestamp("2026-11-25 12:00:07") == point_in_time.parse_timestamp("2026-11-25 12:00") + 7
    for invalid in ("noon", "2026-13-01 12:00", "2026-11-25 25:00", "2026-11-25", ""):
        with pytest.raises(BackupError, match="must be a time"):
            point_in_time.parse_timestamp(invalid)


def test_binlog_snapshots_are_matched_to_a_node_and_dated_by_their_restic_tags(monkeypatch):
    point = RestorePoint("x", "2026-11-29T10:00:00Z", "ha", ("webha-log", "node=a", "at=1795947848.416"))
    others = [RestorePoint("x", "2026-11-29T10:00:00Z", "ha", ("webha-log", *tags)) for tags in ((), ("node=ab",))]
    monkeypatch.setattr(repository, "list_restore_points", lambda *_: [*others, point])
    assert binlog.list_binlog_snapshots("ha", "a") == [point]
    assert point.timestamp == 1795947848.416


def write_binlog(path, *, created=b"aaaa", closed=False, extra=b""):
    """Write a MariaDB binary log header with its creation time and the flag that is set while the log is open."""
    header = (
        b"\xfebin"
        + created
        + b"\x0f"
        + b"\x01\0\0\0"
        + b"\xf8\0\0\0"
        + b"\xfc\0\0\0"
        + (b"\0\0" if closed else b"\1\0")
    )
    path.write_bytes(header + b"events" * 50 + extra)


def test_binlog_is_recognised_as_the_same_file_after_it_grows_or_is_closed_but_not_after_it_is_recreated(tmp_path):
    path = tmp_path / "webha-bin.000001"
    write_binlog(path)
    fingerprint = record.fingerprint_binlog(path, path.stat().st_size)
    write_binlog(path, closed=True, extra=b"more" * 1000)
    assert record.is_same_binlog(path, fingerprint)
    write_binlog(path, created=b"bbbb", extra=b"more" * 1000)  # recreated after a full state transfer
    assert not record.is_same_binlog(path, fingerprint)
    assert not record.is_same_binlog(tmp_path / "none", fingerprint)
    assert not record.is_same_binlog(path, "")


RECORD = BackupRecord(1.0, "a", "", "ha", "drupal", "/r", "drupal", log="webha-bin.000002", position=40)
A, B = b"aaaa", b"bbbb"


@pytest.fixture
def backup_record(tmp_path):
    write_binlog(tmp_path / "then", created=A)
    return replace(RECORD, head=record.fingerprint_binlog(tmp_path / "then", 200))


def fetch_binlog_names(monkeypatch, tmp_path, saved, until, backup_record):
    """Fetch binary logs. ``saved`` maps a snapshot's ID to its time and to its logs' creation times by name."""
    snapshots = [RestorePoint(snapshot, "", "ha", (f"at={when}",)) for snapshot, (when, _) in saved.items()]
    monkeypatch.setattr(binlog, "list_binlog_snapshots", lambda *_: snapshots)

    def extract_snapshot(snapshot, logs, folder, _):
        assert logs == binlog.BINLOG_STAGING_DIR
        directory = folder / snapshot
        directory.mkdir(parents=True, exist_ok=True)
        for name, created in saved[snapshot][1].items():
            write_binlog(directory / name, created=created)
        return directory

    monkeypatch.setattr(extraction, "extract_snapshot", extract_snapshot)
    point = RestorePoint("p", "2026-11-29T10:00:00Z", "ha")
    return [path.name for path in point_in_time.fetch_binlogs(point, backup_record, until, tmp_path / "logs")]


def test_binlogs_are_fetched_from_the_newest_snapshot_that_contains_the_restore_points_log(
    monkeypatch, tmp_path, backup_record
):
    logs = {f"webha-bin.00000{number}": A for number in (1, 2, 3)}
    assert fetch_binlog_names(monkeypatch, tmp_path, {"x": (10, logs)}, 5, backup_record) == [
        "webha-bin.000002",
        "webha-bin.000003",
    ]
    later = {"webha-bin.000003": A, "webha-bin.000004": A}
    saved = {"x": (10, logs), "y": (20, later)}
    assert fetch_binlog_names(monkeypatch, tmp_path, saved, 5, backup_record) == [
        "webha-bin.000002",
        "webha-bin.000003",
    ]


@pytest.mark.parametrize(
    ("saved", "message"),
    [
        ({}, "the saved binary logs of a do not reach .* there are none"),
        ({"x": (4, {"webha-bin.000002": A})}, "they reach"),
        ({"x": (9, {"webha-bin.000003": A})}, "no longer reach back to the restore point p"),
        ({"x": (9, {"webha-bin.000002": B})}, "no longer reach back to the restore point p"),
    ],
)
def test_point_in_time_recovery_is_refused_if_the_saved_binlogs_do_not_cover_the_period(
    monkeypatch, tmp_path, backup_record, saved, message
):
    with pytest.raises(point_in_time.MissingBinlogsError, match=message):
        fetch_binlog_names(monkeypatch, tmp_path, saved, 5, backup_record)
    with pytest.raises(point_in_time.MissingBinlogsError, match="made without binary logs"):
        fetch_binlog_names(monkeypatch, tmp_path, saved, 5, replace(backup_record, log=""))


def test_point_in_time_recovery_falls_back_to_an_older_restore_point_unless_one_was_named():
    points = [RestorePoint(f"{number}aaaaaaa", f"2026-11-2{number}T10:00:00Z", "ha") for number in (1, 2, 3)]
    tried = []

    def extract(point):
        tried.append(point.id[0])
        if point.id[0] != "1":
            raise point_in_time.MissingBinlogsError(point.id)
        return "back"

    request = restore.Restore(until="2026-11-25 10:00")
    assert restore._extract_first_usable_point(request, points, extract) == "back"
    assert tried == ["3", "2", "1"]
    with pytest.raises(point_in_time.MissingBinlogsError, match="2aaaaaaa"):
        restore._extract_first_usable_point(replace(request, point="2aaaaaaa"), points, extract)
    with pytest.raises(point_in_time.MissingBinlogsError, match="3aaaaaaa"):  # the newest point's error
        restore._extract_first_usable_point(request, points[1:], extract)
