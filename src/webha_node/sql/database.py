"""Dump the site's database to a file, and load or restore it from one."""

import gzip
import subprocess
import time
from collections.abc import Generator, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from webha_node.sql.dump import DumpError, strip_transaction_starts
from webha_node.system.refusal import ChangeError
from webha_node.system.sql import SOCKET_PATH, build_client_command

_STDERR_TAIL_BYTES = 1 << 16
OPEN_REQUESTS_TIMEOUT_SECONDS = 120.0  # for requests that are already running to finish
# Dump a consistent snapshot of the whole database. Omit LOCK TABLES, which Galera does not replicate, and the
# transaction around each table (--no-autocommit is on by default in mariadb-dump 11.8). Allow rows of any length
# (--max-allowed-packet is 24 MB by default).
DUMP_OPTIONS = (
    *("--single-transaction", "--quick", "--skip-add-locks", "--routines", "--triggers", "--events"),
    *("--skip-no-autocommit", "--max-allowed-packet=1G"),
)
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


def build_dump_command(database: str, *options: str) -> tuple[str, ...]:
    """Return the mariadb-dump command that prints the whole database."""
    connection_options = ("--no-defaults", "--protocol=socket", f"--socket={SOCKET_PATH}", "--user=root")
    return ("mariadb-dump", *connection_options, *DUMP_OPTIONS, *options, database)


def dump_database(database: str, path: Path) -> None:
    """Write a consistent, compressed dump of the database to ``path``.

    The file appears atomically, and only root can read it.
    """
    partial_path = path.with_name(f".{path.name}.part")
    partial_path.unlink(missing_ok=True)
    partial_path.touch(mode=0o600)
    with partial_path.open("wb") as file:
        problem = _run_pipeline(build_dump_command(database), ("gzip", "-1"), file)
    if problem:
        partial_path.unlink()
        raise DatabaseError(f"the database {database} could not be dumped: {problem}")
    partial_path.rename(path)


def restore_database(database: str, path: Path, account: str = "") -> None:
    """Replace the entire contents of the database with the dump at ``path``.

    A dump whose name ends in .gz is tested first, so that nothing is dropped if it is corrupt.

    Meanwhile, the site's ``account`` is locked on all nodes. Otherwise a page that found only half of the tables could
    write wrong results to the site's caches after they were rebuilt. Repeating an interrupted restore unlocks the
    account at the end.
    """
    is_gzipped = path.suffix == ".gz"
    test_command = ("gzip", "-t", str(path)) if is_gzipped else ("test", "-r", str(path))
    test_result = subprocess.run(test_command, capture_output=True, check=False, text=True)
    problem = test_result.stderr.strip() or ("it is damaged" if test_result.returncode else "")
    if not problem:
        with _lock_account(account):
            drop_all_objects(database)
            with gzip.open(path) if is_gzipped else path.open("rb") as lines:
                problem = load_dump(lines, (*build_client_command(), "--binary-mode", database))
    if problem:
        raise DatabaseError(f"{path} could not be restored into the database {database}: {problem}")


def load_dump(
    lines: Iterable[bytes],
    command: Sequence[str],
    environment: Mapping[str, str] | None = None,
    output_file: IO[bytes] | None = None,
) -> str:
    """Load a dump into this cluster; return an error message, or an empty string on success.

    All dumps, whatever their origin, enter the cluster through this function. ``command`` runs the MariaDB client, in
    ``environment`` or by default in this process's environment. The client's output goes to ``output_file``.
    """
    previous_values = {name: run_sql(f"SELECT @@GLOBAL.{name}").strip() for name in LOAD_VARIABLES}
    run_sql("; ".join(f"SET GLOBAL {name}={value}" for name, value in LOAD_VARIABLES.items()))
    try:
        return pipe_dump_to_client(lines, command, environment, output_file)
    finally:
        run_sql("; ".join(f"SET GLOBAL {name}={value}" for name, value in previous_values.items()))


def pipe_dump_to_client(
    lines: Iterable[bytes],
    command: Sequence[str],
    environment: Mapping[str, str] | None = None,
    output_file: IO[bytes] | None = None,
) -> str:
    """Feed a dump to the MariaDB client; return an error message, or an empty string on success.

    The server must already have ``LOAD_VARIABLES`` set, as the scratch server of a restore drill always does.
    """
    process = subprocess.Popen(
        (*command, f"--max-allowed-packet={MAX_PACKET_BYTES}"),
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
            process.stdin.writelines(strip_transaction_starts(lines))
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
    return problem or (
        " ".join(error_output.split()) or f"{command[0]} ended with {exit_status}" if exit_status else ""
    )


def _read_stream_tail(stream: IO[bytes]) -> bytes:
    """Read a stream to its end, and return the last 64 KiB."""
    tail = b""
    while chunk := stream.read(_STDERR_TAIL_BYTES):
        tail = (tail + chunk)[-_STDERR_TAIL_BYTES:]
    return tail


@contextmanager
def _lock_account(account: str) -> Generator[None]:
    if not account:
        yield
        return
    run_sql(f"ALTER USER '{account}'@localhost ACCOUNT LOCK; KILL HARD USER '{account}'@localhost")
    try:
        yield
    finally:
        unlock_account(account)


def unlock_account(account: str) -> None:
    run_sql(f"ALTER USER '{account}'@localhost ACCOUNT UNLOCK")


def wait_for_open_connections(database: str) -> None:
    """Wait until the requests and cron jobs that are using the database now have finished.

    Connections opened later are ignored. Raises DatabaseError on timeout.
    """
    connection_ids, deadline = (
        set(run_sql(SITE_CONNECTIONS_QUERY.format(database)).split()),
        time.monotonic() + OPEN_REQUESTS_TIMEOUT_SECONDS,
    )
    while remaining_ids := connection_ids & set(run_sql(SITE_CONNECTIONS_QUERY.format(database)).split()):
        if time.monotonic() > deadline:
            raise DatabaseError(
                f"{len(remaining_ids)} earlier requests, or cron, still use the database {database} after "
                f"{OPEN_REQUESTS_TIMEOUT_SECONDS:.0f} s: see SHOW PROCESSLIST, and try again when they have finished"
            )
        time.sleep(0.2)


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
        "--default-character-set=utf8mb4",
    )
    process = subprocess.run(command, input=statements, capture_output=True, check=False, text=True)
    if process.returncode != 0:
        raise DatabaseError(process.stderr.strip())
    return process.stdout


def _run_pipeline(source: Sequence[str], target: Sequence[str], file: IO[bytes]) -> str:
    """Run ``source | target > file``; return an error message, or an empty string on success.

    Neither program blocks if the other one exits.
    """
    producer = subprocess.Popen(source, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    consumer = subprocess.Popen(target, stdin=producer.stdout, stdout=file, stderr=subprocess.PIPE)
    if producer.stdout is not None:
        producer.stdout.close()  # otherwise the producer would never notice that the consumer has exited
    _, consumer_errors = consumer.communicate()
    if consumer.returncode != 0:
        with suppress(OSError):
            producer.kill()
    producer_errors = producer.stderr.read() if producer.stderr is not None else b""
    producer_status = producer.wait()
    if consumer.returncode == 0 and producer_status == 0:
        return ""
    message = (consumer_errors if consumer.returncode != 0 else producer_errors).decode("utf-8", "replace").strip()
    return message or f"{source[0]} ended with {producer_status}, {target[0]} with {consumer.returncode}"
