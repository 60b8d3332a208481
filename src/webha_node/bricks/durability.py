"""Make the brick write synchronously, with the file system's attribute S (chattr(1)).

Applications do not call fsync. Gluster then counts a write as replicated while it is only in memory, and does not
notice if a power cut takes it from one brick. New files and folders inherit the attribute.
"""

import errno
import fcntl
import os
import struct
from contextlib import suppress
from pathlib import Path

from webha_node.gluster.verification import BRICK_STATE_DIR
from webha_node.system import files
from webha_node.system.commands import capture_stdout
from webha_node.trees.paths import TOP, join_path, scan_folder

MARKER_NAME = f"{BRICK_STATE_DIR}/synchronous"  # written after the last attribute; it inherits the attribute too
# Prints the type and the options of the file system that has, or will have, the folder $1.
MOUNT_QUERY = (
    'd=$1; until [ -e "$d" ]; do d=$(dirname "$d"); done; findmnt -n -o FSTYPE,OPTIONS -T "$d" | tail -n 1; '
    'zfs get -H -o value sync "$d" 2>/dev/null || :'
)
_UNSUPPORTED = "unsupported"
_SIZE_BITS = struct.calcsize("l") << 16
_GET_FLAGS, _SET_FLAGS, _SYNC_FLAG = 0x80006601 | _SIZE_BITS, 0x40006602 | _SIZE_BITS, 0x8  # ioctl_iflags(2)
_UNSUPPORTED_ERRORS = (errno.ENOTTY, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS)
_OPEN_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW
_MAX_PASSES = 3  # a folder that is moved during a pass can escape it


def make_synchronous(brick: Path) -> None:
    """Set the attribute on everything in the brick, or record that the file system lacks it. Raises OSError."""
    marker = brick / MARKER_NAME
    marker.parent.mkdir(mode=0o700, exist_ok=True)
    with files.hold_local_lock(marker.with_suffix(".lock")):  # a deploy and the docroot keeper may both begin
        if not needs_attribute(brick):
            return
        marker.unlink(missing_ok=True)
        is_supported = _is_flag_inherited(marker.parent)
        for _ in range(_MAX_PASSES if is_supported else 0):
            if not _flag_tree(brick.resolve()):
                break
        files.sync_file_system(brick)
        files.write_atomically(marker, "" if is_supported else _UNSUPPORTED)


def needs_attribute(brick: Path) -> bool:
    """Return True if the attribute was never set, or was lost, as when the brick is copied to another disk."""
    marker = brick / MARKER_NAME
    if not marker.exists():
        return True
    return marker.read_text(encoding="utf-8") != _UNSUPPORTED and not (_has_flag(marker) and _has_flag(brick.resolve()))


def describe_risk(brick: Path) -> str:
    """Return why a power cut can undo acknowledged changes of this brick, or an empty string."""
    if needs_attribute(brick):
        return f"{brick} does not write synchronously yet"
    mount = capture_stdout("sh", "-c", MOUNT_QUERY, "sh", str(brick)) or ""
    return describe_mount_risk(str(brick), mount, has_attribute=_has_flag(brick / MARKER_NAME))


def describe_mount_risk(brick: str, mount: str, *, has_attribute: bool = True) -> str:
    """Return the risk of the file system that ``MOUNT_QUERY`` has printed, with its remedy, or an empty string."""
    file_system, *options = mount.replace(",", " ").split() or ["its file system"]
    if {"sync", "always"} & set(options):
        return ""
    if file_system == "zfs":
        return f"{brick} is on ZFS without the property sync=always"
    if file_system == "btrfs" or not has_attribute:
        return f"{brick} is on {file_system} without the mount option sync"
    # XFS applies the attribute to data only. For names, it checks the mount options (xfs_inode.c, xfs_remove).
    if file_system == "xfs" and not {"wsync", "dirsync"} & set(options):
        return f"{brick} is on XFS without the mount option wsync"
    return ""


def _is_flag_inherited(folder: Path) -> bool:
    """Try the attribute. Some file systems reject it, and Btrfs does not pass it on to new files."""
    try:
        _flag_tree(folder)
    except OSError as error:
        if error.errno not in _UNSUPPORTED_ERRORS:
            raise
        return False
    trial = folder / "trial"
    trial.touch()
    try:
        return _has_flag(trial)
    finally:
        trial.unlink()


def _flag_tree(tree: Path) -> int:
    """Set the attribute on a tree, and return the number of changes. Links are not followed.

    Only one folder is open at a time, because a tree can be deeper than the limit on open files.
    """
    changes, waiting = _set_flag(str(tree)), [TOP]
    while waiting:
        folder = waiting.pop()
        for entry in scan_folder(tree, folder):
            if entry.is_dir(follow_symlinks=False):
                changes += _set_flag(entry.path)  # before its listing, so that later entries inherit the attribute
                waiting.append(join_path(folder, entry.name))
            elif entry.is_file(follow_symlinks=False):
                changes += _set_flag(entry.path)
    return changes


def _set_flag(path: str) -> int:
    """Set the attribute on one file or folder, and return the number of changes."""
    try:
        with files.open_descriptor(path, _OPEN_FLAGS) as descriptor:
            flags = _read_flags(descriptor)
            if flags & _SYNC_FLAG:
                return 0
            fcntl.ioctl(descriptor, _SET_FLAGS, struct.pack("I", flags | _SYNC_FLAG))
            return 1
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ELOOP):  # the site has just deleted or replaced it
            return 0
        raise


def _has_flag(path: Path) -> bool:
    with suppress(OSError), files.open_descriptor(path, _OPEN_FLAGS) as descriptor:
        return bool(_read_flags(descriptor) & _SYNC_FLAG)
    return False


def _read_flags(descriptor: int) -> int:
    return int(struct.unpack_from("I", fcntl.ioctl(descriptor, _GET_FLAGS, bytes(8)))[0])
