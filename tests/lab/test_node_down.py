"""Commands while a node is down or not ready."""

import time
from pathlib import Path

import pytest

from tests.faults.restore_points import TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.alert_recipients import ALERT_OPTIONS, AlertRecipients
from tests.lab.restorepoints import CONFIRM, parse_restore_point_id, provide_backup_target
from tests.lab.test_site import assert_serves_version, build_release_options, read_running_release, read_schema_version

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
UPLOAD = "sites/default/files/kept.txt"

_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


def test_backup_is_refused_if_the_limit_option_excludes_a_node_that_is_still_running() -> None:
    message = nodes.expect_refusal("tasks/backup.py", *TARGET_OPTIONS, "--limit", "nodoha2", "--limit", "nodoha3")
    assert "this run does not reach nodoha, but it is running (nodoha2 sees it in Corosync" in message


def test_node_returns_from_maintenance_while_another_node_is_not_ready() -> None:
    returning, unready = (name for name in nodes.ADDRESSES if name != nodes.find_active_node())
    nodes.converge("tasks/maintenance.py", "--data", f"node={returning}")
    nodes.on(unready, "pkill -STOP php-fpm")
    try:
        score = "attrd_updater -n webha-ready -Q"
        nodes.wait_until(lambda: 'value="1000"' not in nodes.on(unready, score), 90, f"{unready} to lose its score")
        nodes.converge("tasks/back.py", "--data", f"node={returning}")
        assert 'value="1000"' in nodes.on(returning, score)
    finally:
        nodes.on(unready, "pkill -CONT php-fpm || :")
    nodes.wait_for_healthy_cluster(240)


def test_backup_restore_of_a_file_and_rollback_work_while_a_node_is_down_and_that_node_catches_up(
    tmp_path: Path,
) -> None:
    version, _ = read_running_release()
    nodes.converge("tasks/site.py", *build_release_options(tmp_path, "9.0.0", read_schema_version()))
    nodes.on("nodoha2", f"echo before > {nodes.DOCROOT}/{UPLOAD}")
    recipients = AlertRecipients(tmp_path / "alerts")
    nodes.converge("tasks/alert.py", *ALERT_OPTIONS)
    nodes.lab("cut", "nodoha")
    try:
        is_lost = "gluster pool list | grep -c Disconnected || :"
        nodes.wait_until(lambda: {nodes.on(name, is_lost) for name in ("nodoha2", "nodoha3")} == {"1"}, 90, "noticed")
        nodes.wait_until(lambda: "<title>" in nodes.page(), 60, "the page")
        since = time.time()
        nodes.converge("tasks/alert.py", *ALERT_OPTIONS)
        messages = [message["body"] for message in recipients.got("url", since)]
        assert {message["node"] for message in messages if message["kind"] == "test"} == {"nodoha2", "nodoha3"}
        backup = nodes.converge("tasks/backup.py", *TARGET_OPTIONS)
        assert "This run left out nodoha" in backup.text
        nodes.on("nodoha2", f"echo after > {nodes.DOCROOT}/{UPLOAD}")
        selection = ("--data", f"point={parse_restore_point_id(backup)}", "--data", f"path={UPLOAD}")
        dry_restore = ("tasks/restore.py", *TARGET_OPTIONS, "--dry", *selection[:2])
        assert nodes.pyinfra(*dry_restore, *selection[2:]).code == 0
        assert "is not in that restore point" in nodes.expect_refusal(*dry_restore, "--data", f"path={UPLOAD}.old")
        assert "has no table misspelt" in nodes.expect_refusal(*dry_restore, "--data", "table=misspelt")
        assert nodes.on("nodoha2", f"cat {nodes.DOCROOT}/{UPLOAD}") == "after"
        nodes.converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *selection)
        assert nodes.on("nodoha2", f"cat {nodes.DOCROOT}/{UPLOAD}") == "before"
        assert (
            "This run left out nodoha"
            in nodes.converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *selection[:2]).text
        )
        nodes.converge("tasks/rollback.py", *TARGET_OPTIONS)
    finally:
        recipients.leave()
        nodes.lab("boot", "nodoha")
    nodes.wait_for_healthy_cluster(240)
    assert set(nodes.everywhere(f"cat {nodes.DOCROOT}/{UPLOAD}").values()) == {"before"}
    # After a boot, a timer writes this file within 10 s of the mount.
    nodes.wait_until(lambda: nodes.on("nodoha", "cat /run/webha/site.release || :") != "", 30, "the served release")
    assert_serves_version(version)
