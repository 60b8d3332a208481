"""The cluster's secrets, read from the environment or generated once on the control machine.

The ``secrets/`` directory next to the inventory (ignored by git, mode 0700) holds one file per secret, with mode 0600.
A secret never appears in group_data, on a command line or in a log.
"""

import os
import secrets
from collections.abc import Callable
from contextvars import ContextVar
from pathlib import Path

from webha.ground.user_text import read_user_text
from webha_node.system.files import sync_file, sync_folder

SECRET_BYTES = 32  # random bytes in a generated secret
SECRETS_DIR = Path("secrets")
# The directory that is read instead of secrets/ during a rotation (webha.secrets.rotation).
STAGE_DIR: ContextVar[Path | None] = ContextVar("stage", default=None)
STAGES_SUBDIRECTORY = "rotation"
# The secrets that this run takes from the nodes instead of the folder (webha.deployment). They stay in memory.
DEPLOYED: dict[str, str] = {}
# A byte-order mark in these files may be part of what a repository, an account or a site's sessions already use.
_NAMES_THAT_KEEP_A_MARK = ("backup_password", "drupal_db_password", "drupal_hash_salt")


def describe_password_location(name: str) -> str:
    """Return a phrase that tells the user which variable or file holds the password ``name``."""
    if get_secret_from_env(name):
        return f"with the password of {_make_env_variable_name(name)}"
    return f"with the password in {SECRETS_DIR / name}"


def _make_env_variable_name(name: str) -> str:
    return f"WEBHA_{name.upper()}"


def get_secret_from_env(name: str) -> str | None:
    """Return the secret ``name`` from its environment variable, or None if that is unset or empty."""
    return os.environ.get(_make_env_variable_name(name)) or None


def has_secret_file(path: Path) -> bool:
    """Return whether the file exists. Raises ValueError if this user may not read it, which ``is_file`` would hide."""
    for existing, mode in ((path.parent, os.X_OK), (path, os.R_OK)):
        if existing.exists() and not os.access(existing, mode):
            raise ValueError(f"{existing} cannot be read: run this as its owner, or take it over with sudo chown -R")
    return path.is_file()


def find_secret(name: str, directory: Path | None = None) -> str | None:
    """Return the secret ``name``, or None if it does not exist. Raises ValueError if its file is unusable."""
    folder = directory or STAGE_DIR.get() or SECRETS_DIR
    secret = DEPLOYED.get(name, get_secret_from_env(name))
    if secret is None and has_secret_file(folder / name) and (folder / name).read_bytes().strip():
        return read_or_create_secret_file(name, str, folder)
    return secret


def get_or_create_secret(name: str, directory: Path | None = None) -> str:
    """Return the secret ``name``, generating and storing it if it does not exist yet.

    The environment variable ``WEBHA_<NAME>`` takes precedence over the stored file.
    """
    if name in DEPLOYED:
        return DEPLOYED[name]
    folder = directory or STAGE_DIR.get() or SECRETS_DIR
    return get_secret_from_env(name) or read_or_create_secret_file(
        name, lambda: secrets.token_urlsafe(SECRET_BYTES) + "\n", folder
    )


def read_supplied_secret(name: str, purpose: str) -> str:
    """Return a one-line secret that the user must supply. Raises ValueError, starting with ``purpose``, without it."""
    path = SECRETS_DIR / name
    secret = find_secret(name, SECRETS_DIR)
    if not secret or "\n" in secret:
        raise ValueError(
            f"{purpose}: write it into {path}, one line (or set the environment variable WEBHA_{name.upper()})"
        )
    return secret


def read_or_create_secret_file(name: str, generate: Callable[[], str], directory: Path = SECRETS_DIR) -> str:
    """Return the text of the secret file ``name``, first creating it with ``generate`` if it is missing.

    Raise ValueError if the file is empty or is not UTF-8 text.
    """
    path = directory / name
    if not has_secret_file(path):
        temp_path = _write_private_temp_file(path, generate())
        try:
            os.link(temp_path, path)  # fails if another process was first; its secret is then used
        except FileExistsError:
            pass
        finally:
            temp_path.unlink()
        sync_folder(directory)
    text = read_user_text(path, "utf-8" if name.startswith(_NAMES_THAT_KEEP_A_MARK) else "utf-8-sig").strip()
    if not text:
        raise ValueError(
            f"{path} is empty: write the secret that is in use into it, or delete it to generate a new one"
        )
    return text


def write_secret_file(name: str, text: str, directory: Path = SECRETS_DIR) -> None:
    """Write ``text`` to the secret file ``name``, atomically replacing any previous content."""
    _write_private_temp_file(directory / name, text).replace(directory / name)
    sync_folder(directory)


def _write_private_temp_file(path: Path, text: str) -> Path:
    """Write ``text`` to a temporary file next to ``path`` and return that file's path.

    The file is readable only by its owner from the moment it is created.
    """
    path.parent.mkdir(mode=0o700, exist_ok=True)
    sync_folder(path.parent.parent)
    temp_path = path.with_name(f".{path.name}.{os.getpid()}")
    descriptor = os.open(temp_path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
    sync_file(temp_path)
    return temp_path
