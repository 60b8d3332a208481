"""The layout of releases on the volume, and the switch from one release to another.

``.webha-releases/ID`` is a complete release, owned by root and never modified. ``ID.json`` next to it holds its
metadata. ``.webha-current`` is a symlink to the served directory of the current release, and each entry of that
directory has a symlink at the top of the volume that goes through it. A single rename therefore activates a release on
all nodes. A request that started on the old release also finishes on it, because PHP identifies code by its real path.
The directory that releases share (Drupal's ``sites``, see :mod:`webha_node.site.apps`) is at the top of the volume, and
every release has symlinks to it.

A volume that predates releases has a flat layout, with the code directly at its top. :func:`move_flat_code_to_release`
moves that code into a release of its own, entry by entry.

A release whose name ends with :data:`LOCAL_SUFFIX` is stored on each node's local disk. The volume holds it as a single
archive that every node unpacks (:mod:`webha_node.site.local_releases`). Everything else is the same: one symlink on the
volume selects the current release.
"""

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any
from uuid import uuid4

from webha_node.site import apps
from webha_node.system.files import write_atomically
from webha_node.system.sites import get_site_path

RELEASES_DIR = ".webha-releases"
CURRENT_LINK = ".webha-current"
RELEASE_MARKER_FILE = ".webha-release"
LOCAL_RELEASES_DIR = Path("/var/lib/webha/site")  # holds the first site's releases on the node's local disk
LOCAL_SUFFIX = "-local"
BUNDLED_SHARED_DIR = ".sites"  # the release's own version of the shared directory, moved aside
# Entries of Drupal core that a flat layout has at its top, in addition to those of the next release. Since Drupal 11.4,
# index.php requires autoload_runtime.php.
DRUPAL_CORE_NAMES = frozenset(
    {"core", "modules", "profiles", "themes", "libraries", "recipes", "vendor"}
    | {"index.php", "autoload.php", "autoload_runtime.php"}
)


class LayoutError(Exception):
    """A problem that prevents a release from being unpacked or activated."""


def get_local_dir(root: str | Path) -> Path:
    """Return the directory on the node's local disk that holds the releases of the site in the folder ``root``."""
    return get_site_path(LOCAL_RELEASES_DIR, root)


def get_working_copy(root: str | Path) -> Path:
    """Return the folder on the node's own disk in which an editable site changes its code."""
    return get_local_dir(root) / "working"


def get_working_copy_stamp(root: str | Path) -> Path:
    """Return the file that names the release from which an editable site's working copy was made."""
    return get_site_path(Path("/run/webha/working-copy.release"), root)


def detect_app(release_dir: Path) -> apps.App:
    """Return the application in a release's directory; raise LayoutError if there is none."""
    return detect_app_and_served_dir(release_dir)[0]


def detect_app_and_served_dir(release_dir: Path) -> tuple[apps.App, Path]:
    """Return the application in a release's directory, and the directory that is served.

    Both are returned together because each lookup on the volume costs a round trip. Raises LayoutError if there is no
    application.
    """
    detected = apps.detect_app_in_directory(release_dir)
    if detected is None:
        raise LayoutError(f"{release_dir} has no index.php, neither at its top nor in web, docroot or public")
    detected_app, subdirectory = detected
    return detected_app, release_dir / subdirectory


def get_release_dir(root: Path, release: str) -> Path:
    """Return the directory of a release; raise LayoutError if the release name is invalid."""
    if "/" in release or release.startswith("."):
        raise LayoutError(f"{release!r} is not a valid name of a release of the site")
    return get_local_dir(root) / release if release.endswith(LOCAL_SUFFIX) else root / RELEASES_DIR / release


def get_code_dir(root: Path, release: str | None) -> Path:
    """Return the directory of a release, or the top of the volume if ``release`` is None."""
    return get_release_dir(root, release) if release else root


def get_metadata_path(root: Path, release: str) -> Path:
    """Return the path of a release's metadata on the volume."""
    return root / RELEASES_DIR / f"{release}.json"


def get_current_release(root: Path) -> str | None:
    """Return the name of the current release, or None if the volume has a flat layout or no code."""
    try:
        link_target = (root / CURRENT_LINK).readlink()
        return (
            link_target.relative_to(get_local_dir(root)).parts[0] if link_target.is_absolute() else link_target.parts[1]
        )
    except FileNotFoundError:
        return None
    except (OSError, IndexError, ValueError) as error:
        raise LayoutError(f"{root / CURRENT_LINK} is not a link from pyinfra-webha ({error}): move it away") from error


