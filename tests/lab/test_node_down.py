"""Backups, restores and rollbacks while the first node is down."""

from pathlib import Path

import pytest

from tests.faults.points import WITH
from tests.lab import nodes
from tests.lab.restorepoints import CONFIRM, point, share
from tests.lab.test_site import archive, running, runs, schema

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
UPLOAD = "sites/default/files/kept.txt"

_a_share = pytest.fixture(scope="module", autouse=True)(share)


def test_backup_refuses_to_skip_a_node_that_is_still_a_corosync_member() -> None:
    message = nodes.refused("tasks/backup.py", *WITH, "--limit", "nodoha2", "--limit", "nodoha3")
    assert "this run does not reach nodoha, but it is running (nodoha2 sees it in Corosync" in message


def test_backup_file_restore_and_rollback_work_with_one_node_down_and_it_catches_up_later(tmp_path: Path) -> None:
    version, _ = running()
    nodes.converge("tasks/site.py", *archive(tmp_path, "9.0.0", schema()))
    nodes.on("nodoha2", f"echo before > {nodes.DOCROOT}/{UPLOAD}")
    nodes.lab("cut", "nodoha")
    try:
        is_lost = "gluster pool list | grep -c Disconnected || :"
        nodes.eventually(lambda: {nodes.on(name, is_lost) for name in ("nodoha2", "nodoha3")} == {"1"}, 90, "noticed")
        nodes.eventually(lambda: "<title>" in nodes.page(), 60, "the page")
        backup = nodes.converge("tasks/backup.py", *WITH)
        assert "This run left out nodoha" in backup.text
        nodes.on("nodoha2", f"echo after > {nodes.DOCROOT}/{UPLOAD}")
        selection = ("--data", f"point={point(backup)}", "--data", f"path={UPLOAD}")
        nodes.converge("tasks/restore.py", *WITH, *CONFIRM, *selection)
        nodes.converge("tasks/rollback.py", *WITH)
        assert "A run needs every node" in nodes.refused("tasks/restore.py", *WITH, *CONFIRM)
    finally:
        nodes.lab("boot", "nodoha")
    nodes.whole(240)
    assert set(nodes.everywhere(f"cat {nodes.DOCROOT}/{UPLOAD}").values()) == {"before"}
    runs(version)
