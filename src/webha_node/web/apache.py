"""Reload this node's Apache, and read the certificate that it serves."""

import os
import signal
import socket
import ssl
from contextlib import suppress
from pathlib import Path

APACHE_PID_FILE = Path("/run/apache2/apache2.pid")
CACHE_MODULE = Path("/etc/apache2/mods-enabled/cache_socache.load")
# The page cache passes requests with an unknown cookie on to PHP.
CACHE_BYPASS_COOKIE = "webha-check=1"


def empty_page_cache() -> None:
    """Empty this node's page cache, if it has one."""
    if CACHE_MODULE.exists():
        reload_apache()


def reload_apache() -> None:
    """Reload Apache gracefully. This closes idle connections and empties the page cache."""
    with suppress(OSError, ValueError):  # Apache is not running here
        os.kill(int(APACHE_PID_FILE.read_text()), signal.SIGUSR1)


def fetch_served_certificate(name: str, port: int = 443) -> bytes | None:
    """Return the certificate that the local Apache serves for ``name``, in DER form. Raises OSError."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # the certificate is only inspected, not trusted
    context.verify_mode = ssl.CERT_NONE
    with (
        socket.create_connection(("127.0.0.1", port), timeout=10) as plain,
        context.wrap_socket(plain, server_hostname=name) as encrypted,
    ):
        return encrypted.getpeercert(binary_form=True)
