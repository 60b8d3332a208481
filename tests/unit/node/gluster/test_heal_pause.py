"""Healing pauses only for a node that lacks files, and whose database is about to run out of space."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from webha_node.gluster import heal_pause, verification

GB = 10**9


@pytest.mark.parametrize(
    ("size", "free", "database_size", "is_short"),
    [
        (20 * GB, 0.95 * GB, 20 * GB, False),  # at the reserve, where a new brick must still be filled
        (20 * GB, 0.55 * GB, 20 * GB, True),
        (500 * GB, 2.5 * GB, 500 * GB, True),
        (4 * GB, 0.3 * GB, 4 * GB, False),
        (20 * GB, 0, 40 * GB, False),
    ],
)
def test_disk_is_short_only_if_it_is_the_databases_too_and_is_well_past_the_reserve(
    monkeypatch: pytest.MonkeyPatch, size: int, free: float, database_size: int, is_short: bool
) -> None:
    disks = {
        "brick": SimpleNamespace(f_blocks=size, f_frsize=1, f_bavail=free),
        "database": SimpleNamespace(f_blocks=database_size),
    }
    monkeypatch.setattr(os, "statvfs", disks.get)
    assert heal_pause.is_short_of_space("brick", "database") == is_short


def test_daemon_stops_only_for_a_node_that_lacks_files_and_the_pause_expires(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    commands = []
    monkeypatch.setattr(heal_pause, "MARKER_PATH", tmp_path / "paused")
    monkeypatch.setattr(heal_pause, "start_detached", lambda *command: commands.append(command[0]))
    report = verification.format_heal_report(1, {"web2": 0, "web3": 4})
    monkeypatch.setattr(verification, "read_heal_report", lambda: report)
    heal_pause.pause_healing(["web2"])
    assert (commands, heal_pause.read_short_nodes()) == ([], ["web2"])
    heal_pause.pause_healing(["web2", "web3"])
    assert (commands, heal_pause.read_short_nodes()) == (["pkill"], ["web2", "web3"])
    os.utime(heal_pause.MARKER_PATH, (0, 0))
    assert heal_pause.read_short_nodes() == []
