"""Temporary logins with the site's own database account, for programs run as the site.

The database objects that such a program creates belong to that account and have its privileges.
"""

import os
import re
import secrets
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

from webha_node.sql import database
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError
from webha_node.system.sql import build_client_command, hash_native_password
from webha_node.web.account import Account

# A password hash of an account. An account that uses another authentication method has none.
_PASSWORD_HASH_PATTERN = re.compile(r"\*[0-9A-F]{40}")


@dataclass(frozen=True)
class Login:
    """A MariaDB login: the client's command line (``words``) and an environment with the password."""

    words: tuple[str, ...]
    environment: Mapping[str, str] = field(repr=False)

    def run_sql(self, statements: str, database_name: str) -> str:
        """Run statements in the database and return the output; raise DatabaseError on failure."""
        command = (*self.words, "--binary-mode", database_name)
        process = run(*command, seconds=None, stdin_text=statements, env=self.environment)
        if process.returncode != 0:
            raise database.DatabaseError(process.stderr.strip())
        return process.stdout

    def run_sql_despite_errors(self, statements: str, database_name: str) -> tuple[str, str]:
        """Run all statements in the database, even if some fail; return the output and the errors."""
        command = (*self.words, "--force", "--raw", "--binary-mode", database_name)
        process = run(*command, seconds=None, stdin_text=statements, env=self.environment)
        return process.stdout, process.stderr


@contextmanager
def open_temporary_login(account: str, runner: Account) -> Generator[Login]:
    """Yield a login for ``account`` that uses a temporary, random second password. Its client runs as ``runner``.

    If this process is killed, the second password remains, unknown to anyone, until the next deploy removes it.
    It also remains if the site has removed its own password. Raises ChangeError if the account cannot have one.
    """
    entry = database.run_sql(f"SELECT Priv FROM mysql.global_priv WHERE User='{account}' AND Host='localhost'")
    existing_hashes = _PASSWORD_HASH_PATTERN.findall(entry)
    if not existing_hashes and "mysql_native_password" not in entry:
        raise ChangeError(
            f"MariaDB's account {account}@localhost has no password set, but needs one: run {TaskHint('drupal')}"
        )
    password = secrets.token_hex(20)
    _set_password_hashes(account, (*existing_hashes, hash_native_password(password)))
    try:
        command = (*runner.run_as, *build_client_command(account), "--sandbox", "--default-character-set=utf8mb4")
        yield Login(command, {**os.environ, "MYSQL_PWD": password})
    finally:
        _set_password_hashes(account, existing_hashes or [hash_native_password(password)])


def _set_password_hashes(account: str, hashes: tuple[str, ...] | list[str]) -> None:
    auth_methods = " OR ".join(
        f"mysql_native_password USING '{password_hash}'" for password_hash in dict.fromkeys(hashes)
    )
    database.run_sql(f"ALTER USER '{account}'@localhost IDENTIFIED VIA {auth_methods}")
