"""Which release this node's web server runs. The docroot's keeper needs no more of the site than this."""

import os
import signal
from contextlib import suppress
from pathlib import Path

from webha_node.site import distribute, fpm, layout, webroot

PID = Path("/run/apache2/apache2.pid")
CACHE_MODULE = Path("/etc/apache2/mods-enabled/cache_socache.load")
# The page cache passes requests with an unknown cookie on to PHP.
CACHE_BYPASS = "webha-check=1"
NOTE = Path("/run/webha/site.release")  # the release that this node's web server was told of last


def follow(root: Path) -> None:
    """Have this node's web server run what the volume says. Raises LayoutError, OSError."""
    release = layout.running(root)
    if distribute.lacking(root, release):
        distribute.spread(root, release or "")
    if release is None or (NOTE.exists() and NOTE.read_text() == release):
        webroot.follow(root)
    else:
        reload(root)
        note(root, release)


def reload(root: Path) -> None:
    """Have this node's web server begin at the release that the volume says; requests that are under way end with the code that they began with."""
    webroot.follow(root)
    fpm.forget_code()
    reload_apache()


def empty_page_cache() -> None:
    """Empty this node's page cache, if it has one."""
    if CACHE_MODULE.exists():
        reload_apache()


def reload_apache() -> None:
    """Reload Apache gracefully. This closes idle connections and empties the page cache."""
    with suppress(OSError, ValueError):  # none runs here
        os.kill(int(PID.read_text()), signal.SIGUSR1)


def note(root: Path, release: str | None = None) -> None:
    """Note what this node's web server was told; by default the release that the volume says."""
    NOTE.parent.mkdir(exist_ok=True)
    NOTE.write_text(release or layout.running(root) or "")
