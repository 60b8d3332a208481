"""A container node's own disk: its whole root file system on a loop device, instead of an overlay on the host's disk.

Filling, breaking or cutting such a disk affects only that node. The node keeps the disk until
:func:`lab.node.discard_disk` makes it bare again.
"""

import contextlib
import errno
import fcntl
import os
import re
import struct
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from lab import file_flags
from lab.cgroup import list_mount_points
from lab.layout import LabError, Node, run_command, unmount
from lab.node import is_on, move_to_trash, switch_off

_MKFS_COMMANDS = {"ext4": ("mkfs.ext4", "-q", "-F", "-i", "8192"), "xfs": ("mkfs.xfs", "-q", "-f")}
FILE_SYSTEMS = tuple(_MKFS_COMMANDS)
DEFAULT_SNAPSHOT = "snapshot"
_DEFAULT_SIZE_MB = 16384  # the image is sparse
_EXT4_OVERHEAD_FACTOR = 1.15  # allows for ext4's metadata on top of the files
_JOURNAL_MB = 192
_RELEASE_TIMEOUT = 5
_FS_IOC_SHUTDOWN, _NO_LOG_FLUSH = 0x8004587D, 2  # the same for ext4 and XFS; see ioctl_xfs_goingdown(2)
_FIFREEZE, _FITHAW = 0xC0045877, 0xC0045878


@dataclass(frozen=True)
class LoopDisk:
    """A file system image, and the place where the lab mounts it."""

    image: Path
    mount_point: Path

    def create(self, file_system: str, size_mb: int) -> None:
        """Create an empty file system, and mount it without wsync, which would slow down filling it."""
        run_command("truncate", "-s", f"{size_mb}M", str(self.image))
        run_command(*_MKFS_COMMANDS[file_system], str(self.image))
        self.mount_point.mkdir(exist_ok=True)
        run_command("mount", "-o", "loop", str(self.image), str(self.mount_point))

    def mount(self) -> None:
        """Mount the image, which replays its journal."""
        self.mount_point.mkdir(exist_ok=True)
        with self.image.open("rb") as file:
            is_xfs = file.read(4) == b"XFSB"
        # The manual asks for wsync. Without nouuid, XFS would refuse a copy while the original is still in use.
        options = "loop,wsync,nouuid" if is_xfs else "loop"
        run_command("mount", "-o", options, str(self.image), str(self.mount_point))

    def unmount(self) -> None:
        """Unmount the image, so that the next mount reads it from disk.

        Mount namespaces that were created in the meantime keep the file system and its cache alive. Removing the mount
        point detaches it from all of them. If a process still holds it open, a copy replaces the image.
        """
        run_command("umount", "--lazy", str(self.mount_point))
        self.mount_point.rmdir()
        deadline = time.monotonic() + _RELEASE_TIMEOUT
        while run_command("losetup", "--associated", str(self.image)):
            if time.monotonic() > deadline:
                copy_image(self.image, self.image)
                return
            time.sleep(0.02)

    def shut_down(self) -> None:
        """Stop all writes at once, without flushing data or the journal."""
        try:
            with self._open_verified() as descriptor:
                fcntl.ioctl(descriptor, _FS_IOC_SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))
        except OSError as error:
            if error.errno != errno.EIO:  # EIO means that it is shut down already
                raise

    def abort(self) -> None:
        """Make an ext4 file system read-only, even for open files."""
        with self._open_verified():
            run_command("mount", "-o", "remount,abort", str(self.mount_point))

    @contextlib.contextmanager
    def freeze(self) -> Iterator[None]:
        """Flush the file system, and block its writers during the block."""
        with self._open_verified() as descriptor:
            fcntl.ioctl(descriptor, _FIFREEZE)
            try:
                yield
            finally:
                fcntl.ioctl(descriptor, _FITHAW)

    def start_freeze(self) -> None:
        """Block the file system's writers until fsfreeze ends that."""
        with self._open_verified() as descriptor:
            fcntl.ioctl(descriptor, _FIFREEZE)

    def read_device_number(self) -> int:
        with self._open_verified() as descriptor:
            return os.fstat(descriptor).st_dev

    @contextlib.contextmanager
    def _open_verified(self) -> Iterator[int]:
        """Open the mount point, and check that it is on this image. Otherwise an ioctl would hit the host's disk."""
        descriptor = os.open(self.mount_point, os.O_RDONLY | os.O_DIRECTORY)
        try:
            device = os.fstat(descriptor).st_dev
            backing_file = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
            if not backing_file.exists() or backing_file.read_text().strip() != str(self.image.resolve()):
                raise LabError(f"{self.mount_point} is not a loop mount of {self.image}: script/lab reset")
            yield descriptor
        finally:
            os.close(descriptor)


def copy_image(source: Path, target: Path) -> None:
    """Copy a sparse image. The target is replaced only by a complete copy."""
    partial = target.with_name(f"{target.name}.partial")
    run_command("cp", str(source), str(partial))
    partial.replace(target)


def get_root_disk(node: Node) -> LoopDisk:
    return LoopDisk(node.disk_image, node.root)


def _get_brick_disk(node: Node) -> LoopDisk:
    return LoopDisk(node.disk / "brick.img", node.brick)


