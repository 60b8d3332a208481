"""A temporary mariadbd without networking or Galera, which is deleted afterwards.

The server and its clients run under a user ID that owns nothing else, because the site chose what they load.
"""

import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryFile

from webha_node.backup.repository import BackupError
from webha_node.sql.database import LOAD_VARIABLES, open_dump, pipe_dump_to_client
from webha_node.sql.dumping import DUMP_OPTIONS
from webha_node.sql.own_dump import remove_definers
from webha_node.sql.restoring import print_skipped_views
from webha_node.system.commands import run
from webha_node.system.disk_space import require_free_space

EMPTY_SERVER_BYTES = 250_000_000  # its system tables and logs
_START_TIMEOUT_SECONDS = 120.0
SCRATCH_ID = 65532  # Debian gives this ID to no user or group (Debian Policy, 9.2.2)
SERVER_DIR_NAME = "server"
_RUN_AS = ("setpriv", f"--reuid={SCRATCH_ID}", f"--regid={SCRATCH_ID}", "--clear-groups", "--no-new-privs", "--")
_SITE_USER = "webha_scratch"  # has the privileges of a site's account


class ScratchDatabase:
    """A client for one database on the temporary server that listens on ``socket``."""

    def __init__(self, socket: Path, database: str) -> None:
        self._connection_options = ("--no-defaults", "--protocol=socket", f"--socket={socket}", "--user=root")
        options = ("--binary-mode", "--sandbox", "--default-character-set=utf8mb4", "-N", "-B")
        self._client = (*_RUN_AS, "mariadb", *self._connection_options, *options, database)
        self._database = database

    def run_query(self, statement: str, timeout: float = 3600.0) -> str:
        """Run an SQL statement and return its output. Raises BackupError if it fails."""
        result = run(*self._client, "-e", statement, seconds=timeout)
        if result.returncode != 0:
            raise BackupError(
                f"error from the scratch database (a temporary MariaDB server): {result.stderr.strip()[-300:]}"
            )
        return result.stdout

    def load_dump(self, dump: Path, *, as_site: bool = True) -> None:
        """Load an SQL dump the way a restore would, or else as this server's root. Raises BackupError if it fails."""
        with open_dump(dump) as lines, TemporaryFile() as output:
            if as_site:
                failure = pipe_dump_to_client(
                    remove_definers(lines), (*self._client, f"--user={_SITE_USER}"), None, output
                )
                print_skipped_views(output)
            else:
                failure = pipe_dump_to_client(lines, self._client)
        if "ERROR 1197 " in failure:  # exceeds max_binlog_cache_size, which simulates Galera's limit here
            failure = (
                "one of its statements is larger than Galera's limit for a transaction: "
                "raise wsrep_max_ws_size on all nodes"
            )
        if failure:
            raise BackupError(f"{dump.name} cannot be loaded: {failure[-300:]}")

    def write_dump(self, path: Path) -> None:
        """Dump the whole database to ``path`` in a restore point's format. Raises BackupError if it fails."""
        command = (*_RUN_AS, "mariadb-dump", *self._connection_options, *DUMP_OPTIONS, self._database)
        write_command_output(path, "the scratch database cannot be dumped", *command)


def require_space(folder: Path, table_bytes: int) -> None:
    """Raise NoSpaceError unless a server with tables of this size fits below ``folder``."""
    require_free_space({folder: table_bytes + EMPTY_SERVER_BYTES}, "the scratch database (a temporary MariaDB server)")


def write_command_output(path: Path, error_prefix: str, *command: str) -> None:
    """Run a command and write its standard output to ``path``.

    If the command fails, raise BackupError with ``error_prefix`` and the end of its standard error.
    """
    with path.open("wb") as file:
        result = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.PIPE, check=False)
    if result.returncode != 0:
        raise BackupError(f"{error_prefix}: {result.stderr.decode('utf-8', 'replace').strip()[-300:]}")


