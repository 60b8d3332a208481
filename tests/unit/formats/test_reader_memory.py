"""A reader's peak memory does not grow with the number of files or rows.

Each reader is measured in a new interpreter, because tracemalloc would also count the greenlets of earlier tests.
"""

import gzip
import io
import subprocess
import sys
import tarfile
import tempfile
import tracemalloc
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.unit.site.sample_dumps import mysqldump, table
from tests.unit.stubs import ROOT
from webha.formats import normalized_tar
from webha.site.transfer import dumps
from webha.site.transfer.uploads import describe_filename_problems, read_uploads_archive
from webha_node.site import unpacking
from webha_node.system.disk_space import BLOCK_BYTES

FEW, MANY = 100, 500
MAX_BYTES_PER_ITEM = 150  # memory that may be kept per file or row


def write_archive(folder: Path, count: int) -> Path:
    path = folder / f"{count}.tar"
    with tarfile.open(path, "w") as tar:
        for number in range(count):
            info = tarfile.TarInfo(f"files/2026-{number // 100:02}/a photo of something {number}.jpg")
            info.size = 1
            tar.addfile(info, io.BytesIO(b"x"))
            tar.members.clear()
    return path


def inspect_archive(folder: Path, path: Path) -> None:
    uploads = read_uploads_archive(path)
    assert uploads.file_count * BLOCK_BYTES * 2 == uploads.unpacked_bytes
    assert describe_filename_problems(uploads.held) == []
    with uploads.prepare_for_transfer(folder) as sent:
        assert sent == path


def repack(folder: Path, path: Path) -> None:
    normalized_tar.normalize_archive(read_uploads_archive(path).held, folder / "cache", path.name, without=["none"])


def unpack(folder: Path, path: Path) -> None:
    destination = folder / f"{path.name}.unpacked"
    destination.mkdir()
    unpacking.unpack_archive(path, destination)


def write_dump(folder: Path, count: int) -> Path:
    path = folder / f"{count}.sql.gz"
    row = f"INSERT INTO `node` VALUES (1,'{'x' * 1000}');\n"
    path.write_bytes(gzip.compress(mysqldump(table() + row * count).encode(), 1))
    return path


def filter_dump(folder: Path, path: Path) -> None:
    dumps.prepare_dump(path, folder / "cache")


READERS = {"look": inspect_archive, "repack": repack, "unpack": unpack, "dump": filter_dump}


def measure_peak(work: Callable[[], None]) -> int:
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def measure_least_peak(reader: str, top: Path, count: int) -> int:
    """Return the least of three peaks, because Python sometimes enlarges its table of interned names by a megabyte."""
    write_input = write_dump if reader == "dump" else write_archive
    folders = [Path(tempfile.mkdtemp(dir=top)) for _ in range(3)]
    return min(measure_peak(partial(READERS[reader], folder, write_input(folder, count))) for folder in folders)


@pytest.mark.parametrize("reader", READERS)
def test_memory_use_of_archive_and_dump_readers_barely_grows_with_the_number_of_files_or_rows(tmp_path, reader):
    command = [sys.executable, "-m", __name__, reader, tmp_path]
    few, many = map(int, subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout.split())
    assert many - few < MAX_BYTES_PER_ITEM * (MANY - FEW)


if __name__ == "__main__":
    # Each running writer has a buffer, and the number of those that overlap depends on the scheduler.
    unpacking._MAX_BUFFERED_FILES = 1
    print(*(measure_least_peak(sys.argv[1], Path(sys.argv[2]), count) for count in (FEW, MANY)))
