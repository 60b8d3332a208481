"""Each site's share of a node, on a cluster with several sites (docs/decisions/0050-untrusted-sites.md)."""

from dataclasses import dataclass

from webha.machine.sizing import CONNECTIONS_PER_PROCESS, THREADS_PER_PROCESS, Sizes
from webha.settings.schema import Settings

COMMAND_CONNECTIONS = 3  # for a site's cron, wp and drush
_CONNECTIONS_FOR_COMMANDS = 18  # the part of the reserved connections that goes to the sites
_COMMAND_MB = 640  # a command's memory_limit is 512 MB
_SPARE_TASKS, _TASKS_PER_WORKER = 256, 4
_STAGING_REQUESTS = 16
_SHARED_FACTOR = 8  # pages on the other nodes need the active node's spare connections


@dataclass(frozen=True)
class SiteLimits:
    """The limits of one site on one node. 0 means none."""

    database_connections: int = 0
    memory_mb: int = 0
    tasks: int = 0  # processes and threads


def choose_site_limits(data: Settings, sizes: Sizes) -> SiteLimits:
    """Return the limits of the site that ``data`` describes. ``sizes`` are those of the whole node."""
    if not data.has_several_sites:
        return SiteLimits()
    # ImageMagick starts a thread for each core.
    tasks = _SPARE_TASKS + sizes.site_workers[data.site_name] * (_TASKS_PER_WORKER + sizes.cores)
    return SiteLimits(_share_connections(data, sizes), _share_memory(data, sizes), tasks)


def count_requests_per_process(data: Settings) -> int:
    """Return how many threads of an Apache process may wait for the site's PHP, for each of two kinds of request."""
    if data.site.staging_of:
        return min(max(_STAGING_REQUESTS, data.php_workers or 0), THREADS_PER_PROCESS // 4)
    return THREADS_PER_PROCESS // 4 if len(_list_live_sites(data)) > 1 else CONNECTIONS_PER_PROCESS


def _list_live_sites(data: Settings) -> list[str]:
    return [site.name for site in data.sites if not site.staging_of]


def _share_connections(data: Settings, sizes: Sizes) -> int:
    """Give each site a connection per worker, and some for commands. The live sites divide the rest."""
    workers, live = sizes.site_workers[data.site_name], _list_live_sites(data)
    for_commands = max(COMMAND_CONNECTIONS, _CONNECTIONS_FOR_COMMANDS // len(data.sites))
    spare = max(0, sizes.spare_connections + _CONNECTIONS_FOR_COMMANDS - for_commands * len(data.sites))
    weights = {name: sizes.site_workers[name] for name in live}
    weights |= {name: _SHARED_FACTOR * weights[name] for name in live if data.by_site[name].render_on_all_nodes}
    return workers + for_commands + spare * weights.get(data.site_name, 0) // sum(weights.values())


def _share_memory(data: Settings, sizes: Sizes) -> int:
    """Give a staging site its workers' share. A live site may also borrow half of the other live sites' shares."""
    total = sizes.sites_mb - sum(sizes.object_cache_mb.values())
    shares = {name: total * workers // sizes.php_workers for name, workers in sizes.site_workers.items()}
    if data.site.staging_of:
        own = min(total // 2, max(_COMMAND_MB, shares[data.site_name]))
    else:
        own = total - sum(shares[name] // 2 for name in _list_live_sites(data) if name != data.site_name)
    return own + sizes.object_cache_mb.get(data.site_name, 0)
