"""The names of a cluster's sites, and the paths that follow from them (docs/decisions/0039-several-sites.md).

The first site's folder is the top of the volume. Each further site has a folder in it, and its own version of each of
the first site's paths on a node, labelled with ``@NAME``. A site's folder therefore identifies the site.
"""

from pathlib import Path, PurePosixPath
from typing import TypeVar

AnyPath = TypeVar("AnyPath", str, Path)

MOUNT_CACHE_SECONDS = 1.5  # a node's mount may show a file this long after another node has replaced it
FIRST_SITE = "main"
FURTHER_SITES_DIR = ".webha-further"  # at the top of the volume
CRON_SERVICE = "webha-cron.service"  # labelled for a further site
CONFIG_DIR = Path("/etc/webha/sites")  # one directory per site


def get_further_name(root: str | Path) -> str:
    """Return the name of the site in the folder ``root``, or an empty string for the first site."""
    path = PurePosixPath(root)
    return path.name if path.parent.name == FURTHER_SITES_DIR else ""


def get_site_name(root: str | Path) -> str:
    return get_further_name(root) or FIRST_SITE


def get_site_root(volume: AnyPath, name: str) -> AnyPath:
    """Return the folder of a site below the volume's mount point, or below a brick."""
    return volume if name in ("", FIRST_SITE) else type(volume)(f"{volume}/{FURTHER_SITES_DIR}/{name}")


def get_volume_mount(root: AnyPath) -> AnyPath:
    """Return the mount point of the volume that holds the site's folder ``root``."""
    return type(root)(PurePosixPath(root).parent.parent) if get_further_name(root) else root


def add_label(path: AnyPath, label: str) -> AnyPath:
    """Return a path or a unit's name with ``@label`` before its extension. An empty label changes nothing."""
    folder, slash, name = str(path).rpartition("/")
    stem, dot, extension = name.partition(".")
    return type(path)(f"{folder}{slash}{stem}@{label}{dot}{extension}") if label else path


def get_site_path(path: AnyPath, root: str | Path) -> AnyPath:
    """Return what corresponds to the first site's ``path`` for the site in the folder ``root``."""
    return add_label(path, get_further_name(root))


def list_sites_if_several() -> list[str]:
    """Return the names of this node's sites, or none if it has only one: that has no limits, and needs no name."""
    names = sorted(folder.name for folder in CONFIG_DIR.glob("*"))
    return names if len(names) > 1 else []
