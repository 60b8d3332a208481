"""The lists that span all layers, derived from :mod:`webha.layers.table`."""

from collections.abc import Iterable

from webha.apache.editor import Editor
from webha.apache.php_packages import list_removable_packages
from webha.apache.quiet import OutboundBlock
from webha.apache.site_files import build_site_part
from webha.apache.staging import build_staging_part
from webha.backup import manifest as backup
from webha.galera.manifest import RECORD_PURGE_SCRIPT
from webha.ground.manifest import Component
from webha.ground.ports import Port
from webha.layers.table import LAYERS, TABLE
from webha.object_cache.manifest import SERVER_PACKAGES, build_cache_part
from webha.settings.schema import Settings
from webha.site import manifest as site
from webha_node.system.sites import FIRST_SITE
from webha_node.web.account import Account


def list_steps(*, needs_site: bool) -> list[str]:
    """Return the tasks that a restore runs after (``needs_site``) or before it restores the site's data."""
    return [step.task for step in TABLE if step.task and step.needs_site == needs_site]


def get_packages_by_layer(data: Settings) -> dict[str, tuple[str, ...]]:
    """Return the packages that each layer installs with these settings, including disabled layers."""
    return {name: layer.list_packages(data) for name, layer in LAYERS.items() if layer.packages}


def get_removable_packages(data: Settings) -> dict[str, tuple[str, ...]]:
    """Return the packages that a reset removes with each layer. Apache's include those that depend on the node."""
    packages = get_packages_by_layer(data)
    packages["apache"] += tuple(SERVER_PACKAGES.values()) * bool(data.cached_sites) + list_removable_packages(data)
    return packages


def list_deploy_packages(data: Settings) -> tuple[str, ...]:
    """Return the packages of all enabled layers, without duplicates."""
    enabled = [names for name, names in get_packages_by_layer(data).items() if LAYERS[name].is_enabled(data)]
    return tuple(dict.fromkeys(package for names in enabled for package in names))


def list_ports(data: Settings) -> tuple[Port, ...]:
    """Return the ports that the enabled layers listen on, with the visitors' ports first."""
    ports = (port for layer in LAYERS.values() for port in layer.list_ports(data))
    return tuple(sorted(ports, key=lambda port: port.source not in ("anywhere", "web_sources")))


def list_managed_paths(debian: int) -> tuple[str, ...]:
    """Return the managed paths of all layers.

    The archive of the node programs and its values file are not included, because all layers share them.
    """
    return tuple(path for layer in LAYERS.values() for part in layer.list_parts(debian) for path in part.paths)


def build_package_cleanup_part(debian: int, layers: Iterable[str]) -> Component:
    """Return a part with the directories to remove, if empty, after purging these layers' packages."""
    folders = (folder for name in layers for part in LAYERS[name].list_parts(debian) for folder in part.folders)
    return Component("packages", stop=RECORD_PURGE_SCRIPT, folders=tuple(folders))


def list_site_parts(name: str) -> list[tuple[str, Component]]:
    """Return what each layer installs for a site with its own account, in the order of removal."""
    further_parts = [
        ("backup", backup.build_site_part(name)),
        ("drupal", site.build_cron_part(name)),
        ("drupal", site.build_scripts_part(name)),
        ("apache", Editor(name).part),
    ]
    own_parts = [
        ("apache", build_cache_part(name)),
        ("apache", build_staging_part(name)),
        ("apache", OutboundBlock(Account(name)).part),
        ("apache", build_site_part(name)),
    ]
    return own_parts if name == FIRST_SITE else [*further_parts, *own_parts]
