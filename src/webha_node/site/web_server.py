"""Keep this node's web server on the current release."""

from pathlib import Path

from webha_node.site import layout, local_releases, webroot
from webha_node.system.sites import add_label, get_site_path
from webha_node.web import apache, fpm, object_cache
from webha_node.web.account import find_account

SERVED_RELEASE_FILE = Path("/run/webha/site.release")  # the release that this node's web server was last switched to


def follow_current_release(root: Path) -> None:
    """Switch this node's web server to the current release if needed, fetching the release first.

    Raises LayoutError or OSError.
    """
    release = layout.get_current_release(root)
    if local_releases.needs_local_copy(root, release):
        local_releases.ensure_local_copy(root, release or "")
    served_file = get_site_path(SERVED_RELEASE_FILE, root)
    if release is None or (served_file.exists() and served_file.read_text() == release):
        webroot.update_document_root(root)
    else:
        reload_with_current_release(root)
        record_served_release(root, release)


def reload_with_current_release(root: Path) -> None:
    """Point this node's web server at the current release, clear PHP's and the object cache, and reload Apache.

    Requests in progress finish with the code that they started with.
    """
    webroot.update_document_root(root)
    fpm.clear_code_caches(add_label(fpm.HEALTH_SOCKET, find_account(root).label))
    object_cache.empty_cache(root)
    apache.reload_apache()


def record_served_release(root: Path, release: str | None = None) -> None:
    """Record which release this node's web server serves, by default the volume's current release."""
    SERVED_RELEASE_FILE.parent.mkdir(exist_ok=True)
    get_site_path(SERVED_RELEASE_FILE, root).write_text(release or layout.get_current_release(root) or "")
