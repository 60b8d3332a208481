"""Copy single files, folders and links between two trees that a site can change meanwhile.

Everything is opened relative to a folder's descriptor, and no link is followed. rsync opens whole paths, so a folder
that became a link at the right moment would lead root out of the tree.
"""

import errno
import os
import shutil
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from uuid import uuid4

from webha_node.system.files import open_descriptor, use_file_ids
from webha_node.trees.paths import open_folder

_CHANGED_MEANWHILE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENXIO)
_READ_FLAGS, _CREATE_FLAGS = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, os.O_WRONLY | os.O_CREAT | os.O_EXCL


@dataclass
class Copier:
    """Copies entries with their owners, modes and times. Their folders must exist in the target."""

    source: Path
    target: Path
    is_source_live: bool = False  # True: entries that have vanished are skipped
    are_files_new: bool = False  # True: they are written under their own names, which saves a rename
    keeps_contents: bool = False  # True: only the attributes of files differ
    keeps_hard_links: bool = False
    _paths_by_inode: dict[int, str] = field(default_factory=dict)

    def copy_paths(self, paths: Sequence[str]) -> None:
        """Copy the entries in this order. Raises OSError."""
        for path in paths:
            parent, _, name = path.rpartition("/")
            try:
                with open_folder(self.source, parent) as source, open_folder(self.target, parent) as target:
                    self._copy_entry(path, name or ".", source, target)
            except OSError as error:
                if not (self.is_source_live and error.errno in _CHANGED_MEANWHILE):
                    raise OSError(error.errno, error.strerror, f"{self.target}/{path}") from error

    def _copy_entry(self, path: str, name: str, source: int, target: int) -> None:
        status = os.lstat(name, dir_fd=source)
        if stat.S_ISLNK(status.st_mode):
            with _replace_entry(name, target) as new_name:
                os.symlink(os.readlink(name, dir_fd=source), new_name, dir_fd=target)
                os.chown(new_name, status.st_uid, status.st_gid, dir_fd=target, follow_symlinks=False)
                os.utime(new_name, ns=(status.st_atime_ns, status.st_mtime_ns), dir_fd=target, follow_symlinks=False)
        elif stat.S_ISDIR(status.st_mode):
            with suppress(FileExistsError):
                os.mkdir(name, stat.S_IMODE(status.st_mode), dir_fd=target)
            with open_descriptor(name, _READ_FLAGS | os.O_DIRECTORY, dir_fd=target) as folder:
                _set_attributes(folder, status)
        elif self.keeps_contents and not (self.is_source_live and _is_rewritten(status, name, target)):
            with open_descriptor(name, _READ_FLAGS, dir_fd=target) as file:
                _set_attributes(file, status)
        elif first_path := self._paths_by_inode.get(status.st_ino):
            parent, _, first_name = first_path.rpartition("/")
            with open_folder(self.target, parent) as folder, _replace_entry(name, target) as new_name:
                os.link(first_name, new_name, src_dir_fd=folder, dst_dir_fd=target, follow_symlinks=False)
        else:
            with open_descriptor(name, _READ_FLAGS, dir_fd=source) as content:
                self._copy_file(content, name, target)
            if self.keeps_hard_links:
                self._paths_by_inode[status.st_ino] = path

    def _copy_file(self, content: int, name: str, target: int) -> None:
        status = os.fstat(content)
        if not stat.S_ISREG(status.st_mode):
            raise OSError(errno.ENXIO, "Not a regular file")
        if self.are_files_new:
            with suppress(FileExistsError):
                _create_file(content, status, name, target)
                return
        with _replace_entry(name, target) as new_name:
            _create_file(content, status, new_name, target)


def _is_rewritten(status: os.stat_result, name: str, target: int) -> bool:
    copy = os.lstat(name, dir_fd=target)
    return (copy.st_size, copy.st_mtime_ns) != (status.st_size, status.st_mtime_ns)


def _create_file(content: int, status: os.stat_result, name: str, folder: int) -> None:
    """Create a file as its owner if possible. On the volume, each later change takes as long as writing it."""
    try:
        with use_file_ids(status.st_uid, status.st_gid):
            descriptor = os.open(name, _CREATE_FLAGS, status.st_mode & 0o777, dir_fd=folder)
    except PermissionError:
        descriptor = os.open(name, _CREATE_FLAGS, 0o600, dir_fd=folder)
    with os.fdopen(descriptor, "wb") as file:
        created, remaining = os.fstat(descriptor), status.st_size  # the source may keep growing
        while remaining and (block := os.read(content, min(remaining, 1 << 20))):
            remaining -= file.write(block)
        file.flush()
        _set_attributes(descriptor, status, created)


def _set_attributes(descriptor: int, wanted: os.stat_result, current: os.stat_result | None = None) -> None:
    current = current or os.fstat(descriptor)
    has_other_owner = (current.st_uid, current.st_gid) != (wanted.st_uid, wanted.st_gid)
    if has_other_owner:
        os.fchown(descriptor, wanted.st_uid, wanted.st_gid)
    if current.st_mode != wanted.st_mode or (has_other_owner and wanted.st_mode & 0o6000):  # chown clears those bits
        os.fchmod(descriptor, stat.S_IMODE(wanted.st_mode))
    if stat.S_ISREG(wanted.st_mode):
        os.utime(descriptor, ns=(wanted.st_atime_ns, wanted.st_mtime_ns))


@contextmanager
def _replace_entry(name: str, folder: int) -> Iterator[str]:
    """Yield an unused name, and afterwards rename that entry to ``name``."""
    new_name = f".webha-new.{uuid4().hex}"
    try:
        yield new_name
        try:
            os.rename(new_name, name, src_dir_fd=folder, dst_dir_fd=folder)
        except IsADirectoryError:
            shutil.rmtree(name, dir_fd=folder)
            os.rename(new_name, name, src_dir_fd=folder, dst_dir_fd=folder)
    except BaseException:
        with suppress(OSError):
            os.unlink(new_name, dir_fd=folder)
        raise
