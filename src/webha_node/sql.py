"""One way to ask the node's mariadbd: through its socket, whatever an option file of somebody's says of user, host or port."""

import os
import re
import select
import subprocess
import time
from contextlib import suppress
from hashlib import sha1
from pathlib import Path
from typing import IO, cast

from webha_node.commands import TIMED_OUT, run

SOCKET = "/run/mysqld/mysqld.sock"
_PATIENCE = 3  # seconds for the connection
_END = b"webha-end\n"
# Access denied, by the password or without one; the account is locked; its password has expired, or must be changed first.
SHUT_OUT = "^ERROR (1045|1698|4151|1862|1820) "


def client(user: str = "root", patience: int = _PATIENCE) -> tuple[str, ...]:
    """Return the client's command: bare rows, columns between tabs. The socket vouches for ``user``, who runs it: no password exists.

    Without TLS, which protects nothing there and takes twenty times the processor's time of all else.
    """
    return (
        *("mariadb", "--no-defaults", "--protocol=socket", f"--socket={SOCKET}", f"--user={user}"),
        *("--skip-ssl", f"--connect-timeout={patience}", "-N", "-B"),
    )


def native_password(password: str) -> str:
    """Return the hash that MariaDB keeps for ``IDENTIFIED BY`` (mysql_native_password)."""
    return "*" + sha1(sha1(password.encode()).digest()).hexdigest().upper()  # noqa: S324 (MariaDB's own scheme)


def as_mysql(patience: int = _PATIENCE) -> tuple[str, ...]:
    """Return the same as the account that the state transfer logs in as, which Debian's package makes, for root."""
    return ("runuser", "-u", "mysql", "--", *client("mysql", patience))


def quoted(name: str) -> str:
    """Return the name of a table or column as a statement has it, whatever is in it."""
    return f"`{name.replace('`', '``')}`"


def shut_out(said: str) -> str | None:
    """Return MariaDB's words where it answers and does not let the account in."""
    found = re.search(f"{SHUT_OUT}.*$", said, re.MULTILINE)
    return found[0].strip() if found else None


def ask(statement: str, seconds: float = 5.0) -> subprocess.CompletedProcess[str]:
    """Return what MariaDB answered root; where root was given a password, or is locked out, what it answered the account mysql."""
    done = run(*client(), "-e", statement, seconds=seconds)
    if done.returncode != 0 and shut_out(done.stderr):
        return run(*as_mysql(), "-e", statement, seconds=seconds)
    return done


class Connection:
    """A client that stays connected, for a query that one thread repeats: starting one costs far more than the query.

    Anything but a clean answer is handed to :func:`ask`, so errors read the same. It reconnects after ``lifetime`` seconds, and at once
    if the socket file changes, to notice a server that no longer accepts new connections.
    """

    def __init__(self, lifetime: float) -> None:
        self._lifetime = lifetime
        self._client: subprocess.Popen[bytes] | None = None
        self._socket_inode = 0
        self._expires = 0.0

    def query(self, statement: str, seconds: float = 5.0) -> subprocess.CompletedProcess[str]:
        """Run one statement without a trailing semicolon, and return what :func:`ask` would."""
        try:
            return subprocess.CompletedProcess((), 0, self._exchange(statement, time.monotonic() + seconds), "")
        except TimeoutError:
            self.close()
            return subprocess.CompletedProcess((), TIMED_OUT, "", f"mariadbd gave no answer within {seconds:.0f} s")
        except (OSError, EOFError):
            self.close()
            return ask(statement, seconds)

    def close(self) -> None:
        """End the client. At the end of its input it logs out, which keeps "Aborted connection" out of the server's log."""
        process, self._client = self._client, None
        if process is not None:
            with suppress(subprocess.TimeoutExpired):
                process.communicate(timeout=1)
                return
            process.kill()
            process.communicate()

    def _exchange(self, statement: str, deadline: float) -> str:
        inode = Path(SOCKET).stat().st_ino
        if inode != self._socket_inode or time.monotonic() > self._expires:
            self.close()
        if self._client is None:
            command = (*client(), "--unbuffered", "--skip-reconnect")
            self._client = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
            )
            self._socket_inode, self._expires = inode, time.monotonic() + self._lifetime
        to_client, from_client = (
            cast("IO[bytes]", pipe).fileno() for pipe in (self._client.stdin, self._client.stdout)
        )
        os.write(to_client, f"{statement}; SELECT '{_END.decode().strip()}';\n".encode())
        output = b""
        while not output.endswith(_END):
            if not select.select([from_client], [], [], max(0.0, deadline - time.monotonic()))[0]:
                raise TimeoutError
            chunk = os.read(from_client, 65536)
            if not chunk:  # in batch mode the client exits at its first error
                raise EOFError
            output += chunk
        return output.removesuffix(_END).decode(errors="replace")
