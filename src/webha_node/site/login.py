"""Temporary logins with the site's own database account, for programs run as the web server.

The database objects that such a program creates belong to that account and have its privileges.
"""

import os
import re
import secrets
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

from webha_node.commands import run
from webha_node.site import database
from webha_node.site.console import AS_SERVER
from webha_node.site.layout import ChangeError
from webha_node.sql import client, native_password

# A password hash of an account. An account that uses another authentication method has none.
_HASH = re.compile(r"\*[0-9A-F]{40}")


@dataclass(frozen=True)
class Login:
    """A MariaDB login: the client's command line (``words``) and an environment with the password."""

    words: tuple[str, ...]
    environment: Mapping[str, str] = field(repr=False)

    def ask(self, statements: str, database_name: str) -> tuple[str, str]:
        """Run all statements in the database, even if some fail; return the output and the errors."""
        command = (*self.words, "--force", "--raw", database_name)
        process = run(*command, seconds=None, given=statements, env=self.environment)
        return process.stdout, process.stderr


@contextmanager
def own_account(account: str) -> Generator[Login]:
    """Yield a login for ``account`` that uses a temporary, random second password.

    If this process is killed, the second password remains, unknown to anyone, until the next deploy removes it. Raises
    ChangeError if the account has no password at all.
    """
    existing_hashes = _HASH.findall(
        database.ask(f"SELECT Priv FROM mysql.global_priv WHERE User='{account}' AND Host='localhost'")
    )
    if not existing_hashes:
        raise ChangeError(f"MariaDB's account {account}@localhost does not log in with a password: run tasks/drupal.py")
    password = secrets.token_hex(20)
    _let_in(account, (*existing_hashes, native_password(password)))
    try:
        command = (*AS_SERVER, *client(account), "--sandbox", "--default-character-set=utf8mb4")
        yield Login(command, {**os.environ, "MYSQL_PWD": password})
    finally:
        _let_in(account, existing_hashes)


def _let_in(account: str, hashes: tuple[str, ...] | list[str]) -> None:
    auth_methods = " OR ".join(f"mysql_native_password USING '{password_hash}'" for password_hash in dict.fromkeys(hashes))
    database.ask(f"ALTER USER '{account}'@localhost IDENTIFIED VIA {auth_methods}")
