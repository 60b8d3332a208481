"""Dump the site's database, also while its tables are truncated or altered.

Galera aborts a dump that holds a lock on such a table, and a table that has changed since the dump's snapshot cannot be
read. The dump is then repeated with the small tables first, which are those that sites truncate often. It also turns
off sql_log_bin for its session, because only then does MariaDB release a table once it is dumped (decision 0044).
"""

import re
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO, TypeVar

from webha_node.sql import database
from webha_node.sql.database import DatabaseError
from webha_node.sql.session_relay import open_relay
from webha_node.system import sql
from webha_node.system.disk_space import require_free_space
from webha_node.system.files import rename_durably
from webha_node.system.progress import ProgressMeter

_Result = TypeVar("_Result")
# Dump a consistent snapshot of the whole database. Omit LOCK TABLES, which Galera does not replicate, and the
# transaction around each table (--no-autocommit is on by default in mariadb-dump 11.8). Allow rows of any length
# (--max-allowed-packet is 24 MB by default).
DUMP_OPTIONS = (
    *("--single-transaction", "--quick", "--skip-add-locks", "--routines", "--triggers", "--events"),
    *("--skip-no-autocommit", "--max-allowed-packet=1G"),
)
RETRY_DELAYS_SECONDS = (1, 5, 20, 60)  # a job that optimizes all tables takes a while
# A dropped table, one that has become a view, a deadlock, an interrupted query, and a changed definition.
_SCHEMA_CHANGE_PATTERN = re.compile(r"(?:[Ee]rror:? |\()(?:1146|1176|1213|1317|1412)\b")
_COMPRESSION_RATIO = 5  # of a typical dump


class SchemaChangedError(DatabaseError):
    """A dump that a schema change has interrupted."""


@dataclass(frozen=True)
class RunningDump:
    """A mariadb-dump process. Create it with :func:`start_dump`."""

    name: str
    process: "subprocess.Popen[bytes]"
    errors: IO[bytes]

    def wait(self, folder: Path, expected_bytes: int) -> None:
        """Wait for the end. Raises DatabaseError, or NoSpaceError before the output fills the disk of ``folder``."""
        with ProgressMeter("dumping the database", expected_bytes / 1e6, "MB") as meter:
            while self.process.poll() is None:
                require_free_space({folder: 1}, f"the rest of the dump of {self.name}")
                with suppress(subprocess.TimeoutExpired):
                    self.process.wait(0.5)
                with suppress(OSError):
                    counters = Path(f"/proc/{self.process.pid}/io").read_text().split()
                    meter.update(int(counters[counters.index("wchar:") + 1]) / 1e6)
        if self.process.returncode != 0:
            self.errors.seek(0)
            reason = self.errors.read().decode("utf-8", "replace").strip()
            kind = SchemaChangedError if _SCHEMA_CHANGE_PATTERN.search(reason) else DatabaseError
            reason = reason or f"mariadb-dump ended with {self.process.returncode}"
            raise kind(f"the database {self.name} could not be dumped: {reason}")


@contextmanager
def start_dump(name: str, output: IO[bytes], *options: str, is_retry: bool = False) -> Iterator[RunningDump]:
    """Dump a database into ``output``, and stop that if it still runs at the end of the block."""
    with ExitStack() as stack:
        socket, errors = str(sql.SOCKET_PATH), stack.enter_context(tempfile.TemporaryFile())
        socket = stack.enter_context(open_relay(socket, "SET SESSION sql_log_bin=0" if is_retry else ""))
        options = (*options, "--skip-ssl", *(["--order-by-size"] if is_retry else []))
        login = ("--no-defaults", "--protocol=socket", f"--socket={socket}", "--user=root")
        command = ("mariadb-dump", *login, *DUMP_OPTIONS, *options, name)
        process = stack.enter_context(subprocess.Popen(command, stdout=output, stderr=errors))
        stack.callback(process.kill)
        yield RunningDump(name, process, errors)


def repeat_after_schema_change(attempt: Callable[[bool], _Result]) -> _Result:
    """Call ``attempt`` until no schema change interrupts its dump. Its argument is ``is_retry``."""
    for number, delay in enumerate(RETRY_DELAYS_SECONDS):
        with suppress(SchemaChangedError):
            return attempt(number > 0)
        time.sleep(delay)
    try:
        return attempt(True)
    except SchemaChangedError as error:
        raise DatabaseError(
            f"{error}. A TRUNCATE, OPTIMIZE or ALTER interrupted each of {len(RETRY_DELAYS_SECONDS) + 1} attempts: "
            "run this when that job has ended, or change backup_at"
        ) from error


def estimate_compressed_dump(name: str) -> int:
    return database.measure_tables(name).rows // _COMPRESSION_RATIO


def dump_database(name: str, path: Path) -> None:
    """Write a consistent, compressed dump of the database to ``path``. Raises DatabaseError or NoSpaceError.

    The file appears once it is complete and on disk, and only root can read it.
    """
    partial_path = path.with_name(f".{path.name}.part")
    partial_path.unlink(missing_ok=True)
    size = database.measure_tables(name).rows
    require_free_space({path.parent: size // _COMPRESSION_RATIO}, f"a dump of the database {name}")
    partial_path.touch(mode=0o600)
    try:
        repeat_after_schema_change(partial(_write_compressed_dump, name, partial_path, size))
        rename_durably(partial_path, path)
    finally:
        partial_path.unlink(missing_ok=True)


def _write_compressed_dump(name: str, path: Path, size: int, is_retry: bool) -> None:
    with path.open("wb") as file:
        gzip = subprocess.Popen(("gzip", "-1"), stdin=subprocess.PIPE, stdout=file, stderr=subprocess.PIPE)
    assert gzip.stdin is not None  # noqa: S101  # the pipe was requested
    try:
        with start_dump(name, gzip.stdin, is_retry=is_retry) as dump:
            dump.wait(path.parent, size)
    finally:
        reason = gzip.communicate()[1].decode("utf-8", "replace").strip()
        if gzip.returncode != 0:  # this is then also why the dump has failed
            raise DatabaseError(f"the database {name} could not be dumped: {reason or 'gzip was stopped'}")
