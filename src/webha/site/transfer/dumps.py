"""Validate a whole database dump on the control machine before any of it is sent to a node."""

import atexit
import io
import os
import re
import shutil
import tarfile
import threading
import zipfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from shlex import quote
from tempfile import NamedTemporaryFile
from typing import IO

from xopen import xopen

from webha.formats import dump_types, normalized_tar
from webha.formats.archive_listing import iter_with_progress, print_selection
from webha.formats.archive_reader import iter_members, read_magic_bytes, translate_archive_errors
from webha.formats.compression import READ_CHUNK_BYTES, ZIP_MAGIC, open_decompressed
from webha.formats.site_locator import describe_selection, locate_site_parts, require_single_candidate
from webha.formats.unsupported_sites import reject_updraft_part
from webha.ground.atomic_file import write_atomically
from webha.ground.cache_dir import remove_old_files
from webha.site.source.archive import ReleaseError, compute_file_checksum
from webha.site.transfer.inputs import ImportFile
from webha_node.sql.database import MAX_PACKET_BYTES
from webha_node.sql.dump import (
    CREATE_TABLE_PATTERN,
    DATA_PATTERN,
    DELIMITER_PATTERN,
    TABLE_NAME_PATTERN,
    DumpError,
    rewrite_dump,
)

MAX_LINE_BYTES = MAX_PACKET_BYTES  # a longer line could not be loaded
_INLINE_DATA = re.compile(rb"(;|\*/)\s*(INSERT|REPLACE)\s", re.IGNORECASE)  # after another statement or a comment
_PIECE_BYTES = 1 << 20
_TAIL_BYTES = 8192
_conversion_lock = threading.Lock()


def prepare_dump(path: Path, folder: Path) -> ImportFile:
    """Convert a dump in any supported compression to gzipped SQL in ``folder``.

    The dump is read once per run, for all nodes, and the result is deleted when the run ends. Raises ReleaseError, with
    a remedy, if the file is not a dump or is incomplete.
    """
    for pattern in ("*import-*.sql.gz*", "extracted-*"):  # of runs that were killed
        remove_old_files(folder, pattern, days=1)
    with _conversion_lock:
        return convert_dump(path, folder)


@cache
def convert_dump(path: Path, folder: Path) -> ImportFile:
    """Validate and convert a dump for :func:`prepare_dump`, and cache the result."""
    if path.is_dir():
        raise ReleaseError(f"{path} {dump_types.describe_dump_directory(entry.name for entry in path.iterdir())}")
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    if not _is_site_archive(path):
        return _convert_sql_file(path, path, folder)
    folder.mkdir(parents=True, exist_ok=True)
    with NamedTemporaryFile(dir=folder, prefix="extracted-") as extracted:
        member = _extract_dump(path, extracted)
        return _convert_sql_file(Path(extracted.name), path / member, folder)


def _is_site_archive(path: Path) -> bool:
    """Return True for a tar archive, and for a zip archive of a site in which the dump must be searched for."""
    with suppress(zipfile.BadZipFile, OSError, UnicodeError):
        if read_magic_bytes(path) == ZIP_MAGIC:
            with zipfile.ZipFile(path) as archive:
                names = archive.namelist()
            has_one_dump = sum(name.lower().endswith(".sql") for name in names) == 1
            return not has_one_dump and any(name.endswith((".php", "MANIFEST.yml")) for name in names)
        with open_decompressed(path) as file:
            return file.read(tarfile.BLOCKSIZE)[257:].startswith(b"ustar")
    return False  # reading it as a dump reports what is wrong


def _extract_dump(path: Path, target: IO[bytes]) -> str:
    """Copy the only dump of an archive into ``target``, and return its name in the archive."""
    contents = normalized_tar.read_archive_contents(path)
    dumps = locate_site_parts(contents.iter_names()).dumps
    require_single_candidate(path, dumps, "dumps", _advise_on_dumps(path, dumps))
    if not dumps:
        reject_updraft_part(path, contents.iter_names())
        raise ReleaseError(f"{path} is an archive without a .sql file: make a dump, {dump_types.DUMP_COMMAND}")
    print_selection(describe_selection(path, contents.iter_names(), dumps[0], "becomes the site's database"))
    with translate_archive_errors(path):
        for (member, open_content), name in zip(iter_members(path), contents.paths, strict=True):
            if name == dumps[0] and member.kind == "file":
                shutil.copyfileobj(open_content(), target)
    target.flush()
    return dumps[0]


