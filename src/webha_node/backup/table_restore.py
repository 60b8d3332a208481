"""Restore one table or view from the dump of a whole database."""

import mmap
import re
from difflib import get_close_matches
from pathlib import Path

from webha_node.backup.repository import BackupRefusedError
from webha_node.sql import own_dump
from webha_node.system.disk_space import require_free_space

_MAX_TABLES_SHOWN = 40
# The section headings of mariadb-dump. Sequences come before all tables and the final definitions of views after them.
# Events and routines belong to no table.
_SECTION_HEADING_PATTERN = re.compile(
    rb"^-- (?:(?:Table structure for table|Temporary table structure for view|Final view structure for view|Sequence "
    rb"structure for)"
    rb" `((?:[^`]|``)+)`|Dumping (?:events|routines) for database )",
    re.MULTILINE,
)


def extract_table(dump: Path, table: str) -> Path:
    """Write a dump of only one table beside ``dump``, and return its path. Raises BackupRefusedError."""
    table_dump = dump.with_name("table.sql")
    with (
        dump.open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as text,
        table_dump.open("wb") as out,
    ):
        sections = find_table_sections(text, table)
        require_free_space({dump.parent: sum(part.stop - part.start for part in sections)}, f"the table {table}")
        for byte_range in sections:
            with memoryview(text) as view, view[byte_range] as chunk:
                out.write(chunk)
    return table_dump


def find_table_sections(dump: bytes | mmap.mmap, table: str) -> tuple[slice, ...]:
    """Return the byte ranges of a dump that recreate one table or view.

    These are the dump's header, the table's own sections and the dump's footer. Raises BackupError if the dump has no
    such table.
    """
    headings, offset, heading_end = [], 0, 0
    for text in own_dump.split_dump(line[0] for line in re.finditer(rb".*\n|.+", dump)):
        if (
            text.startswith(b"-- ")
            and offset >= heading_end
            and (match := _SECTION_HEADING_PATTERN.match(dump, offset))
        ):
            headings.append((offset, match[1]))
            heading_end = match.end()
        offset += len(text)
    # In a heading, each line of a name is a comment.
    names = [own_dump.decode_name(name.replace(b"\n-- ", b"\n")) if name else None for _, name in headings]
    if table not in names:
        available = list(dict.fromkeys(filter(None, names)))
        shown = ", ".join(available)
        if len(available) > _MAX_TABLES_SHOWN:
            shown = f"{len(available)} tables, such as {', '.join(get_close_matches(table, available, n=5, cutoff=0))}"
        raise BackupRefusedError(f"the restore point has no table {table}; it has {shown}")
    tail = dump.rfind(b"\n/*!40103 SET TIME_ZONE=")
    end = tail if tail > headings[-1][0] else len(dump)
    ends = [*(start for start, _ in headings[1:]), end]
    table_sections = [
        slice(start, stop) for (start, _), name, stop in zip(headings, names, ends, strict=True) if name == table
    ]
    return slice(0, headings[0][0]), *table_sections, slice(tail if tail > 0 else len(dump), len(dump))
