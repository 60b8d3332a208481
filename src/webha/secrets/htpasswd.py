"""Password hashes for Apache's basic authentication (htpasswd(1))."""

import bcrypt

from webha.secrets import credentials, keys

STAGING_USER, STAGING_PASSWORD_NAME = "staging", "staging_password"
_MAX_PASSWORD_BYTES = 72  # bcrypt's limit
_BCRYPT_COST = 8  # 2^8 rounds: a wrong guess costs a node 20 ms, less than serving a page of the site


def get_or_create_hash(secret: str, hash_file: str) -> str:
    """Return the hash of a secret. It is stored, so that it is the same in every run. Raises ValueError.

    A folder that was rebuilt from the nodes has only their hash, which then stays in use.
    """
    folder = credentials.STAGE_DIR.get() or keys.SECRETS_DIR
    known_hash, known_password = credentials.find_secret(hash_file, folder), credentials.find_secret(secret, folder)
    if known_hash and (not known_password or is_matching_password(known_password.encode(), known_hash)):
        return known_hash
    password = credentials.get_or_create_secret(secret, folder).encode()
    if len(password) > _MAX_PASSWORD_BYTES:
        raise ValueError(
            f"{secret} has {len(password)} bytes: {_MAX_PASSWORD_BYTES} at most are allowed, so shorten it"
        )
    password_hash = credentials.read_or_create_secret_file(hash_file, lambda: _hash_password(password), folder)
    if not is_matching_password(password, password_hash):
        password_hash = _hash_password(password)
        credentials.write_secret_file(hash_file, password_hash, folder)
    return password_hash.strip()


def _hash_password(password: bytes) -> str:
    # htpasswd -B writes "2y", which Apache handles itself; "2b" depends on the system's crypt(3).
    return bcrypt.hashpw(password, bcrypt.gensalt(_BCRYPT_COST).replace(b"$2b$", b"$2y$")).decode() + "\n"


def is_matching_password(password: bytes, password_hash: str) -> bool:
    try:
        return bcrypt.checkpw(password, password_hash.encode())
    except ValueError:  # not a valid hash
        return False
