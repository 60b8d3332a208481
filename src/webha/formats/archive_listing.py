"""A listing of an archive's members that is stored in a temporary file.

A site can have hundreds of thousands of uploads, whose names would fill the memory.
"""

import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from pathlib import Path
from tempfile import TemporaryFile

from webha.formats.member import ArchiveMember

_READ_CHUNK_BYTES = 1 << 13
_PROGRESS_INTERVAL_SECONDS = 10.0  # between two progress lines


class Listing:
    """The members of an archive in their original order, iterable any number of times."""

    def __init__(self, members: Iterable[ArchiveMember]) -> None:
        self._file = TemporaryFile()  # noqa: SIM115 (closed when the last reference is dropped)
        for member in members:
            fields = (member.name, member.kind, member.size, member.executable, member.target)
            self._file.write(json.dumps(fields).encode() + b"\n")

    def __iter__(self) -> Iterator[ArchiveMember]:
        offset = 0
        while True:
            self._file.seek(offset)  # another iterator may have moved the position
            lines = self._file.readlines(_READ_CHUNK_BYTES)
            offset = self._file.tell()
            if not lines:
                return
            for fields in json.loads(b"[%s]" % b",".join(lines)):
                yield ArchiveMember(*fields)


def iter_with_progress[Item](
    items: Iterable[Item], get_size: Callable[[Item], int], path: Path, template: str
) -> Iterator[Item]:
    """Yield the items and periodically print how much of ``path`` has been read.

    Reading gigabytes takes minutes. ``template`` may contain ``{count}`` and ``{mb}``.
    """
    next_report, total_bytes = time.monotonic() + _PROGRESS_INTERVAL_SECONDS, 0
    for count, item in enumerate(items, 1):
        total_bytes += get_size(item)
        if time.monotonic() > next_report:
            next_report += _PROGRESS_INTERVAL_SECONDS
            print(
                f"    reading {path}: {template.format(count=count, mb=total_bytes >> 20)}", file=sys.stderr, flush=True
            )
        yield item


@cache
def print_selection(text: str) -> None:
    """Print which part of an archive will be used, once per run."""
    print(f"    {text}", file=sys.stderr, flush=True)
