"""Size-limited node disks: an ext4 file system on a loop device instead of a host directory.

Filling or breaking such a disk affects only that node. The node keeps the disk until :func:`lab.node.discard_disk`
makes it bare again.
"""

import subprocess
from pathlib import Path

from lab.layout import LabError, Node, run_command
from lab.node import is_on, list_mounted_images, mount_images

_EXT4_OVERHEAD_FACTOR = 1.15  # allows for ext4's metadata on top of the files
_JOURNAL_MB = 192


def limit_disk_size(node: Node, free_mb: int) -> None:
    """Move a powered-off node's data to a disk with about ``free_mb`` MB of free space.

    Does nothing if the node already has such a disk. As on a real machine, ext4 reserves 5% of it for root.
    """
    if node.vm_kind:
        raise LabError(f"{node.name} is a VM: its disk has a fixed size already")
    if is_on(node):
        raise LabError(f"{node.name} is on: cut its power before its disk is changed")
    if node.limited_disk_mount.exists():
        return
    upper = node.disk / "upper"
    used_mb = int(run_command("du", "-sm", str(upper)).split()[0])
    size_mb = int(used_mb * _EXT4_OVERHEAD_FACTOR + free_mb * 1.05) + _JOURNAL_MB
    node.limited_disk_mount.mkdir()
    run_command("truncate", "-s", f"{size_mb}M", str(_get_image_path(node)))
    run_command("mkfs.ext4", "-q", "-F", str(_get_image_path(node)))
    layers = list_mounted_images(node)
    run_command("umount", str(node.root))
    run_command("mount", "-o", "loop,discard", str(_get_image_path(node)), str(node.limited_disk_mount))
    (node.limited_disk_mount / "work").mkdir()
    run_command("cp", "-a", str(upper), str(node.limited_disk_mount))
    run_command("sync", "--file-system", str(node.limited_disk_mount))
    mount_images(node, layers, node.limited_disk_mount)


def create_brick_disk(node: Node, megabytes: int = 4096) -> None:
    """Give a powered-off node a separate file system for /gluster, like a machine with a data disk."""
    brick_image = node.disk / "brick.img"
    node.brick.mkdir()
    run_command("truncate", "-s", f"{megabytes}M", str(brick_image))
    run_command("mkfs.ext4", "-q", "-F", str(brick_image))
    run_command("mount", "-o", "loop,discard", str(brick_image), str(node.brick))


def simulate_disk_failure(node: Node) -> None:
    """Make the node's disk read-only, even for open files, as ext4 does after an I/O error."""
    run_command("mount", "-o", "remount,abort", str(node.limited_disk_mount))


def repair_file_system(node: Node) -> None:
    """Repair the file system of a powered-off node, as fsck does at boot.

    The repair works on a copy of the image. The kernel may keep the failed file system alive while any mount namespace
    created in the meantime holds it, including those of the other nodes. Mounting the same image would then return the
    failed file system.
    """
    image, image_copy = _get_image_path(node), node.disk / "own.new"
    layers = list_mounted_images(node)
    run_command("umount", str(node.root))
    run_command("umount", str(node.limited_disk_mount))
    run_command("cp", str(image), str(image_copy))
    result = subprocess.run(
        ["e2fsck", "-f", "-y", str(image_copy)], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if result.returncode > 1:  # 1 means that errors were found and corrected
        raise LabError(f"e2fsck ended with {result.returncode} for {node.name}: {result.stdout.strip()[-300:]}")
    image_copy.replace(image)
    run_command("mount", "-o", "loop,discard", str(image), str(node.limited_disk_mount))
    mount_images(node, layers, node.limited_disk_mount)


def _get_image_path(node: Node) -> Path:
    return node.disk / "own.img"
