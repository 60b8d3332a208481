"""Keep this node's web server on the current release.

This is all that the docroot keeper needs to know about the site.
"""

import os
import signal
import socket
import ssl
from contextlib import suppress
from pathlib import Path

from webha_node.site import fpm, layout, local_releases, webroot

APACHE_PID_FILE = Path("/run/apache2/apache2.pid")
CACHE_MODULE = Path("/etc/apache2/mods-enabled/cache_socache.load")
# The page cache passes requests with an unknown cookie on to PHP.
CACHE_BYPASS_COOKIE = "webha-check=1"
SERVED_RELEASE_FILE = Path("/run/webha/site.release")  # the release that this node's web server was last switched to


def follow_current_release(root: Path) -> None:
    """Switch this node's web server to the current release if needed, fetching the release first.

    Raises LayoutError or OSError.
    """
    release = layout.get_current_release(root)
    if local_releases.needs_local_copy(root, release):
        local_releases.ensure_local_copy(root, release or "")
    if release is None or (SERVED_RELEASE_FILE.exists() and SERVED_RELEASE_FILE.read_text() == release):
        webroot.update_document_root(root)
    else:
        reload_with_current_release(root)
        record_served_release(root, release)


def reload_with_current_release(root: Path) -> None:
    """Point this node's web server at the current release, clear PHP's caches and reload Apache.

    Requests in progress finish with the code that they started with.
    """
    webroot.update_document_root(root)
    fpm.clear_code_caches()
    reload_apache()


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


def record_served_release(root: Path, release: str | None = None) -> None:
    """Record which release this node's web server serves, by default the volume's current release."""
    SERVED_RELEASE_FILE.parent.mkdir(exist_ok=True)
    SERVED_RELEASE_FILE.write_text(release or layout.get_current_release(root) or "")
