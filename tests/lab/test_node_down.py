"""Backups, restores and rollbacks while the first node is down."""

from pathlib import Path

import pytest

from tests.faults.restore_points import TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.restorepoints import CONFIRM, parse_restore_point_id, provide_backup_target
from tests.lab.test_site import assert_serves_version, build_release_options, read_running_release, read_schema_version

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
UPLOAD = "sites/default/files/kept.txt"

_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


def test_backup_is_refused_if_the_limit_option_excludes_a_node_that_is_still_running() -> None:
    message = nodes.expect_refusal("tasks/backup.py", *TARGET_OPTIONS, "--limit", "nodoha2", "--limit", "nodoha3")
    assert "this run does not reach nodoha, but it is running (nodoha2 sees it in Corosync" in message


def test_backup_restore_of_a_file_and_rollback_work_while_a_node_is_down_and_that_node_catches_up(
    tmp_path: Path,
) -> None:
    version, _ = read_running_release()
    nodes.converge("tasks/site.py", *build_release_options(tmp_path, "9.0.0", read_schema_version()))
    nodes.on("nodoha2", f"echo before > {nodes.DOCROOT}/{UPLOAD}")
    nodes.lab("cut", "nodoha")
    try:
        is_lost = "gluster pool list | grep -c Disconnected || :"
        nodes.wait_until(lambda: {nodes.on(name, is_lost) for name in ("nodoha2", "nodoha3")} == {"1"}, 90, "noticed")
        nodes.wait_until(lambda: "<title>" in nodes.page(), 60, "the page")
        backup = nodes.converge("tasks/backup.py", *TARGET_OPTIONS)
        assert "This run left out nodoha" in backup.text
        nodes.on("nodoha2", f"echo after > {nodes.DOCROOT}/{UPLOAD}")
        selection = ("--data", f"point={parse_restore_point_id(backup)}", "--data", f"path={UPLOAD}")
        nodes.converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *selection)
        nodes.converge("tasks/rollback.py", *TARGET_OPTIONS)
        assert (
            "This run left out nodoha"
            in nodes.converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, *selection[:2]).text
        )
    finally:
        nodes.lab("boot", "nodoha")
    nodes.wait_for_healthy_cluster(240)
    assert set(nodes.everywhere(f"cat {nodes.DOCROOT}/{UPLOAD}").values()) == {"before"}
    # After a boot, a timer writes this file within 10 s of the mount.
    nodes.wait_until(lambda: nodes.on("nodoha", "cat /run/webha/site.release || :") != "", 30, "the served release")
    assert_serves_version(version)
