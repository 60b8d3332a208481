"""File helpers: atomic and durable writes, checksums and ownership.

A reader sees either the old or the new content of an atomically written file, even after a power cut.
"""

import ctypes
import errno
import fcntl
import hashlib
import os
import pwd
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import IO, Any, BinaryIO

_LIBC = ctypes.CDLL(None, use_errno=True)


def write_atomically(path: Path, text: str, mode: int = 0o644, owner: tuple[int, int] = (-1, -1)) -> None:
    """Write ``text`` to ``path`` atomically, with the given mode regardless of the umask.

    The new content is on disk when this function returns. ``owner`` is a user ID and a group ID, by default those of
    this process. Of simultaneous writers, the last one wins. Raises OSError.
    """
    descriptor, temp_name = tempfile.mkstemp(prefix=f".{path.name}.", suffix=".new", dir=path.parent)
    try:
        with os.fdopen(descriptor, "w", encoding="utf-8", errors="surrogateescape") as file:
            os.fchown(descriptor, *owner)
            os.fchmod(descriptor, mode)
            file.write(text)
            file.flush()
            os.fsync(descriptor)
        Path(temp_name).replace(path)
    except BaseException:
        Path(temp_name).unlink(missing_ok=True)
        raise
    sync_folder(path.parent)


def read_text_or_empty(path: Path) -> str:
    """Return a file's text, or an empty string if it does not exist. Other errors must not pass for an empty file."""
    try:
        return path.read_text(encoding="utf-8", errors="surrogateescape")
    except FileNotFoundError:
        return ""


def open_lock_file(path: Path) -> BinaryIO:
    """Open a lock file, or create a private one: any account that can read a file can also lock it."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    if os.fstat(descriptor).st_mode & 0o077:  # an upgraded cluster may still have a readable one
        os.fchmod(descriptor, 0o600)
    return os.fdopen(descriptor, "wb")


def try_flock(file: IO[Any], kind: int) -> bool:
    """Take a lock among this node's processes without waiting, and return True on success."""
    try:
        fcntl.flock(file, kind | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@contextmanager
def hold_local_lock(path: Path, options: int = 0) -> Iterator[None]:
    """Hold a lock among this node's processes. With LOCK_NB, raise BlockingIOError if another one holds it."""
    with open_lock_file(path) as file:
        fcntl.flock(file, fcntl.LOCK_EX | options)
        yield


def rename_durably(source: Path, target: Path) -> None:
    """Flush the regular file ``source`` to disk, rename it to ``target``, and flush the new name. Raises OSError."""
    sync_file(source)
    source.replace(target)
    sync_folder(target.parent)


def sync_file(path: Path) -> None:
    """Flush a file's content to disk. A new file also needs :func:`sync_folder`. Raises OSError."""
    with open_descriptor(path) as descriptor:
        os.fsync(descriptor)


def sync_folder(path: Path) -> None:
    """Flush the creations, renames and deletions in a folder to disk. Raises OSError.

    This has no effect on the Gluster mount, whose bricks write synchronously instead.
    """
    try:
        sync_file(path)
    except OSError as error:
        # Some network file systems cannot sync a folder, and a folder may be writable without being readable.
        if error.errno not in (errno.EINVAL, errno.ENOTSUP, errno.EBADF, errno.EACCES):
            raise


def sync_tree(folder: Path) -> None:
    """Flush a folder and everything in it to disk, one file at a time. Raises OSError."""
    for directory, _, names in os.walk(folder):
        for path in (Path(directory, name) for name in names):
            if path.is_file() and not path.is_symlink():
                sync_file(path)
        sync_folder(Path(directory))


def sync_file_system(path: Path) -> None:
    """Flush the local file system that contains ``path`` to disk (syncfs(2), Linux only). Raises OSError.

    Use it after writing many files. Unlike sync(2), it reports errors and does not wait for other file systems.
    """
    with open_descriptor(path) as descriptor:
        if _LIBC.syncfs(descriptor):
            code = ctypes.get_errno()
            raise OSError(code, os.strerror(code), str(path))


@contextmanager
def open_descriptor(
    path: str | Path, flags: int = os.O_RDONLY | os.O_NONBLOCK, *, dir_fd: int | None = None
) -> Iterator[int]:
    """Open a file or a folder for the block. With the default ``flags``, a named pipe does not block."""
    descriptor = os.open(path, flags, dir_fd=dir_fd)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def is_blank(text: str) -> bool:
    """Return True if a file's text is empty or only NUL bytes, as a power cut leaves data that was not on disk."""
    return not text.strip("\0")


def rewrite_keeping_permissions(path: Path, text: str) -> None:
    """Replace the content of an existing file atomically, keeping its owner and mode. Raises OSError."""
    file_stat = path.stat()
    write_atomically(path, text, file_stat.st_mode & 0o7777, (file_stat.st_uid, file_stat.st_gid))


def ensure_readable_directory(directory: Path) -> None:
    """Create a directory if necessary, and make it world-readable so that PHP can open its files.

    The first process that needs the directory after boot creates it. With the umask of MariaDB or another daemon, other
    users would have no access to it.
    """
    directory.mkdir(exist_ok=True)
    directory.chmod(0o755)


def compute_sha256(path: str | Path) -> str:
    with open(path, "rb", buffering=0) as file:  # noqa: PTH123 (Path is slow for all files of a release)
        return hashlib.file_digest(file, "sha256").hexdigest()


@contextmanager
def create_files_as(owner: str | None) -> Iterator[None]:
    """Make ``owner`` the owner of the files that this thread creates inside the block (setfsuid(2)).

    This avoids a chown, which on the Gluster volume costs half as much as creating the file.
    """
    account = pwd.getpwnam(owner) if owner else None
    with use_file_ids(account.pw_uid, account.pw_gid) if account else nullcontext():
        yield


@contextmanager
def use_file_ids(uid: int, gid: int) -> Iterator[None]:
    """Let this thread access and create files as another user and group inside the block."""
    _LIBC.setfsgid(gid)
    _LIBC.setfsuid(uid)
    try:
        yield
    finally:
        _LIBC.setfsuid(os.geteuid())
        _LIBC.setfsgid(os.getegid())