def _advise_on_dumps(archive: Path, dumps: Sequence[str]) -> str:
    """Return the way out for an archive with several dumps. Duplicator Pro writes one for each table."""
    schemas = [name for name in dumps if re.search(r"/db_dumps/schema\.sql(\.gz)?$", name)]
    if len(schemas) != 1:
        return (
            "unpack the site's own, and give that as database. If each has one table, make a dump of the whole "
            f"database, {dump_types.DUMP_COMMAND}"
        )
    return (
        f"they are the tables of one database. Join them with unzip -j {quote(str(archive))} '*/db_dumps/*' -d tables "
        "&& mv tables/schema.* tables/.schema && gzip -cdf tables/.schema tables/*.sql* > site.sql, and give site.sql "
        "as database"
    )


def _convert_sql_file(file: Path, path: Path, folder: Path) -> ImportFile:
    """Convert the dump in ``file``. Messages call it ``path``."""
    checksum = compute_file_checksum(file)
    output_path = folder / f"import-{os.getpid()}-{checksum[-16:]}.sql.gz"
    atexit.register(output_path.unlink, missing_ok=True)
    tables: set[str] = set()
    try:
        with (
            open_decompressed(file) as source,
            write_atomically(output_path) as temporary_path,
            xopen(temporary_path, "wb", compresslevel=1, threads=0, format="gz") as target,
        ):
            for line in _record_tables(rewrite_dump(_iter_validated_lines(path, source, tables)), tables):
                for start in range(0, len(line), _PIECE_BYTES):  # the compressor holds its output for a whole write
                    target.write(line[start : start + _PIECE_BYTES])
            size = target.tell()
    except DumpError as error:
        raise ReleaseError(f"{path} cannot be imported: {error}") from error
    except (OSError, UnicodeError) as error:
        raise ReleaseError(f"{path} is damaged ({error}): dump the site's database again") from error
    return ImportFile(output_path, checksum, unpacked=size, tables=frozenset(tables))


def _record_tables(lines: Iterable[bytes], tables: set[str]) -> Iterator[bytes]:
    """Yield the lines, and add the name of each table that they create to ``tables``."""
    statement = b""  # the start of a CREATE TABLE whose name is still to come
    for line in lines:
        if statement or CREATE_TABLE_PATTERN.match(line):
            statement += line
            if match := TABLE_NAME_PATTERN.search(statement):
                tables.add((match[1] or match[2] or match[3]).decode(errors="replace"))
            if match or b"(" in line or len(statement) > _TAIL_BYTES:
                statement = b""
        yield line


def _iter_validated_lines(path: Path, source: io.BufferedReader, tables: set[str]) -> Iterator[bytes]:
    """Yield the dump's lines, starting at the first line of SQL, and validate them.

    Raises ReleaseError or DumpError, at the latest after the last line. By then, ``tables`` has the dump's tables.
    """
    head = source.read(READ_CHUNK_BYTES)
    start, problem = dump_types.find_sql_start(head)
    if problem:
        raise ReleaseError(f"{path} {problem}")
    tail, has_rows, in_body = b"", False, False
    lines = _read_limited_lines(io.BytesIO(head[start:]), source)
    for line in iter_with_progress(lines, len, path, "{mb} MB of SQL"):
        tail = line[-_TAIL_BYTES:] if len(line) >= _TAIL_BYTES else (tail + line)[-_TAIL_BYTES:]
        if (match := DELIMITER_PATTERN.match(line)) is not None:
            in_body = match[1] != b";"  # inside the body of a trigger or routine
        has_rows = has_rows or (not in_body and (DATA_PATTERN.match(line) or _INLINE_DATA.search(line)) is not None)
        yield line
    problem = dump_types.describe_incomplete_dump(head, tail) or _describe_missing_content(bool(tables), has_rows)
    if problem:
        raise ReleaseError(f"{path} {problem}")


def _read_limited_lines(*parts: IO[bytes]) -> Iterator[bytes]:
    """Yield the lines of a file that is given in consecutive parts. A long line is in memory only once."""
    line = io.BytesIO()
    for part in parts:
        while piece := part.readline(_PIECE_BYTES):
            if not line.tell() and piece.endswith(b"\n"):
                yield piece
                continue
            line.write(piece)
            if line.tell() > MAX_LINE_BYTES:
                raise DumpError(
                    f"an SQL statement in the dump has more than {MAX_LINE_BYTES >> 20} MB: dump again with "
                    "--net-buffer-length=1M"
                )
            if piece.endswith(b"\n"):
                yield line.getvalue()
                line = io.BytesIO()
    if line.tell():
        yield line.getvalue()


def _describe_missing_content(has_tables: bool, has_rows: bool) -> str:
    if not has_tables:
        return f"has no tables: dump them with their rows, {dump_types.DUMP_COMMAND}"
    return "" if has_rows else f"has tables, but no rows: dump both, {dump_types.DUMP_COMMAND}"
