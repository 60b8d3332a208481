"""Rules for what a reset erases, and which foreign data it must leave alone."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from webha.cluster import decisions as cluster
from webha.cluster.state import ClusterNodeState
from webha.galera import decisions as galera
from webha.galera.state import GaleraNodeState
from webha.gluster import decisions as gluster
from webha.gluster.state import GlusterNodeState
from webha.ground.conversions import JsonSerializable
from webha.ground.manifest import MANAGED_HEADER
from webha.layers import table
from webha.site.decisions import describe_unmanaged_site
from webha.site.state import SiteState
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.sites import FIRST_SITE

# The layers in teardown order: each comes before the layers that it depends on.
LAYERS = tuple(reversed(table.LAYERS))
# Matches the command lines that this project's package installations leave in apt's history log.
_MANAGED_INSTALL_PATTERN = re.compile(
    re.escape("-o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold ")
    + r"(--no-remove )?install --no-install-recommends "
)
# Defines the shell function `ours`, which succeeds if a path is managed: it is in a known location, or the file starts
# with this project's header.
IS_MANAGED_PATH_SCRIPT = (
    "ours() { case $1 in "
    "/usr/local/lib/webha/*|/run/webha/*|/run/webha-*.lock|/run/webha-watch|/run/webha-watch/*|/run/webha-php|/run/webha-php@*|/etc/webha/sites/*|/var/lib/webha/site@*|/var/lib/webha/backup/*@*|/run/webha-acme|/run/webha-proxy|/var/lib/webha/acme|/var/lib/webha/gluster-*|/etc/webha/fencing|/etc/apt/keyrings/webha-*|/var/lib/webha/php-switch|/var/lib/webha/site|/var/lib/webha/backup|/var/lib/webha/cleaned|/var/lib/webha/modes|/var/lib/webha/modes/*|/var/lib/webha/alerts|/var/lib/webha/failovers|/var/lib/webha/upgrades-wait|/usr/lib/ocf/resource.d/webha/*|/var/cache/webha-*) "  # noqa: E501 (one shell pattern)
    '[ -e "$1" ];; '
    '*) [ -f "$1" ] && head -n 5 "$1" | grep -qaF \'{header}\';; esac; }'
).replace("{header}", MANAGED_HEADER)
# Lists the packages that apt would autoremove. A package that is only suggested by another counts as unneeded.
LIST_AUTOREMOVABLE_SCRIPT = (
    "said=$(apt-get -s -o APT::AutoRemove::SuggestsImportant=false autoremove) && printf '%s\\n' \"$said\" | "
    "sed -n 's/^\\(Remv\\|Purg\\) \\([^ ]*\\).*/\\2/p' | sort"
)


@dataclass(frozen=True)
class ResetPlan:
    """The layers to erase, in order. If the reset is refused, ``refusal`` holds the reason."""

    layers: tuple[str, ...]
    refusal: str | None = None

    @property
    def is_full_reset(self) -> bool:
        """True if all layers are erased, in which case the run journal and this run's lock are removed too."""
        return self.layers == LAYERS


@dataclass(frozen=True)
class Leftovers(JsonSerializable):
    """The managed packages and paths of a layer that are still on a node."""

    packages: tuple[str, ...]
    paths: tuple[str, ...]


@dataclass(frozen=True)
class NodeLayers(JsonSerializable):
    """The state of each layer that holds data on one node. A layer that could not be read is None."""

    galera: GaleraNodeState | None
    cluster: ClusterNodeState | None
    gluster: GlusterNodeState | None
    drupal: SiteState | None


def plan_reset(layer: str | None, confirm: str | None, cluster_name: str) -> ResetPlan:
    """Return the layers to erase: those in the comma-separated ``layer``, or all if it is None.

    A reset erases a database and a file system, which must not happen by accident. The plan is therefore a refusal
    unless ``confirm`` equals the cluster's name. An unknown layer is refused too.
    """
    if confirm != cluster_name:
        return ResetPlan(
            (),
            "this erases databases and files: to go on, repeat with "
            f"{OptionHint('confirm', cluster_name)} (and {OptionHint('layer', 'NAME')} for one of {', '.join(LAYERS)})",
        )
    if layer is None:
        return ResetPlan(LAYERS)
    requested = {name.strip() for name in str(layer).split(",")}
    unknown = sorted(requested - set(LAYERS))
    if unknown:
        return ResetPlan((), f"no layer {', '.join(unknown)}: choose from {', '.join(LAYERS)}")
    return ResetPlan(tuple(name for name in LAYERS if name in requested))


