"""The password of the status page. The nodes store only its hash."""

from webha.ground.manifest import MANAGED_HEADER
from webha.secrets.htpasswd import get_or_create_hash

USER = "webha"
PASSWORD_NAME = "status_page_password"
HASH_FILE = "status_page.htpasswd"


def build_htpasswd(https: str) -> str:
    """Return the content of the status page's password file for Apache (htpasswd(1)).

    Raise ValueError if HTTPS is off, which would expose the password, or if the password is too long.
    """
    if https == "off":
        raise ValueError(
            "status_page is True, but https is 'off': its password would be sent unencrypted. Turn on https, too"
        )
    password_hash = get_or_create_hash(PASSWORD_NAME, HASH_FILE)
    return f"# {MANAGED_HEADER} (tasks/apache.py): who may see the status page.\n{USER}:{password_hash}\n"
