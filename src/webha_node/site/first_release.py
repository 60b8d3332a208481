"""Activate the first release on an empty volume, with the same symlink layout as later releases."""

import os
import shutil
from pathlib import Path

from webha_node.site import layout, own_settings
from webha_node.site.apps import DRUPAL, App
from webha_node.web.account import find_account

STAGING_DIR = ".webha-unpack"  # marks an activation in progress: files next to it are from an interrupted run
UPLOAD_GLOBS = {"drupal": "*/files", "wordpress": "uploads", "php": "files"}  # globs in the shared directory


def activate_first_release(root: Path, release: str, without_settings: bool = False) -> list[str]:
    """Make an unpacked release the current one, and create the shared directory from it.

    The shared directory starts as a copy of what the release has in its place (Drupal's ``sites``). Its settings are
    made readable only to the web server, and its uploads are given to the web server. An interrupted call can be
    repeated. Raises LayoutError if the volume has foreign files.

    With ``without_settings``, the release's settings files are left out, and their intended paths are returned.
    """
    served_names, release_dir = layout.list_served_names(root, release), layout.get_release_dir(root, release)
    app = layout.detect_app(release_dir)
    shared_dir = root / app.shared
    if not (root / STAGING_DIR).exists():
        foreign_names = sorted(entry.name for entry in root.iterdir() if not _is_allowed_on_empty_volume(entry))
        if foreign_names:
            raise layout.LayoutError(f"new files appeared in {root} during this run: {', '.join(foreign_names[:3])}")
    (root / STAGING_DIR).mkdir(exist_ok=True)
    for name in sorted(served_names):
        path = root / name
        if os.path.lexists(path) and not layout.is_release_symlink(path):
            raise layout.LayoutError(
                f"{path} already exists and is not from this release of the site: move it away, then run this again"
            )
    left_out = []
    if not shared_dir.exists():
        partial_dir = root / ".webha-sites"
        shutil.rmtree(partial_dir, ignore_errors=True)
        bundled_dir = release_dir / layout.BUNDLED_SHARED_DIR
        partial_dir.mkdir(mode=0o700)
        if bundled_dir.is_dir():
            shutil.copytree(bundled_dir, partial_dir, symlinks=True, dirs_exist_ok=True)
            partial_dir.chmod(0o700)
        if without_settings:
            for path in own_settings.list_shared_files(partial_dir, app):
                path.unlink()
                left_out.append(str(shared_dir / path.relative_to(partial_dir)))
        _grant_site_access(partial_dir, app, find_account(root).user)
        partial_dir.chmod(0o755)
        partial_dir.rename(shared_dir)
    layout.switch_release(root, release)
    shutil.rmtree(root / STAGING_DIR)
    return left_out


def _is_allowed_on_empty_volume(path: Path) -> bool:
    """Return True if the path is lost+found or was created by this project."""
    return path.name == "lost+found" or path.name.startswith(".webha-") or layout.is_release_symlink(path)


def _grant_site_access(shared_dir: Path, app: App, owner: str) -> None:
    own_files = [shared_dir / app.links[link] for link in app.own]
    settings = list(shared_dir.glob("*/settings*.php")) if app is DRUPAL else own_files
    uploads = list(shared_dir.glob(UPLOAD_GLOBS[app.family]))
    for path in settings:
        if path.exists() and not path.is_symlink():
            shutil.chown(path, group=owner)
            path.chmod(0o640)
    for path in [*uploads, *(child for upload_dir in uploads for child in upload_dir.rglob("*"))]:
        if path.exists() and not path.is_symlink():
            shutil.chown(path, owner, owner)
