"""The values of the nodes' programs. Each is an instance of the class into which its program loads it."""

from collections.abc import Iterator

from webha.firewall.state import RULES_FILE
from webha.gluster.state import get_mount_unit_name
from webha.settings.failover import Timers
from webha.settings.schema import Settings
from webha_node.acme import program as acme
from webha_node.backup import coordinator
from webha_node.bricks import model as bricks
from webha_node.failover import departure, guard, public_link, ready, self_isolation
from webha_node.gluster import docroot, healing
from webha_node.monitor import capacity, node_checks
from webha_node.site import compression, fetch
from webha_node.site.model import Site
from webha_node.system import ssh_ports
from webha_node.upkeep import values as upkeep
from webha_node.values import Members, NodeName


def build_node_values(name: str, nodes: dict[str, str], settings: Settings, timers: Timers) -> Iterator[object]:
    """Yield an instance of each ``Values`` class for the node ``name``. ``nodes`` has each node's address."""
    volume, brick, root = settings.gluster_volume, settings.gluster_brick, settings.volume_mount
    site, unit = settings.site, get_mount_unit_name(root)
    vip, vip6, active_port = settings.active_address, settings.vip6, settings.active_url_port or 0
    grace = 0 if settings.vip else settings.balancer_grace_seconds
    confirm = _compute_confirm_seconds(len(nodes), timers.corosync_token)
    addresses = " ".join(filter(None, (vip, vip6, settings.floating_ip)))

    yield acme.Values(vip, root, " ".join(settings.all_dns_names), addresses, settings.acme_directory)
    yield bricks.Values(name, volume, brick, root)
    yield capacity.Values(brick)
    yield departure.Values(name, vip, grace)
    yield docroot.Values(volume, brick, root, unit, vip, nodes, name, grace)
    yield fetch.Values(site.root)
    yield compression.Values(site.root)
    yield guard.Values(
        *(name, nodes, vip, timers.guard_patience, timers.detection, confirm, vip6, active_port),
        evicts=int(settings.evict_slow_node),
        volume=volume,
        brick=brick,
    )
    yield healing.LocalBrick(name, brick, volume)
    yield Members(name, nodes)
    yield NodeName(name)
    yield public_link.Values(settings.vip_interface, settings.vip_gateway)
    yield self_isolation.Values(name, nodes, window=max(10.0, 3 * timers.detection))
    yield Site(site.root, vip, site.database, site.user, site.hosts)
    yield ssh_ports.Values(RULES_FILE)
    yield upkeep.Values(
        name, nodes, vip, volume, brick, root, unit, settings.health_port, site.hosts, vip6, active_port, grace
    )
    yield coordinator.Values(
        name=name,
        cluster=settings.cluster_name,
        root=root,
        vip=vip,
        brick=brick,
        volume=volume,
        database=site.database,
        user=site.user,
        limit=settings.backup_limit,
        log_days=settings.galera_binlog_days if settings.galera_binlog else 0,
        keep={period: str(number) for period, number in settings.backup_keep.items()},
    )
    yield ready.Values(
        name=name,
        nodes=len(nodes),
        root=root,
        health_port=settings.health_port,
        interval=timers.ready_interval,
        patience=timers.ready_patience,
        interface=settings.vip_interface,
        gateway=settings.vip_gateway,
        hang_timeout=timers.ready_hang_timeout,
        vip=vip,
        peers=nodes,
        volume=volume,
        brick=brick,
    )
    yield node_checks.Values(
        name=name,
        nodes=nodes,
        vip=vip,
        root=root,
        brick=brick,
        volume=volume,
        site=settings.server_name,
        https=int(settings.https != "off"),
        point_age=settings.backup_max_age if settings.repository is not None else 0,
        cluster=settings.cluster_name,
        page=int(settings.status_page),
        active_port=active_port,
        acme=int(settings.https == "acme"),
        fencing=int(settings.is_fencing_enabled),
        paths=int(settings.network_checks),
        render_port=settings.render_port if settings.shared_sites else 0,
    )


def _compute_confirm_seconds(node_count: int, token_ms: int) -> float:
    """Return how many seconds a node must stay lost before ``webha_node.failover.reaper`` reports it.

    In a cluster of three, the minority is a single node, which does not wait for another node's Corosync token.
    """
    return 0.15 if node_count <= 3 else round(0.3 * token_ms / 1000, 2)  # noqa: PLR2004  # the smallest cluster
