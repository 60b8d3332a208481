"""Queries to the local mariadbd through its Unix socket.

Option files are ignored, so a user, host or port that is set in one has no effect.
"""

import os
import re
import select
import subprocess
import time
from contextlib import suppress
from hashlib import sha1
from pathlib import Path
from typing import IO, cast

from webha_node.system.commands import EXIT_TIMED_OUT, run

SOCKET_PATH = "/run/mysqld/mysqld.sock"
_CONNECT_TIMEOUT_SECONDS = 3
_END_MARKER = b"webha-end\n"
# The errors are: access denied (with or without a password), account locked, password expired, and password must be
# changed first.
LOGIN_DENIED_PATTERN = "^ERROR (1045|1698|4151|1862|1820) "


def build_client_command(user: str = "root", connect_timeout: int = _CONNECT_TIMEOUT_SECONDS) -> tuple[str, ...]:
    """Return the mariadb client command that prints tab-separated rows without headers.

    The socket authenticates ``user``, who must run the command; there is no password. TLS is off, because it protects
    nothing on a socket and uses twenty times as much CPU time as everything else.
    """
    return (
        *("mariadb", "--no-defaults", "--protocol=socket", f"--socket={SOCKET_PATH}", f"--user={user}"),
        *("--skip-ssl", f"--connect-timeout={connect_timeout}", "-N", "-B"),
    )


def hash_native_password(password: str) -> str:
    """Return the hash that MariaDB stores for ``IDENTIFIED BY`` (mysql_native_password)."""
    return "*" + sha1(sha1(password.encode()).digest()).hexdigest().upper()  # noqa: S324 (MariaDB's own scheme)


def build_mysql_user_command(connect_timeout: int = _CONNECT_TIMEOUT_SECONDS) -> tuple[str, ...]:
    """Return the client command with which root logs in to MariaDB as the ``mysql`` account.

    Debian's package creates this account, and the state transfer logs in with it.
    """
    return ("runuser", "-u", "mysql", "--", *build_client_command("mysql", connect_timeout))


def quote_identifier(name: str) -> str:
    """Quote a table or column name for use in an SQL statement, whatever characters it contains."""
    return f"`{name.replace('`', '``')}`"


def decode_hex_rows(output: str) -> list[list[str]]:
    """Parse rows whose columns were all selected with HEX(), because a site's text may contain any separator."""
    return [
        [bytes.fromhex(field).decode(errors="replace") for field in line.split("\t")] for line in output.splitlines()
    ]


def find_login_error(output: str) -> str | None:
    """Return MariaDB's error line if ``output`` shows that it rejected the login, otherwise None."""
    match = re.search(f"{LOGIN_DENIED_PATTERN}.*$", output, re.MULTILINE)
    return match[0].strip() if match else None


def run_query(statement: str, seconds: float = 5.0) -> subprocess.CompletedProcess[str]:
    """Run an SQL statement as root and return the client's result.

    If root has been given a password or is locked, the statement is run as the ``mysql`` account instead.
    """
    result = run(*build_client_command(), "-e", statement, seconds=seconds)
    if result.returncode != 0 and find_login_error(result.stderr):
        return run(*build_mysql_user_command(), "-e", statement, seconds=seconds)
    return result


class PersistentConnection:
    """A mariadb client that stays connected, for a query that a single thread repeats.

    Starting a client costs far more than the query. If the client fails, the statement is passed to :func:`run_query`,
    so that errors look the same. The client reconnects after ``lifetime`` seconds, and immediately if the socket file
    changes, in order to detect a server that no longer accepts new connections.
    """

    def __init__(self, lifetime: float) -> None:
        self._lifetime = lifetime
        self._client: subprocess.Popen[bytes] | None = None
        self._socket_inode = 0
        self._expires = 0.0

    def query(self, statement: str, seconds: float = 5.0) -> subprocess.CompletedProcess[str]:
        """Run one statement (without a trailing semicolon) and return a result like :func:`run_query`."""
        try:
            return subprocess.CompletedProcess(
                (), 0, self._send_and_read_reply(statement, time.monotonic() + seconds), ""
            )
        except TimeoutError:
            self.close()
            return subprocess.CompletedProcess(
                (), EXIT_TIMED_OUT, "", f"mariadbd gave no answer within {seconds:.0f} s"
            )
        except (OSError, EOFError):
            self.close()
            return run_query(statement, seconds)

    def close(self) -> None:
        """Stop the client by closing its input.

        The client then logs out, which keeps "Aborted connection" out of the server's log.
        """
        process, self._client = self._client, None
        if process is not None:
            with suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=1)
                return
            process.kill()
            process.communicate()

    def _send_and_read_reply(self, statement: str, deadline: float) -> str:
        inode = Path(SOCKET_PATH).stat().st_ino
        if inode != self._socket_inode or time.monotonic() > self._expires:
            self.close()
        if self._client is None:
            command = (*build_client_command(), "--unbuffered", "--skip-reconnect")
            self._client = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
            )
            self._socket_inode, self._expires = inode, time.monotonic() + self._lifetime
        to_client, from_client = (
            cast("IO[bytes]", pipe).fileno() for pipe in (self._client.stdin, self._client.stdout)
        )
        os.write(to_client, f"{statement}; SELECT '{_END_MARKER.decode().strip()}';\n".encode())
        output = b""
        while not output.endswith(_END_MARKER):
            if not select.select([from_client], [], [], max(0.0, deadline - time.monotonic()))[0]:
                raise TimeoutError
            chunk = os.read(from_client, 65536)
            if not chunk:  # In batch mode the client exits at its first error.
                raise EOFError
            output += chunk
        return output.removesuffix(_END_MARKER).decode(errors="replace")