def _build_transaction_limit_options(max_transaction_bytes: int) -> tuple[str, ...]:
    """Return the mariadbd options that simulate Galera's limit on the size of a transaction.

    A write set corresponds to a transaction's entry in the binary log, so the limit is set on the binary log cache.
    Only the newest logs are kept.
    """
    return (
        *("--log-bin=write-sets", "--binlog-format=ROW", f"--max-binlog-cache-size={max_transaction_bytes}"),
        *("--max-binlog-size=64M", "--binlog-expire-logs-seconds=1"),
        # Since 11.4, logs are otherwise kept until a replica has read them
        "--loose-slave-connections-needed-for-purge=0",
    )


@contextmanager
def run_scratch_server(
    folder: Path, database: str, charset: str, collation: str, max_transaction_bytes: int = 0
) -> Iterator[ScratchDatabase]:
    """Run a temporary mariadbd below ``folder``, with an empty database set up like the site's.

    Like Galera, the server rejects transactions larger than ``max_transaction_bytes`` (0 for no limit). Raises
    BackupError if the server does not start.
    """
    folder = _create_server_dir(folder.resolve())
    data, socket, log = folder / "mysql", folder / "mysql.sock", folder / "mysql.log"
    install_result = run(
        *(*_RUN_AS, "mariadb-install-db", "--no-defaults", f"--tmpdir={folder}"),
        "--auth-root-authentication-method=normal",  # only the folder protects the socket
        f"--datadir={data}",
        "--skip-test-db",
        seconds=_START_TIMEOUT_SECONDS,
    )
    if install_result.returncode != 0:
        raise BackupError(
            "cannot make a scratch database (a temporary MariaDB server): "
            f"{(install_result.stderr + install_result.stdout).strip()[-300:]}"
        )
    command = (
        *("nice", "-n", "15", *_RUN_AS, "mariadbd", "--no-defaults", "--skip-networking", "--event-scheduler=OFF"),
        f"--secure-file-priv={data}",
        *(f"--datadir={data}", f"--socket={socket}", f"--pid-file={folder}/mysql.pid", f"--log-error={log}"),
        *(f"--{name.replace('_', '-')}={value}" for name, value in LOAD_VARIABLES.items()),
        *("--wsrep-on=OFF", f"--tmpdir={folder}", "--plugin-load=", "--innodb-buffer-pool-size=128M"),
        *("--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=OFF"),
        *(_build_transaction_limit_options(max_transaction_bytes) if max_transaction_bytes else ("--skip-log-bin",)),
    )
    create_statement = (
        f"CREATE DATABASE IF NOT EXISTS `{database}` CHARACTER SET {charset} COLLATE {collation}; "
        f"CREATE OR REPLACE USER {_SITE_USER}@localhost; GRANT ALL ON `{database}`.* TO {_SITE_USER}@localhost"
    )
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    ) as server:
        try:
            deadline = time.monotonic() + _START_TIMEOUT_SECONDS
            while (
                run("mariadb", "--no-defaults", f"--socket={socket}", "-uroot", "-e", create_statement).returncode != 0
            ):
                if server.poll() is not None or time.monotonic() > deadline:
                    log_tail = log.read_text(errors="replace")[-300:] if log.exists() else "nothing"
                    raise BackupError(f"the scratch database (a temporary MariaDB server) does not start: {log_tail}")
                time.sleep(0.2)
            yield ScratchDatabase(socket, database)
        finally:
            server.kill()
            server.wait()
            shutil.rmtree(folder, ignore_errors=True)


def _create_server_dir(parent: Path) -> Path:
    """Create the server's own folder, and let it pass through the folders above that only their owner can enter."""
    for outer in (parent, *parent.parents):
        if not outer.stat().st_mode & 0o061:
            os.chown(outer, -1, SCRATCH_ID)
            outer.chmod(0o710)
    folder = parent / SERVER_DIR_NAME
    folder.mkdir(mode=0o700)
    os.chown(folder, SCRATCH_ID, SCRATCH_ID)
    return folder
