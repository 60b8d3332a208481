"""Validate a whole database dump on the control machine before any of it is sent to a node."""

import gzip
import io
import lzma
import threading
import zlib
from collections.abc import Iterator
from functools import cache
from itertools import chain
from pathlib import Path

from webha.site import dump_forms
from webha.site.archive import ReleaseError, digest
from webha.site.cached import cached
from webha.site.listing import watched
from webha.site.moving import Given
from webha.site.unpacking import PIECE, unpacked
from webha_node.site.dump import DATA, DELIMITER, TABLE, DumpError, adapted

_TAIL = 8192
_BROKEN = (OSError, EOFError, zlib.error, lzma.LZMAError, UnicodeError)
_one = threading.Lock()


def dump(path: Path, folder: Path) -> Given:
    """Convert a dump in any supported encoding and compression to gzipped SQL in ``folder``.

    The dump is read once per run, for all nodes. Raises ReleaseError, with a remedy, if the file is not a dump or is
    incomplete.
    """
    with _one:
        return read(path, folder)


@cache
def read(path: Path, folder: Path) -> Given:
    """Validate and convert a dump for :func:`prepare_dump`, and cache the result."""
    if path.is_dir():
        raise ReleaseError(f"{path} {dump_forms.folder(entry.name for entry in path.iterdir())}")
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    checksum = digest(path)
    output_path = folder / f"dump-{checksum[-16:]}.sql.gz"
    try:
        with (
            unpacked(path) as source,
            cached(output_path) as temporary_path,
            gzip.open(temporary_path, "wb", compresslevel=1) as target,
            io.BufferedWriter(target, 1 << 20) as writer,
        ):
            writer.writelines(adapted(_checked(path, source)))
            writer.flush()
            size = target.tell()
    except DumpError as error:
        raise ReleaseError(f"{path} cannot be imported: {error}") from error
    except _BROKEN as error:
        raise ReleaseError(f"{path} is damaged ({error}): dump the site's database again") from error
    return Given(output_path, checksum, unpacked=size)


def _checked(path: Path, source: io.BufferedReader) -> Iterator[bytes]:
    """Yield the dump's lines, starting at the first line of SQL, and validate them.

    Raises ReleaseError or DumpError, at the latest after the last line.
    """
    head = source.read(PIECE)
    start, problem = dump_forms.begins(head)
    if problem:
        raise ReleaseError(f"{path} {problem}")
    detector, tail, has_tables, has_rows, in_body = dump_forms.Letters(), b"", False, False, False
    first_lines = list(io.BytesIO(head[start:]))
    if not first_lines[-1].endswith(b"\n"):
        first_lines[-1] += source.readline()
    lines = watched(chain(first_lines, source), len, path, "{mb} MB of SQL")
    for line in lines:
        detector.see(line)
        tail = line[-_TAIL:] if len(line) >= _TAIL else (tail + line)[-_TAIL:]
        has_tables = has_tables or TABLE.match(line) is not None
        if (match := DELIMITER.match(line)) is not None:
            in_body = match[1] != b";"  # inside the body of a trigger or routine
        has_rows = has_rows or (not in_body and DATA.match(line) is not None)
        yield line
    problem = dump_forms.unfinished(head, tail) or detector.lost(head) or _lacks(has_tables, has_rows)
    if problem:
        raise ReleaseError(f"{path} {problem}")


def _lacks(has_tables: bool, has_rows: bool) -> str:
    if not has_tables:
        return f"has no tables: dump them with their rows, {dump_forms.AGAIN}"
    return "" if has_rows else f"has tables, but no rows: dump both, {dump_forms.AGAIN}"
