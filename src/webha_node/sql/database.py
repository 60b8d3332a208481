"""Query the site's database, and load it from a dump."""

import gzip
import subprocess
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, NamedTuple

from webha_node.sql.dump import DumpError
from webha_node.sql.transactions import strip_transaction_starts
from webha_node.system.commands import wait_until
from webha_node.system.disk_space import require_free_space
from webha_node.system.progress import ProgressMeter
from webha_node.system.refusal import ChangeError
from webha_node.system.sql import build_client_command

DumpFilter = Callable[[Iterable[bytes]], Iterable[bytes]]
_GZIP_MAGIC = b"\x1f\x8b"
_STDERR_TAIL_BYTES = 1 << 16
OPEN_REQUESTS_TIMEOUT_SECONDS = 120.0  # for requests that are already running to finish
MAX_PACKET_BYTES = 1 << 30  # MariaDB's upper limit for max_allowed_packet
# Server variables that must be set while a dump is loaded.
LOAD_VARIABLES = {
    # Escaping can make a dump's statement longer than the packet that wrote the row, which causes "Server has gone
    # away".
    "max_allowed_packet": MAX_PACKET_BYTES,
    # Galera's log counts as a binary log. Without this, creating a trigger requires SUPER, and a function that is not
    # DETERMINISTIC is refused (error 1418).
    "log_bin_trust_function_creators": 1,
}
SITE_CONNECTIONS_QUERY = (
    "SELECT id FROM information_schema.processlist WHERE db='{}' AND user NOT IN ('root', 'system user')"
)


class DatabaseError(ChangeError):
    """A failed query, dump or restore, with MariaDB's error message."""


class TableSizes(NamedTuple):
    """The bytes of a database's tables."""

    rows: int  # about the size of a dump
    with_indexes: int


@contextmanager
def open_dump(path: Path) -> Generator[Iterator[bytes]]:
    """Yield the lines of a plain or gzipped dump, and report the progress while they are read."""
    with path.open("rb") as file, ProgressMeter("loading the database", path.stat().st_size / 1e6, "MB") as meter:
        is_gzipped = file.peek(len(_GZIP_MAGIC)).startswith(_GZIP_MAGIC)
        source = gzip.GzipFile(fileobj=file) if is_gzipped else file

        def read_lines() -> Iterator[bytes]:
            while lines := source.readlines(1 << 18):
                meter.update(file.tell() / 1e6)
                yield from lines

        yield read_lines()


@contextmanager
def _set_load_variables() -> Generator[None]:
    previous_values = {name: run_sql(f"SELECT @@GLOBAL.{name}").strip() for name in LOAD_VARIABLES}
    run_sql("; ".join(f"SET GLOBAL {name}={value}" for name, value in LOAD_VARIABLES.items()))
    try:
        yield
    finally:
        run_sql("; ".join(f"SET GLOBAL {name}={value}" for name, value in previous_values.items()))


def pipe_dump_to_client(
    lines: Iterable[bytes],
    command: Sequence[str],
    environment: Mapping[str, str] | None = None,
    output_file: IO[bytes] | None = None,
    on_start: Callable[["subprocess.Popen[bytes]"], None] | None = None,
    *,
    set_transactions: DumpFilter = strip_transaction_starts,
) -> str:
    """Feed a dump to the MariaDB client; return an error message, or an empty string on success.

    ``command`` runs the client, in ``environment`` or by default in this process's environment. The client's output
    goes to ``output_file``. ``on_start`` gets the client's process before the first line is sent.

    The server must already have ``LOAD_VARIABLES`` set, as the scratch server of a restore drill always does.
    """
    process = subprocess.Popen(
        (*command, f"--max-allowed-packet={MAX_PACKET_BYTES}", "--local-infile=0"),
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL if output_file is None else output_file,
        stderr=subprocess.PIPE,
        env=environment,
    )
    assert process.stdin is not None and process.stderr is not None  # noqa: S101, PT018  # both pipes were requested
    problem = ""
    # Read stderr in parallel, or this process and the client could deadlock on the two pipes
    with ThreadPoolExecutor(1) as executor:
        stderr_tail = executor.submit(_read_stream_tail, process.stderr)
        try:
            if on_start:
                on_start(process)
            process.stdin.writelines(set_transactions(lines))
        except BrokenPipeError:
            pass  # the client stopped at a statement, and reports which one
        except DumpError as error:
            problem = str(error)
        except (OSError, EOFError) as error:
            problem = f"it is damaged ({error})"
        except BaseException:
            process.kill()  # otherwise the read of its stderr would never end
            raise
        if problem:
            process.kill()
        with suppress(BrokenPipeError):
            process.stdin.close()
        # With -B, the client first echoes the whole statement between two such lines.
        error_output = stderr_tail.result().decode("utf-8", "replace").rpartition("--------------")[2]
    exit_status = process.wait()
    if problem or exit_status == 0:
        return problem
    return " ".join(error_output.split()) or f"{command[0]} ended with {exit_status}"


