"""The files and units that the virtual IP needs on every node, and its Pacemaker object IDs."""

from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, Component, get_drop_in_path
from webha.ground.ports import Port
from webha.machine.networkd import NETWORKD_DROP_IN_GLOB
from webha.settings.schema import Settings
from webha_node.failover import eviction, stall_probe
from webha_node.system import vip
from webha_node.system.reachability import GUARD_PORT

READY_UNIT, GUARD_UNIT, HANDOVER_UNIT = "webha-ready.service", "webha-guard.service", "webha-handover.service"
# The virtual IP does not use the subnet's prefix length. If the node's own address disappeared and came back (after its
# link was down for a second), the kernel would make the virtual IP the subnet's primary address, and the node would use
# it as the source address towards the other nodes (ip-sysctl, promote_secondaries, which networkd sets).
PREFIX_LENGTH = "32"
VIP_RESOURCE, WEB_RESOURCE, WEB_CLONE = vip.VIP_RESOURCE, "WebServer", "WebServer-clone"
APT_UPGRADE_DROP_IN = get_drop_in_path("apt-daily-upgrade.service")
APT_CONFIG = "/etc/apt/apt.conf.d/90webha"
MARIADB_DROP_IN = f"{UNIT_DIR}/mariadb.service.d/webha-vip.conf"
VIP6_RESOURCE, GATEWAY_RESOURCE, GATEWAY6_RESOURCE = vip.VIP6_RESOURCE, "webha-gateway", "webha-gateway6"
CACHE_RESOURCE, CACHE_ORDER = "webha-cache", "webha-cache-before-HA_VIP"
# These are optional, and move with the virtual IP.
FOLLOWER_RESOURCES = (VIP6_RESOURCE, GATEWAY_RESOURCE, GATEWAY6_RESOURCE, CACHE_RESOURCE)
CIB_OBJECT_IDS = (VIP_RESOURCE, WEB_RESOURCE, WEB_CLONE, *FOLLOWER_RESOURCES)
GATEWAY_AGENT_PATH, CACHE_AGENT_PATH = "/usr/lib/ocf/resource.d/webha/gateway", "/usr/lib/ocf/resource.d/webha/cache"
CACHE_MARKER = "/run/webha/cache-resource"  # exists while Pacemaker runs that agent on this node
PORTS = (Port("the guards' reports", GUARD_PORT, GUARD_PORT, "tcp", "nodes", ("python3",)),)

FAILOVER_SERVICES = Component(
    "readiness, guard and handover",
    files=(
        MARIADB_DROP_IN,
        APT_UPGRADE_DROP_IN,
        APT_CONFIG,
        GATEWAY_AGENT_PATH,
        CACHE_AGENT_PATH,
        CACHE_MARKER,
        str(vip.HANDOVER_MARKER_PATH),
        str(vip.FLOATING_IP_PATH),
        *map(str, (eviction.DECISION_PATH, eviction.MARKER_PATH, eviction.SUSPECT_PATH, eviction.SHUT_OUT_PATH)),
        *map(str, (stall_probe.SOCKET_PATH, stall_probe.MARKER_PATH)),
    ),
    units=(READY_UNIT, GUARD_UNIT, HANDOVER_UNIT),
    stop="! systemctl -q is-active pacemaker || timeout 10 attrd_updater -n webha-ready -D || :; "
    f"nft delete table ip {eviction.NFT_TABLE} 2>/dev/null || :; "
    # The drop-in belongs to whichever .network file the link used. networkd forgets it when it is restarted.
    f"for one in $(grep -lsF '{MANAGED_HEADER}' {NETWORKD_DROP_IN_GLOB}); do rm -f $one; "
    "rmdir --ignore-fail-on-non-empty ${one%/*}; done",
    folders=(APT_UPGRADE_DROP_IN.rpartition("/")[0],),
)


def list_packages(data: Settings) -> tuple[str, ...]:
    return ("nftables",) * data.evict_slow_node + ("unattended-upgrades",) * data.debian_updates
