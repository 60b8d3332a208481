"""The password of the status page. The nodes store only its hash."""

import bcrypt

from webha.ground.manifest import HEADER
from webha.secrets import credentials, keys

USER = "webha"
NAME = "status_page_password"
_HASH = "status_page.htpasswd"
_LONGEST = 72  # bcrypt's limit
_ROUNDS = 8  # 2^8 rounds: a wrong guess costs a node 20 ms, less than serving a page of the site


def htpasswd(https: str) -> str:
    """Return the content of the status page's password file for Apache (htpasswd(1)).

    The hash is stored, so that the content is the same in every run. Raise ValueError if HTTPS is off, which would
    expose the password, or if the password is too long.
    """
    if https == "off":
        raise ValueError("status_page is True, but https is 'off': its password would travel in clear. Set https, too")
    password = credentials.secret(NAME, folder := credentials.STAGE.get() or keys.SECRETS).encode()
    if len(password) > _LONGEST:
        raise ValueError(f"{NAME} has {len(password)} bytes: {_LONGEST} at most")
    password_hash = credentials.kept(_HASH, lambda: _hashed(password), folder)
    if not _fits(password, password_hash):
        password_hash = _hashed(password)
        credentials.replace(_HASH, password_hash, folder)
    return f"# {HEADER} (tasks/apache.py): who may see the status page.\n{USER}:{password_hash.strip()}\n"


def _hashed(password: bytes) -> str:
    # htpasswd -B writes "2y", which Apache handles itself; "2b" depends on the system's crypt(3).
    return bcrypt.hashpw(password, bcrypt.gensalt(_ROUNDS).replace(b"$2b$", b"$2y$")).decode() + "\n"


def _fits(password: bytes, password_hash: str) -> bool:
    try:
        return bcrypt.checkpw(password, password_hash.encode())
    except ValueError:  # not a valid hash
        return False
