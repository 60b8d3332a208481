"""One node's part in a repair: keep its losing copies, and spread its winning ones.

A path that has changed since it was compared is left alone.
"""

import errno
import os
import shutil
import stat
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from webha_node.bricks import exchange, listing
from webha_node.bricks.model import FILE, FOLDER, LINK, MISSING, Copy, Values
from webha_node.gluster.handles import format_handle_path
from webha_node.system import files
from webha_node.system.commands import run
from webha_node.system.disk_space import require_free_space
from webha_node.system.refusal import ChangeError
from webha_node.trees.paths import scan_folder

MOUNT_DIR = Path("/run/webha/brick-repair")


def iterate_unchanged(brick: Path, copies: Mapping[str, Copy]) -> Iterator[tuple[str, Path]]:
    """Yield each path that still has its copy, with a safe name for it. A folder comes before its entries."""
    for path, copy in sorted(copies.items()):
        with suppress(FileNotFoundError, NotADirectoryError), listing.pin_path(brick, path) as pinned:
            if copy.kind != MISSING and listing.read_copy(pinned).stamp == copy.stamp:
                yield path, pinned


def keep_copies(values: Values, copies: Mapping[str, Copy], label: str) -> None:
    """Save the brick's files and links in the folder of the repair ``label``. Raises OSError or NoSpaceError."""
    brick, kept_dir = Path(values.brick), values.get_kept_dir(label)
    require_free_space({kept_dir: sum(copy.size for copy in copies.values())}, "keeping the replaced files")
    for path, source in iterate_unchanged(brick, copies):
        _keep_entry(source, kept_dir / path, copies[path])
    files.sync_file_system(brick)


def remove_copies(values: Values, copies: Mapping[str, Copy], label: str) -> None:
    """Remove entries from the brick, which Gluster's guide to split-brain prescribes for a name with two IDs.

    They must have been kept. What a folder still contains is kept here.
    """
    for path, pinned in iterate_unchanged(Path(values.brick), copies):
        _remove_entry(Path(values.brick), path, pinned, values.get_kept_dir(label))


def delete_files(values: Values, copies: Mapping[str, Copy]) -> None:
    """Delete kept files through the volume, so that the clients drop them from their caches."""
    with mount_without_cache(values) as mount:
        for path, _ in iterate_unchanged(Path(values.brick), copies):
            with suppress(OSError), listing.pin_path(mount, path) as target:  # remove_copies handles what is left
                target.unlink()


def _remove_entry(brick: Path, path: str, pinned: Path, kept_dir: Path) -> None:
    copy = listing.read_copy(pinned)
    if not os.path.lexists(kept_dir / path):
        _keep_entry(pinned, kept_dir / path, copy)
    if copy.kind == FOLDER:
        for child in [f"{path}/{entry.name}" for entry in pinned.iterdir()]:
            with listing.pin_path(brick, child) as pinned_child:
                _remove_entry(brick, child, pinned_child, kept_dir)
        pinned.rmdir()
    else:
        pinned.unlink()
    if copy.gfid:  # Gluster finds a file by its ID through this link
        handle = brick / format_handle_path(str(uuid.UUID(copy.gfid)))
        with suppress(FileNotFoundError):
            if handle.lstat().st_nlink == 1:
                handle.unlink()


def _keep_entry(source: Path, target: Path, copy: Copy) -> None:
    target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if copy.kind == LINK:
        target.symlink_to(copy.content)
    elif copy.kind == FILE and copy.content != listing.UNREADABLE:
        copy_file(source, target)
        os.utime(target, ns=(copy.mtime_ns, copy.mtime_ns))


def copy_entry(source: Path, target: Path) -> None:
    """Copy a file, or a folder without its entries."""
    status = source.lstat()
    if not stat.S_ISDIR(status.st_mode):
        copy_file(source, target)
        return
    target.mkdir()
    os.chown(target, status.st_uid, status.st_gid)
    target.chmod(stat.S_IMODE(status.st_mode))


def copy_file(source: Path, target: Path) -> None:
    """Create ``target`` with the content, owner and mode of ``source``, and flush it to disk."""
    with listing.open_file(source) as content, target.open("xb") as file:
        status = os.fstat(content.fileno())
        shutil.copyfileobj(content, file, 1 << 20)
        file.flush()
        os.fchown(file.fileno(), status.st_uid, status.st_gid)
        os.fchmod(file.fileno(), stat.S_IMODE(status.st_mode))
        os.fsync(file.fileno())


def spread_copies(values: Values, copies: Mapping[str, Copy], label: str) -> None:
    """Give all bricks this brick's copies. Raises OSError or ChangeError.

    A lookup makes Gluster create a missing name (afr-self-heal-name.c). A file is also written again under a new ID and
    time, so that no node, browser or staged backup keeps the wrong content.
    """
    with mount_without_cache(values) as mount:
        folder = mount / values.exchange_dir.name
        for path, source in iterate_unchanged(Path(values.brick), copies):
            with exchange.reserve_prefix(folder) as prefix, listing.pin_path(mount, path) as target:
                if _is_undecidable(target):
                    _copy_tree(Path(values.brick), path, new_entry := folder / f"{prefix}.file")
                    _remove_entry(Path(values.brick), path, source, values.get_kept_dir(label))
                    new_entry.replace(target)
                elif copies[path].kind == FILE:
                    copy_file(source, new_file := folder / f"{prefix}.file")
                    if listing.read_copy(source).mtime_ns == copies[path].mtime_ns:
                        new_file.replace(target)


def _is_undecidable(target: Path) -> bool:
    """Look the name up. Return True if that fails because one of only two bricks has it (afr_lookup_done).

    Gluster heals a name only while all bricks are up, so the entry must be created again.
    """
    try:
        target.lstat()
    except OSError as error:  # the next comparison shows whether any other error matters
        return error.errno == errno.ENOTCONN
    return False


def _copy_tree(brick: Path, path: str, target: Path) -> None:
    with listing.pin_path(brick, path) as source:
        if source.is_symlink():
            target.symlink_to(source.readlink())
            os.lchown(target, source.lstat().st_uid, source.lstat().st_gid)
            return
        copy_entry(source, target)
    for entry in scan_folder(brick, path):
        _copy_tree(brick, f"{path}/{entry.name}", target / entry.name)


@contextmanager
def mount_without_cache(values: Values) -> Iterator[Path]:
    """Mount the volume with a new client. The caller's unit has its own mounts, and ends the client in any case."""
    MOUNT_DIR.mkdir(mode=0o700, exist_ok=True)
    result = run("glusterfs", "--volfile-server=localhost", f"--volfile-id={values.volume}", str(MOUNT_DIR), seconds=60)
    try:
        if result.returncode != 0 or not MOUNT_DIR.is_mount():
            raise ChangeError(f"the volume could not be mounted at {MOUNT_DIR}: see /var/log/glusterfs")
        yield MOUNT_DIR
    finally:
        run("umount", "--lazy", str(MOUNT_DIR), seconds=60)
