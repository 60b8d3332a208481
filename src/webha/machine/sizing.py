"""Sizes of the database and the web tier, derived from a node's memory and cores.

See docs/decisions/0029-web-tier.md.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from math import ceil

from webha.ground.conversions import JsonSerializable
from webha.settings.schema import Settings
from webha_node.system.sizes import parse_size_bytes

AUTO = "auto"
THREADS_PER_PROCESS = 256
# Each connection to PHP-FPM holds a thread. Both kinds together leave a quarter of the threads for other requests.
CONNECTIONS_PER_PROCESS = 96
_BASE_MB = 1000  # an idle node with the smallest buffer pool, plus opcache and the page cache
_WORKER_MB = 64
_SITE_MB = 192  # a further site's opcache and page cache
_MIN_SITE_WORKERS, _MAX_WORKERS = 2, 200
_STAGING_WORKERS = 4
_MIN_WORKERS, _WORKERS_PER_CORE = 4, 16
_POOL_STEP_MB = 128  # InnoDB's chunk size, and the smallest pool
_DEFAULT_CONNECTIONS = 151  # MariaDB's default
_RESERVED_CONNECTIONS = 30  # for cron, backups, health checks and administrators


@dataclass(frozen=True)
class Resources(JsonSerializable):
    """A node's memory and cores."""

    ram_mb: int
    cores: int


@dataclass(frozen=True)
class Sizes:
    """The database and web server sizes for one node."""

    buffer_pool: str
    max_connections: int
    php_workers: int
    apache_threads: int
    site_workers: Mapping[str, int] = field(
        default_factory=dict
    )  # each site's part of php_workers, if there are several

    object_cache_mb: Mapping[str, int] = field(default_factory=dict)  # by site
    cores: int = 1
    sites_mb: int = 0  # the memory for all sites' processes and object caches, if there are several sites

    def for_site(self, name: str) -> Sizes:
        return replace(self, php_workers=self.site_workers.get(name, self.php_workers))

    @property
    def apache_processes(self) -> int:
        """The number of Apache processes under the event MPM."""
        return self.apache_threads // THREADS_PER_PROCESS

    @property
    def php_connections(self) -> int:
        """The limit on connections to PHP-FPM, which applies separately to cacheable and other requests."""
        return self.apache_processes * CONNECTIONS_PER_PROCESS

    @property
    def anonymous_workers(self) -> int:
        """The number of workers that anonymous pages may occupy."""
        return max(1, self.php_workers * 3 // 4)

    @property
    def lookup_renders(self) -> int:
        """The number of outdated pages that are rendered at once in the pool that looks pages up."""
        return min(self.cores + 1, self.anonymous_workers)

    @property
    def spare_connections(self) -> int:
        """The number of database connections that neither this node's workers nor its other users need."""
        return self.max_connections - _RESERVED_CONNECTIONS - self.php_workers


def choose_sizes(node: Resources, data: Settings) -> Sizes:
    """Return the configured sizes, deriving those that are unset from the node's resources.

    Raises ValueError if the sites do not fit.
    """
    pool = data.innodb_buffer_pool_size or AUTO
    if pool == AUTO:
        pool = f"{_POOL_STEP_MB * (1 + max(0, node.ram_mb - 1536) // 4 // _POOL_STEP_MB)}M"
    pool_mb = (parse_size_bytes(str(pool)) or 0) >> 20
    free_mb = node.ram_mb - _BASE_MB - max(0, pool_mb - _POOL_STEP_MB)
    cache_share = min(512, max(32, node.ram_mb // 32 // max(1, len(data.cached_sites))))
    caches = {settings.site_name: settings.object_cache_mb or cache_share for settings in data.cached_sites}
    free_mb -= sum(caches.values())
    workers = data.php_workers or max(
        _MIN_WORKERS, min(free_mb // _WORKER_MB, _WORKERS_PER_CORE * node.cores, _MAX_WORKERS)
    )
    if data.has_several_sites:
        capacity = (free_mb - _SITE_MB * (len(data.by_site) - 1)) // _WORKER_MB
        shortage = f"a node with {node.ram_mb} MB of memory"
        workers = sum(_share_workers(data, capacity, _WORKERS_PER_CORE * node.cores, shortage, "add memory").values())

    configured = data.galera_max_connections or AUTO
    connections = max(_DEFAULT_CONNECTIONS, workers + 50) if isinstance(configured, str) else configured
    free_connections, shares = connections - _RESERVED_CONNECTIONS, {}
    if data.has_several_sites:
        shortage, remedy = "MariaDB's limit on connections", "raise galera_max_connections"
        shares = _share_workers(data, min(workers, free_connections), _WORKERS_PER_CORE * node.cores, shortage, remedy)
        for name, settings in data.by_site.items():
            if settings.site.staging_of and not settings.php_workers:
                shares[name] = min(shares[name], _STAGING_WORKERS)
        workers = sum(shares.values())
    elif data.php_workers is None:
        workers = min(workers, max(_MIN_WORKERS, free_connections))

    threads = data.apache_threads or max(THREADS_PER_PROCESS * min(max(2, node.cores), 8), 4 * workers)
    threads = ceil(threads / THREADS_PER_PROCESS) * THREADS_PER_PROCESS
    sites_mb = free_mb + _SITE_MB + sum(caches.values()) if data.has_several_sites else 0
    return Sizes(str(pool), connections, workers, threads, shares, caches, node.cores, sites_mb)


def _share_workers(data: Settings, capacity: int, most: int, shortage: str, remedy: str) -> dict[str, int]:
    """Give each site its php_workers, and the others equal parts of the remaining ``capacity``, up to ``most`` each."""
    configured = {name: settings.php_workers for name, settings in data.by_site.items()}
    needed = sum(workers or _MIN_SITE_WORKERS for workers in configured.values())
    if needed > capacity:
        raise ValueError(
            f"{len(configured)} sites need at least {needed} PHP workers, but {shortage} leaves room for "
            f"{max(capacity, 0)} beside them: {remedy}, remove a site from further_sites, or lower php_workers"
        )
    free = min(capacity, max(_MAX_WORKERS, needed)) - sum(filter(None, configured.values()))
    share = min(most, free // max(1, list(configured.values()).count(None)))
    return {name: workers or share for name, workers in configured.items()}


def describe_sizes(sizes: Sizes) -> str:
    """Return the sizes as a phrase for the operator."""
    shares = ", ".join(f"{name} {workers}" for name, workers in sizes.site_workers.items())
    return (
        f"{sizes.php_workers} PHP workers{shares and f' ({shares})'}, {sizes.apache_threads} Apache threads, "
        f"{sizes.max_connections} database connections, buffer pool {sizes.buffer_pool}"
    ) + (f", object cache {sum(sizes.object_cache_mb.values())}M" if sizes.object_cache_mb else "")
