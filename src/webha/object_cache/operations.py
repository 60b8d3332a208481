"""The operations that run the sites' object caches, and connect the sites to them."""

from collections.abc import Iterable

from pyinfra.context import host

from webha.ground import render, shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import UNIT_DIR
from webha.machine.facts import Files
from webha.machine.operations import Commands, File, disable_package_service
from webha.machine.sizing import Sizes
from webha.object_cache.facts import OutdatedCaches
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha.settings.schema import Settings
from webha.site.facts import SiteInstallation, read_releases
from webha.site.state import choose_active_node
from webha_node import protocol
from webha_node.site.apps import APPS, DRUPAL
from webha_node.site.model import Site
from webha_node.site.state_folders import STATE_DIR
from webha_node.site.webroot import get_document_root
from webha_node.system.hints import TaskHint
from webha_node.system.sites import add_label
from webha_node.web import object_cache

_CONNECTED_MARKER = f"{STATE_DIR}/object-cache"  # on the volume, once the site's former caches are discarded
_OPCACHE_SECONDS = 3  # until every PHP worker has read the changed settings
# For each application: where its code has the client, as the settings templates expect it, and how to get that.
_CLIENTS = {
    "drupal": (
        ("modules/contrib/redis/redis.services.yml", "modules/redis/redis.services.yml"),
        "Drupal's redis module (composer require drupal/redis)",
    ),
    "wordpress": (
        tuple(f"{folder}/plugins/redis-cache/includes/object-cache.php" for folder in ("wp-content", "app")),
        "the plugin Redis Object Cache (redis-cache)",
    ),
}


def render_cache_unit(data: Settings, sizes: Sizes) -> File:
    """Return the unit of a site's cache. With render_on_all_nodes, it admits the PHP proxy."""
    site = data.site
    text = render.render(
        "object_cache/webha-cache.service.j2",
        site=site.name,
        user=site.account.user,
        is_shared=data.render_on_all_nodes,
        slice=site.account.slice,
        runtime=add_label(object_cache.RUNTIME_DIR_NAME, site.name),
        socket=object_cache.get_socket_path(site.name),
        megabytes=sizes.object_cache_mb[data.site_name],
        # Drupal's module clears a bin by writing a marker without expiry, which must outlive the bin's entries
        # (CacheBase::deleteAll). Most of WordPress's keys have no expiry.
        eviction_policy="volatile-lru" if site.app is DRUPAL else "allkeys-lru",
    )
    return File(f"{UNIT_DIR}/{add_label(object_cache.UNIT, site.name)}", text)


@operation()
def cache_servers(sites: Iterable[str], package: str) -> Commands:
    """Ensure that each site's object cache runs as its unit file says.

    The package's own server, which any site could reach, is disabled if this project installed the package.

    + sites: names of the sites
    + package: the server's Debian package
    """
    unreadable = "cannot read the state of the object caches: check systemctl status 'webha-cache@*'"
    outdated = read_or_refuse(OutdatedCaches, unreadable, sites=to_tuple(sites))
    if not outdated:
        host.noop("the object caches run")
        return
    yield from disable_package_service(package)
    for unit in (add_label(object_cache.UNIT, site) for site in outdated):
        yield shell.build_script(
            'systemctl -q enable "$1"; systemctl restart "$1" || '
            '{ journalctl -q -n 15 --no-pager -o cat -u "$1" >&2; exit 1; }',
            unit,
        )


@operation()
def cache_connection(where: Site, app: str, nodes: Iterable[str], *, present: bool) -> Commands:
    """Discard the site's caches once after its settings have turned the object cache on or off.

    What the other place holds is out of date by then. Says so if the site's code lacks the cache's client. Run this on
    one node only.

    + where: location of the site
    + app: name of the application
    + nodes: names of all nodes in the cluster
    + present: whether the settings name the object cache
    """
    (clients, missing_client), marker = _CLIENTS[APPS[app].family], f"{where.root}/{_CONNECTED_MARKER}"
    paths = (marker, *(f"{get_document_root(where.root)}/{client}" for client in clients))
    files = read_or_refuse(Files, paths=paths)
    if present and not any(files[path].exists for path in paths[1:]):
        add_final_note(
            f"The site {where.name} does not use its object cache: add {missing_client} to its code, and run "
            f"{TaskHint('site')}"
        )
    if files[marker].exists == present:
        host.noop("the site's caches are where its settings say")
        return
    site = host.get_fact(SiteInstallation, **where.storage)
    node = choose_active_node(read_releases(where, nodes), host.name)
    all_nodes = NodeRunner(root=where.root)
    if site is None or (site.tables and not site.interruption):
        yield shell.build_command("sleep", str(_OPCACHE_SECONDS))
        if not (yield from run_or_refuse(lambda: all_nodes.call_program(node, protocol.RebuildCaches()))):
            return
    yield shell.build_command(*(("touch",) if present else ("rm", "-f")), marker)
