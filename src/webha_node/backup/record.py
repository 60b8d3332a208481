"""Backup metadata in JSON: the record inside each restore point and the state file on the volume."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from webha_node.sql import own_dump
from webha_node.system.files import read_text_or_empty, write_atomically

UNVERIFIED_FILE_NAME = "unverified"  # a flag from a recovery that may lack files to the next backup
VERIFIED, UNVERIFIED = "verified", "unverified"
STATE_FILE_NAME, REQUEST_FILE_NAME = "state.json", "asked"  # in the control directory on the volume
RECORD_FILE_NAME, DUMP_FILE_NAME, FILES_DIR_NAME, CHECKSUMS_FILE_NAME, MACHINE_DIR_NAME = (
    "record.json",
    "database.sql",
    "volume",
    "files.sha256",
    "machine",
)
# How the cluster was deployed, and the owner's rule files. A restore point has copies in MACHINE_DIR_NAME.
DEPLOYMENT_DIR = "/var/lib/webha"
DEPLOYMENT_FILE_NAME, OWNER_FILES_FILE_NAME = "deployment.json", "deployment-files.json"
_BINLOG_HEAD_BYTES = 1024  # how much of a binary log's start identifies it
_BINLOG_FLAGS_SLICE = slice(21, 23)  # flags of the first event, which tell MariaDB whether the log was closed


@dataclass(frozen=True)
class BackupRecord:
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
    owner: int = 0  # the ID of the site's own user and group; 0 if it ran as Apache's user
    table_bytes: int = 0  # the size of the tables with their indexes; 0 before version 0.6.0
    file_bytes: int = 0  # the space that the files take; 0 before version 0.6.0
    bricks: str = ""  # VERIFIED if the files agreed with all other bricks; empty up to version 0.6.0


def write_record(folder: Path, record: BackupRecord) -> None:
    write_atomically(folder / RECORD_FILE_NAME, json.dumps(asdict(record), indent=1))


def read_record(folder: Path) -> BackupRecord:
    """Read the metadata of the restore point in ``folder``. Raises ValueError or OSError."""
    values = json.loads((folder / RECORD_FILE_NAME).read_text())
    try:
        return BackupRecord(**{name: values[name] for name in BackupRecord.__dataclass_fields__ if name in values})
    except TypeError as error:  # a later version may write other fields
        raise ValueError(f"the restore point's {RECORD_FILE_NAME} lacks a required field: {error}") from error


def count_dump_rows(dump: Path) -> dict[str, int]:
    """Count the rows of each table in a dump, in which mariadb-dump writes one row per line."""
    with dump.open("rb") as file:
        return own_dump.count_rows(file)


def read_backup_state(folder: Path) -> dict[str, Any]:
    """Return the cluster's backup state from the volume, or an empty dict if there is none yet.

    Its keys include ``last`` (point, when, node, why, seconds, added, files, rows), ``failed`` and ``drill``.
    """
    text = read_text_or_empty(folder / STATE_FILE_NAME).strip("\0")  # blank on an unverified brick
    return dict(json.loads(text or "{}"))


def read_request_time(folder: Path) -> float:
    """Return when a backup was last requested by hand (seconds since the epoch), or 0 if never."""
    try:
        return float((folder / REQUEST_FILE_NAME).read_text())
    except (OSError, ValueError):
        return 0.0


def update_backup_state(folder: Path, **changes: Any) -> None:
    """Set keys in the backup state file. A value of None removes its key."""
    merged = read_backup_state(folder) | changes
    write_atomically(
        folder / STATE_FILE_NAME, json.dumps({name: value for name, value in merged.items() if value is not None})
    )


def fingerprint_password(password: str) -> str:
    """Return a short hash that identifies a password.

    The hash does not reveal the password, because the passwords are made of 32 random bytes.
    """
    return hashlib.sha256(password.encode()).hexdigest()[:12]


def fingerprint_binlog(log: Path, size: int) -> str:
    """Return a fingerprint of a binary log of which ``size`` bytes have been written.

    The fingerprint stays valid as the log grows, and it matches no other log.
    """
    with log.open("rb") as file:
        first_bytes = bytearray(file.read(min(size, _BINLOG_HEAD_BYTES)))
    first_bytes[_BINLOG_FLAGS_SLICE] = bytes(2)
    return f"{len(first_bytes)}:{hashlib.sha256(first_bytes).hexdigest()}"


def is_same_binlog(log: Path, expected_fingerprint: str) -> bool:
    """Return True if the binary log exists and has the expected fingerprint."""
    size = expected_fingerprint.partition(":")[0]
    return log.is_file() and size.isdigit() and fingerprint_binlog(log, int(size)) == expected_fingerprint
