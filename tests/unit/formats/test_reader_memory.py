"""A site of any size comes in with the same memory: what a reader allocates at most does not grow with the files or
the rows.
"""

import gzip
import io
import tarfile
import tempfile
import tracemalloc
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.unit.site.sample_dumps import mysqldump, table
from webha.formats import normalized_tar
from webha.site.transfer import dumps
from webha.site.transfer.uploads import describe_filename_problems, read_uploads_archive
from webha_node.site import release_store

FEW, MANY = 100, 500
OF_ONE = 150  # bytes that may stay of a file, or of a row


def archive(folder: Path, count: int) -> Path:
    path = folder / f"{count}.tar"
    with tarfile.open(path, "w") as out:
        for number in range(count):
            info = tarfile.TarInfo(f"files/2026-{number // 100:02}/a photo of something {number}.jpg")
            info.size = 1
            out.addfile(info, io.BytesIO(b"x"))
            out.members.clear()
    return path


def look(folder: Path, path: Path) -> None:
    found = read_uploads_archive(path)
    assert found.file_count * normalized_tar.BLOCK_BYTES * 2 == found.unpacked_bytes
    assert describe_filename_problems(found.held) == []
    with found.prepare_for_transfer(folder) as sent:
        assert sent == path


def repack(folder: Path, path: Path) -> None:
    normalized_tar.normalize_archive(read_uploads_archive(path).held, folder / "cache", path.name, without=["none"])


def unpack(folder: Path, path: Path) -> None:
    into = folder / f"{path.name}.unpacked"
    into.mkdir()
    release_store.unpack_archive(path, into, links=False)


def peak(work: partial[None]) -> int:
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def least(work: Callable[[Path, Path], None], top: Path, count: int) -> int:
    """Return the least of seven peaks: now and then Python enlarges its table of interned names, by up to a
    megabyte.
    """
    folders = [Path(tempfile.mkdtemp(dir=top)) for _ in range(7)]
    return min(peak(partial(work, folder, archive(folder, count))) for folder in folders)


@pytest.mark.parametrize("work", [look, repack, unpack])
def test_an_archive_of_more_files_needs_no_more_memory(tmp_path, monkeypatch, work):
    monkeypatch.setattr(
        release_store, "_MAX_BUFFERED_FILES", 5
    )  # how many of them wait for a writer is chance, and 3 KB each
    few, many = (least(work, tmp_path, count) for count in (FEW, MANY))
    assert many - few < OF_ONE * (MANY - FEW)


def test_a_longer_dump_needs_no_more_memory(tmp_path):
    row = f"INSERT INTO `node` VALUES (1,'{'x' * 1000}');\n"
    peaks = []
    for count in (FEW, MANY):
        path = tmp_path / f"{count}.sql.gz"
        path.write_bytes(gzip.compress(mysqldump(table() + row * count).encode(), 1))
        peaks.append(peak(partial(dumps.prepare_dump, path, tmp_path / "cache")))
    assert peaks[1] - peaks[0] < OF_ONE * (MANY - FEW)
