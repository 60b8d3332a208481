"""The attribute that makes a brick synchronous, and the staged files that a power cut may have damaged."""

import shutil
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path

import pytest

from webha_node.backup import unsynced_files
from webha_node.bricks import durability


def is_synchronous(path):
    return "S" in subprocess.check_output(["lsattr", "-d", path], text=True).split()[0]


def test_existing_and_new_files_become_synchronous_but_not_the_targets_of_links(tmp_path):
    brick, outside = tmp_path / "brick", tmp_path / "outside"
    for folder in (brick / ".glusterfs", brick / "files", outside):
        folder.mkdir(parents=True)
    (brick / "files/old").touch()
    (brick / "files/link").symlink_to(outside)
    assert "does not write synchronously yet" in durability.describe_risk(brick)
    durability.make_synchronous(brick)
    if (brick / durability.MARKER_NAME).read_text():
        pytest.skip("the temporary folder's file system lacks the attribute")
    (brick / "files/new").touch()
    assert [is_synchronous(path) for path in (brick / "files/old", brick / "files/new", outside)] == [True, True, False]
    assert not durability.needs_attribute(brick)
    assert durability.needs_attribute(shutil.copytree(brick, tmp_path / "copy", symlinks=True))


def test_file_system_without_the_attribute_is_reported_and_not_tried_again():
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        brick = Path(folder)
        (brick / ".glusterfs").mkdir()
        durability.make_synchronous(brick)
        assert not durability.needs_attribute(brick)
        assert durability.describe_risk(brick) == f"{brick} is on tmpfs without the mount option sync"


@pytest.mark.parametrize(("boot", "survives"), [("first", True), ("second", False)])
def test_unsynced_staged_files_are_discarded_only_after_a_reboot(tmp_path, monkeypatch, boot, survives):
    folder, marker = tmp_path / "staged", tmp_path / "marker"
    folder.mkdir()
    monkeypatch.setattr(unsynced_files, "read_boot_id", lambda: "first")
    with suppress(KeyboardInterrupt), unsynced_files.track_writes(folder, marker):
        (folder / "x").write_text("torn")
        raise KeyboardInterrupt
    monkeypatch.setattr(unsynced_files, "read_boot_id", lambda: boot)
    with unsynced_files.track_writes(folder, marker):
        assert (folder / "x").exists() == survives
    assert not marker.exists()


@pytest.mark.parametrize(
    ("mount", "risk"),
    [
        ("ext4 rw,relatime", ""),
        ("xfs rw,wsync", ""),
        ("xfs rw,noatime", "on XFS without the mount option wsync"),
        ("btrfs rw,subvol=/", "on btrfs without the mount option sync"),
        ("zfs rw,xattr standard", "on ZFS without the property sync=always"),
        ("zfs rw,xattr always", ""),
    ],
)
def test_file_system_that_can_undo_acknowledged_uploads_is_named_with_its_remedy(mount, risk):
    assert durability.describe_mount_risk("/gluster", mount) == (risk and f"/gluster is {risk}")
