"""One way to write a file that others read, seen whole or not at all, also after a power cut; and by what a file is known."""

import ctypes
import hashlib
import os
import pwd
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_LIBC = ctypes.CDLL(None)


def replace(path: Path, text: str, mode: int = 0o644, owner: tuple[int, int] = (-1, -1)) -> None:
    """Have ``text`` there, with this mode whatever the umask is; ``owner``: user and group, by default who runs this. Raises OSError."""
    new = path.with_name(f".{path.name}.new")
    number = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(number, "w", encoding="utf-8", errors="surrogateescape") as file:
        os.fchown(number, *owner)
        os.fchmod(number, mode)
        file.write(text)
        file.flush()
        os.fsync(number)
    new.replace(path)


def edit(path: Path, text: str) -> None:
    """Have ``text`` in the place of the file that is there; its owner and mode stay. Raises OSError."""
    there = path.stat()
    replace(path, text, there.st_mode & 0o7777, (there.st_uid, there.st_gid))


def readable_folder(folder: Path) -> None:
    """Have a folder whose files PHP can open. Whoever came first after the boot made it: with MariaDB's umask, or a daemon's, it is closed to others."""
    folder.mkdir(exist_ok=True)
    folder.chmod(0o755)


def sha256(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@contextmanager
def created_by(owner: str | None) -> Iterator[None]:
    """Have what this thread creates be ``owner``'s from the start (setfsuid(2)): on the volume a chown costs half as much as the file."""
    account = pwd.getpwnam(owner) if owner else None
    if account:
        _LIBC.setfsgid(account.pw_gid)
        _LIBC.setfsuid(account.pw_uid)
    try:
        yield
    finally:
        if account:
            _LIBC.setfsuid(os.geteuid())
            _LIBC.setfsgid(os.getegid())
