"""Unpack an archive of uploads onto the volume with several writers.

An archive lists its files folder by folder, but Gluster's writers wait for each other within a folder. Small files are
therefore collected in a temporary file on the local disk, and then written to many folders at once.
"""

import os
import shutil
import tarfile
import tempfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from io import BytesIO
from pathlib import Path, PurePosixPath
from typing import IO

from webha_node.site.layout import LayoutError
from webha_node.system.files import create_files_as
from webha_node.system.progress import ProgressMeter
from webha_node.trees.copying import run_in_separate_folders

MAX_BUFFER_BYTES, _MAX_BUFFERED_FILES = 256 << 20, 50_000
_MAX_BUFFERED_FILE_BYTES = 1 << 20  # larger files are streamed


@dataclass
class _BufferedWriter:
    """The files that wait to be written, each with its size, its offset in ``buffer`` and its mode."""

    into: Path
    owner: str | None
    buffer: IO[bytes]
    meter: ProgressMeter
    waiting: dict[str, tuple[int, int, int]] = field(default_factory=dict)

    def add_file(self, name: str, member: tarfile.TarInfo, content: IO[bytes]) -> None:
        mode = 0o755 if member.mode & 0o100 else 0o644
        if member.size > _MAX_BUFFERED_FILE_BYTES:
            self.waiting.pop(name, None)  # of two members with one name, the later one counts
            self._write_file(name, content, mode)
            self.meter.advance(1)
            return
        self.waiting[name] = (member.size, self.buffer.tell(), mode)
        self.buffer.write(content.read())
        if self.buffer.tell() >= MAX_BUFFER_BYTES or len(self.waiting) >= _MAX_BUFFERED_FILES:
            self.flush()

    def flush(self) -> None:
        self.buffer.flush()
        run_in_separate_folders(self._write_batch, list(self.waiting), self.meter)
        self.waiting.clear()
        self.buffer.seek(0)

    def _write_batch(self, names: Sequence[str]) -> None:
        for name in names:
            size, offset, mode = self.waiting[name]
            self._write_file(name, BytesIO(os.pread(self.buffer.fileno(), size, offset)), mode)

    def _write_file(self, name: str, content: IO[bytes], mode: int) -> None:
        with (
            create_files_as(self.owner),
            os.fdopen(os.open(self.into / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode), "wb") as file,
        ):
            shutil.copyfileobj(content, file, 1 << 20)


def unpack_archive(
    archive: Path,
    into: Path,
    owner: str | None = None,
    *,
    file_count: int = 0,
    is_present: Callable[[str, int], bool] = lambda _name, _size: False,
) -> None:
    """Unpack the contents of the archive's top-level directory into ``into``.

    The files belong to ``owner``, by default root, and nobody else can write to them. Symlinks are refused.
    ``is_present`` gets each file's name and size, and says whether to skip it. ``file_count`` is for the display of the
    progress. Raises LayoutError.
    """
    # Cached, because each mkdir of an existing directory is a round trip to all bricks.
    ensure_directory = lru_cache(maxsize=64)(partial(_create_directory, owner=owner))
    if owner is not None:
        shutil.chown(into, owner, owner)
    with (
        tarfile.open(archive) as tar,
        tempfile.TemporaryFile(dir=archive.parent) as buffer,
        ProgressMeter("writing", file_count, "files") as meter,
    ):
        writer = _BufferedWriter(into, owner, buffer, meter)
        for relative_path, member in _iterate_safe_members(tar):
            path = into / relative_path
            if member.isdir():
                ensure_directory(path)
            elif is_present(str(relative_path), member.size):
                meter.skip(1)
            else:
                ensure_directory(path.parent)
                writer.add_file(str(relative_path), member, tar.extractfile(member) or BytesIO())
        writer.flush()


def _create_directory(path: Path, owner: str | None) -> None:
    with create_files_as(owner):
        path.mkdir(mode=0o755, parents=True, exist_ok=True)


def _iterate_safe_members(tar: tarfile.TarFile) -> Iterator[tuple[PurePosixPath, tarfile.TarInfo]]:
    """Yield each archive member with its path below the archive's top-level directory.

    Raises LayoutError for a path that leads outside it, and for a link or a special file.
    """
    for member in tar:
        tar.members.clear()  # type: ignore[attr-defined]  # tarfile caches every member that it has read
        relative_path = PurePosixPath(member.name.partition("/")[2])
        if ".." in relative_path.parts or relative_path.is_absolute():
            raise LayoutError(f"the entry {member.name} of the archive reaches out of its folder")
        if not (member.isdir() or member.isfile()):
            raise LayoutError(f"the entry {member.name} of the archive is a link or a special file, not an upload")
        if relative_path.parts:
            yield relative_path, member