def list_disks(node: Node) -> list[LoopDisk]:
    """Return the node's own disk and any separate brick disk. A node without its own disk has none."""
    if not node.has_own_disk:
        return []
    return [disk for disk in (get_root_disk(node), _get_brick_disk(node)) if disk.image.exists()]


def get_file_system(node: Node) -> str | None:
    """Return the file system of the node's own disk, or None if it has no such disk."""
    return next((name for name in FILE_SYSTEMS if node.root in list_mount_points(name)), None)


def create_own_disk(node: Node, file_system: str, size_mb: int = _DEFAULT_SIZE_MB) -> None:
    """Move all files of a powered-off node to a new disk."""
    _require_stopped_container(node)
    new_disk = LoopDisk(node.disk / "new.img", node.new_disk_mount)
    new_disk.create(file_system, size_mb)
    try:
        run_command("cp", "-a", f"{node.root}/.", str(new_disk.mount_point))
        flags = file_flags.find_flags(node.root, file_flags.SYNCHRONOUS | file_flags.PROTECTED)
        file_flags.add_flags(new_disk.mount_point, flags)
        run_command("sync", "--file-system", str(new_disk.mount_point))
    finally:
        new_disk.unmount()
    unmount(node.root)
    node.root.rmdir()
    move_to_trash(node.disk / "upper")
    new_disk.image.replace(node.disk_image)
    get_root_disk(node).mount()


def has_limited_size(node: Node) -> bool:
    return node.has_own_disk and node.disk_image.stat().st_size != _DEFAULT_SIZE_MB * 2**20


def limit_disk_size(node: Node, free_mb: int) -> None:
    """Move a powered-off node's data to an ext4 disk with about ``free_mb`` MB of free space.

    Does nothing if the node already has a limited disk. As on a real machine, ext4 reserves 5% of it for root.
    """
    _require_stopped_container(node)
    if not has_limited_size(node):
        used_mb = int(run_command("du", "-sm", str(node.root)).split()[0])
        create_own_disk(node, "ext4", int(used_mb * _EXT4_OVERHEAD_FACTOR + free_mb * 1.05) + _JOURNAL_MB)


def create_brick_disk(node: Node, megabytes: int = 4096) -> None:
    """Give a powered-off node a separate file system for /gluster, like a machine with a data disk."""
    _get_brick_disk(node).create("ext4", megabytes)


def sync_disks(*nodes: Node) -> None:
    """Flush the nodes' own disks. The host may keep dirty pages much longer than a node's kernel would."""
    for node in nodes:
        for disk in list_disks(node):
            run_command("sync", "--file-system", str(disk.mount_point))


def simulate_disk_failure(node: Node) -> None:
    """Make the node's ext4 disk read-only, as ext4 does after an I/O error."""
    get_root_disk(node).abort()


def repair_file_system(node: Node) -> None:
    """Repair the ext4 file system of a powered-off node, as fsck does at boot. Other nodes need no repair."""
    if get_file_system(node) != "ext4":
        return
    _require_stopped_container(node)
    disk = get_root_disk(node)
    disk.unmount()
    result = subprocess.run(
        ["e2fsck", "-f", "-y", str(disk.image)], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if result.returncode > 1:  # 1 means that errors were found and corrected
        raise LabError(f"e2fsck ended with {result.returncode} for {node.name}: {result.stdout.strip()[-300:]}")
    disk.mount()


def create_snapshot(node: Node, name: str = DEFAULT_SNAPSHOT) -> None:
    """Copy the node's disks. A running node's writes wait meanwhile, as with a hypervisor's guest agent."""
    snapshots = _get_snapshot_paths(node, name)
    with contextlib.ExitStack() as stack:
        for disk in snapshots:
            stack.enter_context(disk.freeze())
        for disk, path in snapshots.items():
            copy_image(disk.image, path)


def revert_to_snapshot(node: Node, name: str = DEFAULT_SNAPSHOT) -> None:
    """Turn the node off, and replace its disks with a snapshot. The snapshot is kept."""
    snapshots = _get_snapshot_paths(node, name)
    if not all(path.exists() for path in snapshots.values()):
        raise LabError(f"{node.name} has no snapshot {name!r}: script/lab snapshot {node.name} {name}")
    switch_off(node)
    for disk, path in snapshots.items():
        disk.unmount()
        copy_image(path, disk.image)
        disk.mount()


def _get_snapshot_paths(node: Node, name: str) -> dict[LoopDisk, Path]:
    if not re.fullmatch(r"[\w-]+", name):
        raise LabError(f"a snapshot's name may contain only letters, digits, - and _, got {name!r}")
    if not node.has_own_disk:
        raise LabError(f"snapshots need a container with its own disk: script/lab disks ext4 {node.name}")
    return {disk: disk.image.with_name(f"{disk.image.stem}@{name}.img") for disk in list_disks(node)}


def _require_stopped_container(node: Node) -> None:
    if node.vm_kind:
        raise LabError(f"{node.name} is a VM: its disk cannot be changed")
    if is_on(node):
        raise LabError(f"{node.name} is on: cut its power before its disk is changed")
