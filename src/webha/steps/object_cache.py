"""Run a Redis or Valkey server for each site that has an object cache, and connect the site to it."""

from collections.abc import Sequence

from webha.machine import operations as machine
from webha.machine.sizing import Sizes
from webha.object_cache.manifest import SERVER_PACKAGES, build_cache_part
from webha.object_cache.operations import cache_connection, cache_servers, render_cache_unit
from webha.reset.operations import remove_part
from webha.run import context
from webha.settings.schema import Settings
from webha.upkeep.site_restarts import restart_running_caches


def run_servers(data: Settings, sizes: Sizes, debian: int) -> None:
    """Add the operations that run the cache servers, if any site has an object cache."""
    if not data.cached_sites:
        return

    machine.packages(name="Apache: object cache's server", names=SERVER_PACKAGES[debian])

    units = [render_cache_unit(settings, sizes) for settings in data.cached_sites]
    machine.managed_files(name="Apache: object cache's units", files=units)

    restart_running_caches(
        name="Apache: object caches restart one node at a time",
        sites=list(sizes.object_cache_mb),
        nodes=context.list_run_names(),
        _if=context.is_first_node,
    )

    cache_servers(name="Apache: object caches run", sites=list(sizes.object_cache_mb), package=SERVER_PACKAGES[debian])


def connect_site(step: str, data: Settings, names: Sequence[str], *, is_deployed: bool) -> None:
    """Add the operations that move a site's caches into its object cache, or back into the database.

    ``is_deployed`` is true if any of the nodes ``names`` already has an object cache for the site.
    """
    site, app = data.site, data.site.app

    if app.program and (data.object_cache or is_deployed):
        cache_connection(
            name=f"{step}: caches in {'the object cache' if data.object_cache else 'the database'}",
            where=site,
            app=app.name,
            nodes=names,
            present=data.object_cache,
            _if=context.is_first_node,
        )

    if is_deployed and not data.object_cache:
        remove_part(name=f"{step}: object cache removed", part=build_cache_part(site.name))
