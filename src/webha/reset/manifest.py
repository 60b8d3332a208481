"""The managed files and units of all layers, collected from each layer's manifest."""

from collections.abc import Iterable

from webha.alerts import manifest as alerts
from webha.apache import manifest as apache
from webha.backup import manifest as backup
from webha.cluster import manifest as cluster
from webha.fencing.manifest import FENCING_PART
from webha.firewall import manifest as firewall
from webha.galera import manifest as galera
from webha.gluster import manifest as gluster
from webha.ground.manifest import Component
from webha.metrics import manifest as metrics
from webha.site import manifest as site
from webha.vip import manifest as vip


def get_parts_by_layer(debian: int) -> dict[str, tuple[Component, ...]]:
    """Return each layer's parts on the given Debian release, top layer first."""
    return {
        "vip": (*vip.PARTS, *alerts.PARTS),
        "metrics": metrics.PARTS,
        "backup": backup.PARTS,
        "drupal": site.PARTS,
        "gluster": (site.MOUNT_WITH_LOCAL_RELEASES, gluster.GLUSTERD),
        "cluster": (FENCING_PART, *cluster.PARTS),
        "apache": (apache.ACME_PART, apache.build_apache_manifest(debian)),
        "galera": galera.PARTS,
        "firewall": firewall.PARTS,
    }


def list_all_parts(debian: int) -> tuple[Component, ...]:
    """Return the parts of all layers."""
    return tuple(part for layer in get_parts_by_layer(debian).values() for part in layer)


def build_package_cleanup_part(debian: int, layers: Iterable[str]) -> Component:
    """Return a part with the directories to remove, if empty, after purging these layers' packages."""
    parts_by_layer = get_parts_by_layer(debian)
    folders = (folder for layer in layers for part in parts_by_layer[layer] for folder in part.folders)
    return Component("packages", stop=galera.RECORD_PURGE_SCRIPT, folders=tuple(folders))


def list_managed_paths(debian: int) -> tuple[str, ...]:
    """Return the managed paths of all layers.

    The archive of the node programs and its values file are not included, because all layers share them.
    """
    return tuple(path for part in list_all_parts(debian) for path in part.paths)
