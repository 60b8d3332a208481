"""Render the PHP proxy's configuration, its unit and its check page."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from webha.firewall.state import parse_networks
from webha.galera.facts import TLS_CA_PATH, TLS_KEY_PAIR_PATH
from webha.ground import render
from webha.ground.inventory import Node
from webha.ground.manifest import UNIT_DIR
from webha.machine import site_limits
from webha.machine.logs import build_tmpfiles_command
from webha.machine.operations import File
from webha.machine.sizing import Sizes
from webha.proxy import manifest
from webha.settings.schema import Settings
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.site.application import RESTORE_PID_FILE
from webha_node.site.web_server import SERVED_RELEASE_FILE
from webha_node.system import attributes, readiness, sql
from webha_node.system.sites import add_label, get_site_path
from webha_node.web import fpm, object_cache, proxy

_CHECK_SECONDS = 3


@dataclass(frozen=True)
class ClientLimits:
    """The limits on one address's requests to one site. Logins are counted per minute."""

    open_requests: int = 64
    prompt_logins: int = 10
    most_logins: int = 60
    delay_seconds: int = 3


@dataclass(frozen=True)
class ProxiedSite:
    """A site's sockets, and how many of its requests may run at once in each of HAProxy's backends."""

    name: str
    user: str
    socket: str
    fpm_socket: str
    low_priority_socket: str
    is_shared: bool
    services: Mapping[str, str]
    check_page: str
    client_workers: int
    local_workers: int
    alone_workers: int
    peer_workers: int
    connections: int  # the open requests of each kind


def list_services(data: Settings) -> dict[str, str]:
    """Return the active node's sockets that a site's PHP needs on the other nodes, by the name of the service."""
    # The cache is listed even if it is off, because the site's settings stop using it only in a later step.
    services = {"database": sql.SOCKET_PATH, "cache": object_cache.get_socket_path(data.site_name)}
    return services if data.render_on_all_nodes else {}


def list_unnamed_balancers(data: Settings) -> Sequence[str]:
    """Return the addresses of a load balancer that does not say who its visitors are."""
    return data.web_sources if data.vip is None and not data.trusted_proxies else ()


def describe_site(data: Settings, sizes: Sizes, peer_count: int) -> ProxiedSite:
    """Return how the proxy treats the site that ``data`` describes. The other nodes count as being of the same size."""
    workers, cores = sizes.for_site(data.site_name).php_workers, sizes.cores
    alone_workers = sizes.for_site(data.site_name).anonymous_workers
    # Each page on another node takes one of this node's database connections.
    connections = max(cores, sizes.spare_connections // max(1, peer_count * len(data.shared_sites)))
    if limit := site_limits.choose_site_limits(data, sizes).database_connections:
        connections = (limit - workers - site_limits.COMMAND_CONNECTIONS) // max(1, peer_count)
    return ProxiedSite(
        name=data.site_name,
        user=data.site.account.user,
        socket=proxy.get_socket_path(data.site_name),
        fpm_socket=fpm.get_socket_path(data.site_name),
        low_priority_socket=add_label(fpm.LOW_PRIORITY_SOCKET, data.site_name),
        is_shared=data.render_on_all_nodes,
        services=list_services(data),
        check_page=PurePosixPath(manifest.get_check_page(data.site_name)).name,
        # A client can have that many in each of two backends, which must leave a worker for the others.
        client_workers=max(1, min(max(2, cores), (workers - 1) // 2)),
        local_workers=min(cores, alone_workers),
        alone_workers=alone_workers,
        peer_workers=max(1, min(workers // 2, connections)),
        connections=sizes.apache_processes * site_limits.count_requests_per_process(data),
    )


def render_proxy_files(
    data: Settings, node: Node, nodes: Sequence[Node], sizes: Sizes, *, wait_seconds: int, request_seconds: int
) -> tuple[File, File, File]:
    """Return HAProxy's configuration on ``node``, its directories and its unit.

    A page waits for a worker for ``wait_seconds``, and PHP-FPM ends any request after ``request_seconds``.
    """
    sites = [describe_site(settings, sizes, len(nodes) - 1) for settings in data.by_site.values()]
    services = [f"{service}:{site.name}" for site in sites if site.is_shared for service in ("php", *site.services)]
    config = render.render(
        "proxy/haproxy.cfg.j2",
        sites=sites,
        peers=[peer for peer in nodes if peer != node and data.shared_sites],
        peer_services=["check", *services],
        port=data.render_port,
        tls=f"ssl crt {TLS_KEY_PAIR_PATH} ca-file {TLS_CA_PATH} verify required",
        own_addresses=[
            *(member.address for member in nodes),
            data.active_address,
            *filter(None, [data.vip6]),
            "127.0.0.1",
            "::1",
        ],
        has_client_limits=data.client_limits,
        exempt_networks=parse_networks(
            [*data.client_limits_exempt, *data.trusted_proxies, *list_unnamed_balancers(data)]
        ),
        limits=ClientLimits(),
        admin_socket=proxy.ADMIN_SOCKET,
        health_socket=proxy.HEALTH_SOCKET,
        fpm_health_socket=fpm.HEALTH_SOCKET,
        health_port=data.health_port,
        timeout=request_seconds + 10,
        wait_seconds=wait_seconds,
        check_seconds=_CHECK_SECONDS,
        hold_seconds=proxy.HOLD_SECONDS,
        get_tunnel_path=proxy.get_tunnel_path,
    )
    directories = render.render(
        "proxy/tmpfiles.conf.j2",
        runtime=proxy.RUNTIME_DIR,
        sites=sites,
        address=node.address,
        get_tunnel_path=proxy.get_tunnel_path,
    )
    unit = render.render(
        "proxy/webha-proxy.service.j2",
        config=manifest.CONFIG_PATH,
        create_folders=build_tmpfiles_command(manifest.TMPFILES),
        loaded_marker=manifest.LOADED_MARKER,
    )
    return (
        File(manifest.CONFIG_PATH, config),
        File(manifest.TMPFILES, directories),
        File(f"{UNIT_DIR}/{manifest.UNIT}", unit),
    )


def render_check_page(data: Settings) -> File:
    """Return the page through which HAProxy learns whether a node can render the site's pages."""
    text = render.render(
        "proxy/render.php.j2",
        site=data.site_name,
        served_release=str(get_site_path(SERVED_RELEASE_FILE, data.site.root)),
        restoring=str(get_site_path(RESTORE_PID_FILE, data.site.root)),
        readiness_report=str(readiness.REPORT_PATH),
        report_seconds=readiness.MAX_REPORT_AGE_SECONDS,
        ready_score=attributes.MAX_READY_SCORE,
        complete_marker=str(COMPLETE_MARKER_PATH),
        fpm_socket=fpm.get_socket_path(data.site_name),
        active_address=data.active_address,
    )
    return File(manifest.get_check_page(data.site_name), text)
