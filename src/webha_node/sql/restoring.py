"""Load the dump of a restore point or a rollback with the site's own accounts, because the site chose its content."""

import os
import re
import subprocess
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from webha_node.sql import database, own_dump
from webha_node.sql.database import DatabaseError
from webha_node.sql.login import open_temporary_login
from webha_node.system.commands import run, wait_until
from webha_node.web.account import Account

_LOGIN_TIMEOUT_SECONDS = 300
_ACCESS_DENIED_PATTERN = re.compile(r"ERROR (1044|1142|1143|1370) ")


def restore_database(name: str, path: Path, user: str, runner: Account, *, is_partial: bool = False) -> None:
    """Replace the contents of the database ``name`` with the dump at ``path``. Raises ChangeError.

    The client logs in as ``user``, and runs as ``runner``. With ``is_partial``, the other tables stay, and the site
    keeps running. Otherwise ``user`` is locked on all nodes as soon as the client has logged in, because a page that
    found half of the tables could write wrong results to the site's caches. Repeating an interrupted restore unlocks
    the account. Nothing is dropped if a compressed dump is damaged, or if the login fails.
    """
    test = run(*(("gzip", "-t") if path.suffix == ".gz" else ("test", "-r")), str(path), seconds=None)
    problem = test.stderr.strip() or ("it is damaged" if test.returncode else "")
    if problem := problem or _load_as_site(name, path, user, runner, is_partial):
        if _ACCESS_DENIED_PATTERN.match(problem):
            problem += f". If a view of yours uses another database, GRANT that to {user}@localhost, and run this again"
        raise DatabaseError(f"{path} could not be restored into the database {name}: {problem}")


def _load_as_site(name: str, path: Path, user: str, runner: Account, is_partial: bool) -> str:
    with open_temporary_login(user, runner) as login, database.open_dump(path) as lines, TemporaryFile() as output:
        command = (*login.words, "--binary-mode", "--unbuffered", "--skip-reconnect", name)
        if is_partial:
            return database.load_dump(
                own_dump.remove_definers(lines, skips_denied_views=False), command, login.environment
            )

        def empty_database(client: "subprocess.Popen[bytes]") -> None:
            if connection := _query_connection_id(client, output):
                database.run_sql(f"ALTER USER '{user}'@localhost ACCOUNT LOCK")
                end_connections(user, connection)
                database.drop_all_objects(name)

        database.unlock_account(user)
        end_connections(user)  # the site may have used up its share
        try:
            return database.load_dump(
                own_dump.remove_definers(lines), command, login.environment, output, empty_database
            )
        finally:
            database.unlock_account(user)
            print_skipped_views(output)


def print_skipped_views(client_output: IO[bytes]) -> None:
    client_output.seek(0)
    for note in own_dump.describe_skipped_views(client_output.read(1 << 16)):
        print(note)


def end_connections(user: str, kept_id: int = 0) -> None:
    """End an account's connections to this node, and their queries."""
    query = f"SELECT id FROM information_schema.processlist WHERE user='{user}' AND id<>{kept_id}"
    for connection in database.run_sql(query).split():
        with suppress(DatabaseError):  # it has just ended
            database.run_sql(f"KILL HARD {connection}")


def _query_connection_id(client: "subprocess.Popen[bytes]", output: IO[bytes]) -> int:
    """Wait for the client's login, and return its connection, or 0 if the client has failed."""
    assert client.stdin is not None  # noqa: S101  # the dump is sent through this pipe
    client.stdin.write(b"SELECT CONNECTION_ID();\n")
    client.stdin.flush()

    def read_answer() -> int:
        match = re.match(rb"(\d+)\n", os.pread(output.fileno(), 32, 0))
        return int(match[1]) if match else 0

    if not wait_until(lambda: read_answer() > 0 or client.poll() is not None, _LOGIN_TIMEOUT_SECONDS, 0.01):
        raise DatabaseError(f"MariaDB's client did not log in within {_LOGIN_TIMEOUT_SECONDS} s")
    return read_answer()
