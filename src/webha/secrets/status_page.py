"""The password of the status page. The nodes store only its hash."""

import bcrypt

from webha.ground.manifest import MANAGED_HEADER
from webha.secrets import credentials, keys

USER = "webha"
PASSWORD_NAME = "status_page_password"
_HASH_FILE = "status_page.htpasswd"
_MAX_PASSWORD_BYTES = 72  # bcrypt's limit
_BCRYPT_COST = 8  # 2^8 rounds: a wrong guess costs a node 20 ms, less than serving a page of the site


def build_htpasswd(https: str) -> str:
    """Return the content of the status page's password file for Apache (htpasswd(1)).

    The hash is stored, so that the content is the same in every run. Raise ValueError if HTTPS is off, which would
    expose the password, or if the password is too long.
    """
    if https == "off":
        raise ValueError(
            "status_page is True, but https is 'off': its password would be sent unencrypted. Turn on https, too"
        )
    password = credentials.get_or_create_secret(
        PASSWORD_NAME, folder := credentials.STAGE_DIR.get() or keys.SECRETS_DIR
    ).encode()
    if len(password) > _MAX_PASSWORD_BYTES:
        raise ValueError(
            f"{PASSWORD_NAME} has {len(password)} bytes: {_MAX_PASSWORD_BYTES} at most are allowed, so shorten it"
        )
    password_hash = credentials.read_or_create_secret_file(_HASH_FILE, lambda: _hash_password(password), folder)
    if not _is_matching_password(password, password_hash):
        password_hash = _hash_password(password)
        credentials.write_secret_file(_HASH_FILE, password_hash, folder)
    return f"# {MANAGED_HEADER} (tasks/apache.py): who may see the status page.\n{USER}:{password_hash.strip()}\n"


def _hash_password(password: bytes) -> str:
    # htpasswd -B writes "2y", which Apache handles itself; "2b" depends on the system's crypt(3).
    return bcrypt.hashpw(password, bcrypt.gensalt(_BCRYPT_COST).replace(b"$2b$", b"$2y$")).decode() + "\n"


def _is_matching_password(password: bytes, password_hash: str) -> bool:
    try:
        return bcrypt.checkpw(password, password_hash.encode())
    except ValueError:  # not a valid hash
        return False
