"""Keep this node's web server on the current release.

This is all that the docroot keeper needs to know about the site.
"""

import os
import signal
from contextlib import suppress
from pathlib import Path

from webha_node.site import distribute, fpm, layout, webroot

PID = Path("/run/apache2/apache2.pid")
CACHE_MODULE = Path("/etc/apache2/mods-enabled/cache_socache.load")
# The page cache passes requests with an unknown cookie on to PHP.
CACHE_BYPASS = "webha-check=1"
NOTE = Path("/run/webha/site.release")  # the release that this node's web server was last switched to


def follow(root: Path) -> None:
    """Switch this node's web server to the current release if needed, fetching the release first.

    Raises LayoutError or OSError.
    """
    release = layout.running(root)
    if distribute.lacking(root, release):
        distribute.spread(root, release or "")
    if release is None or (NOTE.exists() and NOTE.read_text() == release):
        webroot.follow(root)
    else:
        reload(root)
        note(root, release)


def reload(root: Path) -> None:
    """Point this node's web server at the current release, clear PHP's caches and reload Apache.

    Requests in progress finish with the code that they started with.
    """
    webroot.follow(root)
    fpm.forget_code()
    reload_apache()


def empty_page_cache() -> None:
    """Empty this node's page cache, if it has one."""
    if CACHE_MODULE.exists():
        reload_apache()


def reload_apache() -> None:
    """Reload Apache gracefully. This closes idle connections and empties the page cache."""
    with suppress(OSError, ValueError):  # Apache is not running here
        os.kill(int(PID.read_text()), signal.SIGUSR1)


def note(root: Path, release: str | None = None) -> None:
    """Record which release this node's web server serves, by default the volume's current release."""
    NOTE.parent.mkdir(exist_ok=True)
    NOTE.write_text(release or layout.running(root) or "")
