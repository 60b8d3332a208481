"""The nodes' own disks, tested on small images without booting a node."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from lab import disk, file_flags, layout, power, saves
from lab.layout import LabError, Node
from lab.node import create_overlay_dirs, discard_disk, mount_images

SIZE_MB = 320  # mkfs.xfs needs 300


@pytest.fixture(params=disk.FILE_SYSTEMS)
def node(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Node]:
    """A node that has a real disk, but no processes or network."""
    if not os.access("/dev/loop-control", os.W_OK) or not shutil.which(f"mkfs.{request.param}"):
        pytest.skip("needs root, loop devices and mkfs")
    if request.param not in Path("/proc/filesystems").read_text().split():
        pytest.skip(f"the kernel has not loaded {request.param}")
    monkeypatch.setattr(layout, "STATE_DIR", tmp_path)
    for name in ("is_on", "switch_off", "get_machine_cgroup", "network"):
        monkeypatch.setattr(power, name, Mock())
    monkeypatch.setattr(disk, "switch_off", Mock())
    test_node = Node("disk-test", "", "")
    test_node.disk.mkdir(parents=True)
    disk.get_root_disk(test_node).create(request.param, SIZE_MB)
    (test_node.root / "var/tmp").mkdir(parents=True)
    yield test_node
    disk.get_root_disk(test_node).unmount()
    shutil.rmtree(test_node.disk)


def test_shutdown_is_refused_if_the_image_is_not_mounted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(disk, "fcntl", fcntl := Mock())
    with pytest.raises(LabError, match="is not a loop mount"):
        disk.LoopDisk(tmp_path / "own.img", tmp_path).shut_down()
    fcntl.ioctl.assert_not_called()


def test_power_cut_loses_the_marker_and_keeps_a_file_in_a_synchronous_folder(node: Node) -> None:
    subprocess.run(["chattr", "+S", node.root / "var"], check=True)
    (node.root / "var/upload").write_text("kept")
    assert any(power.cut_power(node)[node.name] for _ in range(3))  # another test may call sync
    assert (node.root / "var/upload").read_text() == "kept"


def test_power_cut_reports_a_marker_that_was_flushed(node: Node) -> None:
    power.write_unsynced_marker(node)
    disk.sync_disks(node)
    assert power.cut_power(node) == {node.name: False}


def test_new_disk_keeps_flags_hard_links_and_extended_attributes(node: Node) -> None:
    upload = node.root / "var/upload"
    upload.write_text("kept")
    (node.root / "link").hardlink_to(upload)
    os.setxattr(upload, "trusted.gfid", b"1")
    subprocess.run(["chattr", "+S", upload, upload.parent], check=True)
    subprocess.run(["chattr", "+i", node.root / "var/tmp"], check=True)
    disk.create_own_disk(node, "ext4", SIZE_MB)
    assert set(file_flags.find_flags(node.root, file_flags.SYNCHRONOUS)) == {"var", "var/upload", "link"}
    assert set(file_flags.find_flags(node.root, file_flags.PROTECTED)) == {"var/tmp"}
    assert (upload.stat().st_nlink, os.getxattr(upload, "trusted.gfid")) == (2, b"1")


def test_revert_restores_the_files_of_the_snapshot(node: Node) -> None:
    (node.root / "file").write_text("before")
    disk.create_snapshot(node)
    (node.root / "file").write_text("after")
    with pytest.raises(LabError, match="has no snapshot 'other'"):
        disk.revert_to_snapshot(node, "other")
    disk.revert_to_snapshot(node)
    assert (node.root / "file").read_text() == "before"


def test_save_of_an_overlay_keeps_the_synchronous_flag(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    host_dir, saved = node.root, Node("save-test", "", "")  # unlike tmpfs, this file system has the flag
    with monkeypatch.context() as patch:
        patch.setattr(layout, "STATE_DIR", host_dir)
        patch.setattr("lab.node.STATE_DIR", host_dir)
        patch.setattr("lab.node.Path", lambda path: Path(f"{host_dir}{path}" if path.startswith("/run/") else path))
        patch.setattr(saves, "SAVES_DIR", host_dir / "saves")
        patch.setattr(saves, "SECRETS_DIR", host_dir / "secrets")
        patch.setattr(saves, "NODES", [saved])
        create_overlay_dirs(saved)
        mount_images(saved, [host_dir / "var"])
        try:
            (saved.root / "gluster").mkdir()
            subprocess.run(["chattr", "+S", saved.root / "gluster"], check=True)
            (saved.root / "gluster/upload").write_text("kept")
            saves.create_save("test", "trixie", "plain")
            discard_disk(saved)
            saves.load_save("test")
            assert set(file_flags.find_flags(saved.root, file_flags.SYNCHRONOUS)) == {"gluster", "gluster/upload"}
        finally:
            discard_disk(saved)
