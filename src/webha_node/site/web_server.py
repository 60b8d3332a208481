"""Keep this node's web server on the current release."""

import os
from pathlib import Path

from webha_node.site import layout, local_releases, webroot
from webha_node.system import files
from webha_node.system.sites import add_label, get_site_name, get_site_path
from webha_node.web import apache, fpm, object_cache, proxy
from webha_node.web.account import find_account

SERVED_RELEASE_FILE = Path("/run/webha/site.release")  # the release that this node's web server was last switched to


def follow_current_release(root: Path) -> None:
    """Switch this node's web server to the current release if needed, fetching the release first.

    Raises LayoutError or OSError.
    """
    release = layout.get_current_release(root)
    local_releases.fetch_if_missing(root, release)
    if _is_recorded(root, release or ""):
        webroot.update_document_root(root)
    else:
        reload_with_current_release(root)


def is_serving_former_release(root: Path) -> bool:
    release = layout.get_current_release(root)
    return release is not None and not _is_recorded(root, release)


def _is_recorded(root: Path, release: str) -> bool:
    """Return True if PHP has no other release in its caches. An empty name means code at the top of the volume."""
    return files.read_text_or_empty(get_site_path(SERVED_RELEASE_FILE, root)) == release


def reload_with_current_release(root: Path) -> None:
    """Point this node's web server at the current release, clear PHP's and the object cache, and reload Apache.

    Requests in progress finish with the code that they started with. Other nodes get no pages until they serve
    the same release.
    """
    served_file = get_site_path(SERVED_RELEASE_FILE, root)
    served_file.unlink(missing_ok=True)
    proxy.hold_pages(get_site_name(root))
    release = layout.get_current_release(root)
    webroot.update_document_root(root)
    fpm.clear_code_caches(add_label(fpm.HEALTH_SOCKET, find_account(root).label))
    object_cache.empty_cache(root)
    apache.reload_apache()
    record_served_release(root, release)


def record_served_release(root: Path, release: str | None = None) -> None:
    """Record which release this node's web server serves, by default the volume's current release."""
    files.ensure_readable_directory(SERVED_RELEASE_FILE.parent)  # for the PHP proxy's check page
    with get_site_path(SERVED_RELEASE_FILE, root).open("w") as file:
        os.fchmod(file.fileno(), 0o644)
        file.write(release or layout.get_current_release(root) or "")
