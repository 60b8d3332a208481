"""Backup metadata in JSON: the record inside each restore point and the state file on the volume."""

import hashlib
import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from webha_node.files import replace, sha256

STATE, ASKED = "state.json", "asked"  # in the control directory on the volume
RECORD, DUMP, FILES, SUMS, MACHINE = "record.json", "database.sql", "volume", "files.sha256", "machine"
_TABLE = re.compile(rb"^CREATE TABLE `((?:[^`]|``)+)` \(")
_HEAD = 1024  # how much of a binary log's start identifies it
_IN_USE = slice(21, 23)  # flags of the first event, which tell MariaDB whether the log was closed


@dataclass(frozen=True)
class Record:
    """The metadata that is stored inside a restore point."""

    when: float  # time of the snapshot, in seconds since the epoch
    node: str  # the node that took the snapshot
    why: str  # why database and files are from different moments; empty if they are consistent
    cluster: str
    database: str
    root: str
    app: str
    rows: Mapping[str, int] = field(default_factory=dict)  # row count of each table
    files: int = 0
    size: int = 0
    versions: Mapping[str, str] = field(default_factory=dict)
    log: str = ""  # the binary log that was current at the dump; empty if binary logs are off
    position: int = 0  # the dump's byte offset in that log
    head: str = ""  # that log's fingerprint (see fingerprint_binlog)
    charset: str = "utf8mb4"  # the database's default, for tables that specify none
    collation: str = "utf8mb4_general_ci"


def write(folder: Path, record: Record) -> None:
    replace(folder / RECORD, json.dumps(asdict(record), indent=1))


def read(folder: Path) -> Record:
    """Read the metadata of the restore point in ``folder``. Raises ValueError or OSError."""
    values = json.loads((folder / RECORD).read_text())
    try:
        return Record(**{name: values[name] for name in Record.__dataclass_fields__ if name in values})
    except TypeError as error:  # a later version may write other fields
        raise ValueError(f"{RECORD} lacks something: {error}") from error


def rows(dump: Path) -> dict[str, int]:
    """Count the rows of each table in a dump, in which mariadb-dump writes one row per line."""
    row_counts: dict[str, int] = {}
    table, inserting = "", False
    with dump.open("rb") as file:
        for line in file:
            if inserting and line.startswith(b"("):
                row_counts[table] += 1
                inserting = not line.endswith(b";\n")
            elif line.startswith(b"INSERT INTO "):
                inserting = not line.endswith(b";\n")
                row_counts[table] += 0 if inserting else 1
            elif (table_match := _TABLE.match(line)) is not None:
                table = table_match[1].replace(b"``", b"`").decode("utf-8", "replace")
                row_counts[table] = 0
    return row_counts


def sums(folder: Path, cached: Mapping[str, tuple[int, int, str]]) -> dict[str, tuple[int, int, str]]:
    """Return the size, modification time and SHA-256 of every file below ``folder``.

    A file whose size and modification time match its entry in ``cached`` is not read again.
    """
    checksums = {}
    for path in _files(folder):
        name, status = str(path.relative_to(folder)), path.lstat()
        previous = cached.get(name)
        unchanged = previous is not None and (previous[0], previous[1]) == (status.st_size, status.st_mtime_ns)
        checksums[name] = (status.st_size, status.st_mtime_ns, previous[2] if unchanged and previous else sha256(path))
    return checksums


def _files(folder: Path) -> Iterator[Path]:
    return (path for path in sorted(folder.rglob("*")) if path.is_file() and not path.is_symlink())


def listed(checksums: Mapping[str, tuple[int, int, str]]) -> str:
    """Format checksums as a list that sha256sum(1) can verify.

    Line breaks and backslashes in names are escaped the way sha256sum does it. The "./" prefix keeps a file named "-"
    from being taken for standard input.
    """
    lines = []
    for name, (_, _, digest) in sorted(checksums.items()):
        escaped = name.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
        lines.append(("\\" if escaped != name else "") + f"{digest}  ./{escaped}\n")
    return "".join(lines)


def state(folder: Path) -> dict[str, Any]:
    """Return the cluster's backup state from the volume, or an empty dict if there is none yet.

    Its keys include ``last`` (point, when, node, why, seconds, added, files, rows), ``failed`` and ``drill``.
    """
    try:
        content = json.loads((folder / STATE).read_text())
    except FileNotFoundError:
        return {}
    return dict(content)


def requested_at(folder: Path) -> float:
    """Return when a backup was last requested by hand (seconds since the epoch), or 0 if never."""
    try:
        return float((folder / ASKED).read_text())
    except (OSError, ValueError):
        return 0.0


def remember(folder: Path, **changes: Any) -> None:
    """Set keys in the backup state file. A value of None removes its key."""
    merged = state(folder) | changes
    replace(folder / STATE, json.dumps({name: value for name, value in merged.items() if value is not None}))


def fingerprint(password: str) -> str:
    """Return a short hash that identifies a password.

    The hash does not reveal the password, because the passwords are made of 32 random bytes.
    """
    return hashlib.sha256(password.encode()).hexdigest()[:12]


def head(log: Path, size: int) -> str:
    """Return a fingerprint of a binary log of which ``size`` bytes have been written.

    The fingerprint stays valid as the log grows, and it matches no other log.
    """
    with log.open("rb") as file:
        first_bytes = bytearray(file.read(min(size, _HEAD)))
    first_bytes[_IN_USE] = bytes(2)
    return f"{len(first_bytes)}:{hashlib.sha256(first_bytes).hexdigest()}"


def same(log: Path, expected_fingerprint: str) -> bool:
    """Return True if the binary log exists and has the expected fingerprint."""
    size = expected_fingerprint.partition(":")[0]
    return log.is_file() and size.isdigit() and head(log, int(size)) == expected_fingerprint
