"""The steps and layers, in the order of deploy.py. The development guide explains how to add one."""

from webha.alerts import manifest as alerts
from webha.apache import manifest as apache
from webha.apache.quiet import OutboundBlock
from webha.backup import manifest as backup
from webha.cluster import manifest as cluster
from webha.fencing import manifest as fencing
from webha.firewall import manifest as firewall
from webha.galera import manifest as galera
from webha.gluster import manifest as gluster
from webha.ground.exporters import EXPORTERS
from webha.ground.ports import Port
from webha.layers.record import Layer, Step
from webha.metrics import manifest as metrics
from webha.network import manifest as network
from webha.object_cache.manifest import build_cache_part
from webha.proxy import manifest as proxy
from webha.site import manifest as site
from webha.vip import manifest as vip
from webha_node.system.sites import FIRST_SITE
from webha_node.web.account import APACHE_ACCOUNT

TABLE: tuple[Step, ...] = (
    Step(task="guards"),
    Layer(name="hosts", task="hosts"),
    Layer(
        name="firewall",
        task="firewall",
        is_enabled=lambda data: data.firewall,
        packages=lambda data: (*data.firewall_packages, "python3"),  # for the program that follows sshd's port
        parts=lambda _: (firewall.FIREWALL,),
    ),
    Layer(name="network", task="network", parts=lambda _: (network.KERNEL_SETTINGS,), has_status=False),
    Step(task="packages"),
    Layer(
        name="galera",
        task="galera",
        packages=galera.list_packages,
        ports=lambda _: galera.PORTS,
        parts=lambda _: (galera.MARIADB,),
        boot_units=("mariadb.service",),
    ),
    Layer(
        name="apache",
        task="apache",
        packages=apache.list_packages,
        ports=apache.list_ports,
        parts=lambda debian: (
            apache.ACME_PART,
            OutboundBlock(APACHE_ACCOUNT).part,
            apache.build_apache_manifest(debian),
        ),
        sublayers=(
            Layer(
                name="proxy",
                task=None,
                is_enabled=lambda data: data.has_php_proxy,
                packages=lambda _: (proxy.PACKAGE, "socat"),
                ports=proxy.list_ports,
                parts=lambda _: (proxy.PROXY_PART,),
            ),
            Layer(
                name="object_cache",
                task=None,
                is_enabled=lambda data: bool(data.cached_sites),
                packages=lambda _: ("php-redis",),  # the server's package depends on the Debian release
                parts=lambda _: (build_cache_part(FIRST_SITE),),
            ),
        ),
    ),
    Layer(
        name="cluster",
        task="cluster",
        packages=lambda data: data.cluster_packages,
        ports=lambda data: (
            Port(
                "Corosync", data.corosync_port, data.corosync_port, "udp", "nodes", ("corosync",), "set corosync_port"
            ),
        ),
        # Fencing is removed first: without its password, no device can fence a node that is slow to stop. Galera's
        # recovery service is installed by this step, so a reset of Galera alone keeps it.
        parts=lambda _: (fencing.FENCING_RESET_PART, galera.RECOVERY, cluster.SELF_ISOLATION, cluster.DAEMONS),
        daemons=(*galera.RECOVERY.units, *cluster.SELF_ISOLATION.units),
        boot_units=("corosync.service", "pacemaker.service"),
    ),
    Layer(
        name="gluster",
        task="gluster",
        packages=lambda data: data.gluster_packages,
        ports=lambda _: gluster.PORTS,
        parts=lambda _: (site.MOUNT_WITH_LOCAL_RELEASES, gluster.GLUSTERD),
        daemons=gluster.DOCROOT_MOUNT.units,
        boot_units=("glusterd.service",),
    ),
    Layer(name="drupal", task="drupal", needs_site=True, parts=lambda _: (site.SCRIPTS,), daemons=site.SCRIPTS.units),
    Layer(
        name="backup",
        task="backups",
        is_enabled=lambda data: data.repository is not None,
        packages=lambda data: data.backup_packages,
        parts=lambda _: backup.PARTS,
    ),
    Step(task="watch", needs_site=True),  # its service is removed with the vip layer
    Layer(
        name="metrics",
        task="metrics",
        needs_site=True,
        is_enabled=lambda data: data.metrics,
        packages=lambda _: (exporter.package for exporter in EXPORTERS),
        ports=lambda _: metrics.PORTS,
        parts=lambda _: (metrics.METRICS_PART,),
        has_status=False,
    ),
    Layer(
        name="vip",
        task="vip",
        needs_site=True,
        packages=vip.list_packages,
        ports=lambda _: vip.PORTS,
        parts=lambda _: (vip.FAILOVER_SERVICES, alerts.WATCH_PART, alerts.INSPECTION_PART),
        daemons=(*vip.FAILOVER_SERVICES.units, *alerts.WATCH_PART.units),
    ),
    Layer(name="cloud", task=None, has_status=False),
)
LAYERS = {entry.name: entry for entry in TABLE if isinstance(entry, Layer)}