def erases_site_data(nodes: Mapping[str, NodeLayers | None], layers: Collection[str], database: str) -> bool:
    """Return True if erasing ``layers`` would take a site's files or its database from a node."""
    states = [state for state in nodes.values() if state]
    has_files = any(state.gluster and state.gluster.brick_site for state in states)
    has_database = any(state.galera and database in state.galera.databases for state in states)
    return (has_files and bool({"drupal", "gluster"} & set(layers))) or (
        has_database and bool({"drupal", "galera"} & set(layers))
    )


def find_several_sites_problem(layers: Collection[str], sites: Collection[str]) -> str | None:
    """Return a refusal if a reset that seems to erase one site would erase several."""
    further_sites = sorted(set(sites) - {FIRST_SITE})
    if "drupal" not in layers or {"galera", "gluster"} & set(layers) or not further_sites:
        return None
    return (
        f"the layer drupal holds all sites, so this would also erase {', '.join(further_sites)}. Erase each further "
        f"site by itself first: remove it from further_sites, run {TaskHint('deploy')}, then "
        f"{TaskHint('erase_site', site=further_sites[0])}"
    )


def find_managed_packages(record: Collection[str], history: str) -> frozenset[str]:
    """Return the packages that this project installed, based on its own record and apt's history.

    ``history`` is apt's history log, oldest entry first. For every package that it mentions, it overrides ``record``,
    because it shows who installed the package last and whether it was removed since. Dependencies that apt installed
    automatically are not included: they are removed once nothing needs them.
    """
    managed_by_package: dict[str, bool] = {}
    is_managed_install = False
    for line in history.splitlines():
        kind, _, rest = line.partition(": ")
        if kind == "Start-Date":
            is_managed_install = False
        elif kind == "Commandline":
            is_managed_install = bool(_MANAGED_INSTALL_PATTERN.search(rest))
        elif kind in ("Install", "Remove", "Purge"):
            for name, details in re.findall(r"([^\s,:()]+):\w+ \(([^)]*)\)", rest):
                managed_by_package[name] = (
                    kind == "Install" and is_managed_install and not details.endswith("automatic")
                )
    only_in_record = {name for name in record if name not in managed_by_package}
    managed_in_history = {name for name, is_managed in managed_by_package.items() if is_managed}
    return frozenset(only_in_record | managed_in_history)


def find_removable_packages(
    packages_by_layer: Mapping[str, Collection[str]], layer: str, erased_layers: Collection[str]
) -> tuple[str, ...]:
    """Return the packages of ``layer`` that none of the remaining layers needs."""
    still_needed: set[str] = set()
    for other_layer, packages in packages_by_layer.items():
        if other_layer not in erased_layers:
            still_needed.update(packages)
    return tuple(name for name in packages_by_layer[layer] if name not in still_needed)


def find_foreign_data_problems(
    nodes: Mapping[str, NodeLayers | None],
    layers: Collection[str],
    *,
    database: str,
    volume: str,
    brick: str,
    root: str,
    cluster_name: str,
) -> list[str]:
    """Return a message for everything in ``layers`` that cannot be proven to be managed by this project.

    Each message names the node, the location and a remedy. ``database`` is the site's database. It counts as managed if
    it carries the project's marker, or if the volume or a brick holds a managed release with managed settings.
    """
    problems = []
    readable = {}
    for name, state in nodes.items():
        if state is None:
            problems.append(f"{name}: cannot read what there is to erase: run {TaskHint('status')}")
        else:
            readable[name] = state
    sites = [state.drupal for state in readable.values() if state.drupal is not None]
    bricks = [state.gluster.brick_site for state in readable.values() if state.gluster is not None]
    has_managed_brick = any({"release", "settings"} <= markers for markers in bricks)
    is_managed_site = has_managed_brick or any(site.is_managed for site in sites)
    has_release_on_brick = any("release" in markers for markers in bricks)
    has_release_marker = has_release_on_brick or any(site.release is not None for site in sites)
    volumes = gluster.collect_volume_ids((state.gluster for state in readable.values()), volume)
    for name, state in readable.items():
        if "drupal" in layers:
            problems += describe_unmanaged_site(name, state.drupal, database, root, is_managed_site)
        if "gluster" in layers:
            problems += gluster.describe_unmanaged_storage(
                name, state.gluster, volumes, volume=volume, brick=brick, has_release_marker=has_release_marker
            )
        if "cluster" in layers:
            problems += cluster.find_foreign_cluster_problems({name: state.cluster}, cluster_name)
        if "galera" in layers:
            managed_databases = {database} if is_managed_site else set()
            problems += galera.describe_unmanaged_data(name, state.galera, managed_databases)
    return problems