# The same with ``LOAD_VARIABLES`` set meanwhile. All dumps, whatever their origin, enter the cluster through this.
load_dump = _set_load_variables()(pipe_dump_to_client)


def _read_stream_tail(stream: IO[bytes]) -> bytes:
    """Read a stream to its end, and return the last 64 KiB."""
    tail = b""
    while chunk := stream.read(_STDERR_TAIL_BYTES):
        tail = (tail + chunk)[-_STDERR_TAIL_BYTES:]
    return tail


def unlock_account(account: str) -> None:
    run_sql(f"ALTER USER '{account}'@localhost ACCOUNT UNLOCK")


def wait_for_open_connections(database: str) -> None:
    """Wait until the requests and cron jobs that are using the database now have finished.

    Connections opened later are ignored. Raises DatabaseError on timeout.
    """
    query = SITE_CONNECTIONS_QUERY.format(database)
    connection_ids = set(run_sql(query).split())

    def have_finished() -> bool:
        connection_ids.intersection_update(run_sql(query).split())
        return not connection_ids

    if not wait_until(have_finished, OPEN_REQUESTS_TIMEOUT_SECONDS, 0.2):
        raise DatabaseError(
            f"{len(connection_ids)} earlier requests, or cron, still use the database {database} after "
            f"{OPEN_REQUESTS_TIMEOUT_SECONDS:.0f} s: see SHOW PROCESSLIST, and try again when they have finished"
        )


def drop_all_objects(database: str) -> None:
    """Drop all tables, sequences, views, routines and events of the database, whatever their names."""
    drop_statements = run_sql(
        f"""SELECT CONCAT('DROP ', kind, ' IF EXISTS `{database}`.`', REPLACE(name, '`', '``'), '`;') FROM (
        SELECT IF(table_type='VIEW', 'VIEW', 'TABLE') AS kind, table_name AS name FROM information_schema.tables \
WHERE table_schema='{database}'
        UNION ALL SELECT routine_type, routine_name FROM information_schema.routines WHERE routine_schema='{database}'
        UNION ALL SELECT 'EVENT', event_name FROM information_schema.events WHERE event_schema='{database}') AS found"""
    )
    # USE: binary logs are filtered by database
    run_sql(f"USE `{database}`; SET FOREIGN_KEY_CHECKS=0; {drop_statements}")


def run_sql(statements: str) -> str:
    """Run SQL statements as MariaDB's root and return the raw output; raise DatabaseError on failure."""
    # Table names can be in any language
    command = (
        *build_client_command(),
        "--raw",
        "--binary-mode",  # turns off client commands such as "system" and "source" (mariadb(1))
        "--default-character-set=utf8mb4",
    )
    process = subprocess.run(command, input=statements.encode(), capture_output=True, check=False)
    if process.returncode != 0:
        raise DatabaseError(process.stderr.decode(errors="replace").strip())
    return process.stdout.decode(errors="replace")  # text mode would change a carriage return in a name


def measure_tables(database: str) -> TableSizes:
    """Return MariaDB's estimate of the database's size."""
    sizes = run_sql(
        "SELECT COALESCE(SUM(data_length), 0), COALESCE(SUM(data_length + index_length), 0) "
        f"FROM information_schema.tables WHERE table_schema='{database}'"
    )
    return TableSizes(*map(int, sizes.split()))


def get_data_dir() -> Path:
    return Path(run_sql("SELECT @@datadir").strip())


def require_table_space(database: str, table_bytes: int, other_needs: Mapping[Path, int]) -> None:
    """Raise NoSpaceError unless tables of this size can replace the database's, in addition to ``other_needs``."""
    growth = table_bytes - measure_tables(database).with_indexes
    if run_sql("SELECT @@log_bin").strip() == "1":
        growth += table_bytes
    require_free_space({get_data_dir(): growth, **other_needs}, "the new data")