def has_flat_layout(root: Path) -> bool:
    """Return True if the code is stored directly at the top of the volume.

    This includes an interrupted :func:`move_flat_code_to_release`, which leaves some of the code there.
    """
    release = get_current_release(root)
    if release is None:
        return (root / "index.php").is_file()
    return not get_metadata_path(root, release).exists()


def read_release_metadata(root: Path, release: str) -> dict[str, Any]:
    """Return a release's metadata from its JSON file on the volume."""
    path = get_metadata_path(root, release)
    metadata = json.loads(path.read_text())
    if not isinstance(metadata, dict):
        raise LayoutError(f"{path} does not describe a release of the site: expected a JSON object")
    return metadata


def write_release_metadata(root: Path, release: str, metadata: dict[str, Any]) -> None:
    """Write a release's metadata to the volume, which is the last step of adding a release."""
    write_atomically(get_metadata_path(root, release), json.dumps(metadata))


def link_shared_paths(root: Path, release: str) -> None:
    """Create the release's symlinks to the shared directory."""
    detected_app, served_dir = detect_app_and_served_dir(get_release_dir(root, release))
    for name, shared_name in detected_app.links.items():
        path, shared_path = served_dir / name, root / detected_app.shared / shared_name
        if not path.is_symlink():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.symlink_to(
                shared_path if release.endswith(LOCAL_SUFFIX) else os.path.relpath(shared_path, path.parent)
            )


def move_flat_code_to_release(root: Path, release: str, next_release_names: Iterable[str]) -> None:
    """Move the code at the top of the volume into a release of its own.

    The entries that the next release has are moved, along with those of Drupal core. Other files, such as a search
    engine's verification file or an icon, stay and are served as before. An interrupted call can be repeated.
    """
    release_dir = get_release_dir(root, release)
    release_dir.mkdir(parents=True, exist_ok=True)
    replace_symlink(root / CURRENT_LINK, f"{RELEASES_DIR}/{release}")
    for name in sorted({*next_release_names, *DRUPAL_CORE_NAMES} - {apps.DRUPAL.shared}):
        new_link = root / f".webha-new-{name.lstrip('.')}"
        if (root / name).exists() and not (root / name).is_symlink():
            # Prepared first, so the entry is missing for only one rename
            replace_symlink(new_link, f"{CURRENT_LINK}/{name}")
            (root / name).rename(release_dir / name)
        if os.path.lexists(release_dir / name) and not os.path.lexists(root / name):
            if not os.path.lexists(new_link):
                replace_symlink(new_link, f"{CURRENT_LINK}/{name}")
            new_link.rename(root / name)
    link_shared_paths(root, release)
    write_release_metadata(root, release, json.loads((root / RELEASE_MARKER_FILE).read_text()))


def list_served_names(root: Path, release: str) -> set[str]:
    """Return the names of a release's entries that are served at the top of the docroot."""
    detected_app, served_dir = detect_app_and_served_dir(get_release_dir(root, release))
    return {entry.name for entry in served_dir.iterdir()} - {detected_app.shared, BUNDLED_SHARED_DIR}


def switch_release(root: Path, release: str) -> None:
    """Make a release the current one on all nodes with a single rename.

    Symlinks for entries that only the new release has are created before the rename. Those for entries that only the
    old release has are removed after it.
    """
    served_names = list_served_names(root, release)
    for name in sorted(served_names):
        if not os.path.lexists(root / name):
            replace_symlink(root / name, f"{CURRENT_LINK}/{name}")
    replace_symlink(root / CURRENT_LINK, get_current_link_target(root, release))
    for path in list(root.iterdir()):
        if path.name not in served_names and is_release_symlink(path):
            path.unlink()
    write_atomically(root / RELEASE_MARKER_FILE, json.dumps(read_release_metadata(root, release)))


def is_release_symlink(path: Path) -> bool:
    """Return True if an entry at the top of the volume leads to the current release's entry of that name."""
    return path.is_symlink() and str(path.readlink()) == f"{CURRENT_LINK}/{path.name}"


def get_current_link_target(root: Path, release: str) -> str:
    """Return the target that ``.webha-current`` needs for this release: its served directory."""
    _, served_dir = detect_app_and_served_dir(get_release_dir(root, release))
    return str(served_dir if release.endswith(LOCAL_SUFFIX) else served_dir.relative_to(root))


def replace_symlink(path: Path, link_target: str) -> None:
    """Create or replace a symlink atomically."""
    # Gluster's client may remember a name for minutes after a rename, and then refuse to create it again.
    new_link = path.with_name(f".webha-link-{uuid4().hex}")
    new_link.symlink_to(link_target)
    new_link.rename(path)
