"""The lab's network topologies, which imitate what hosting providers offer.

- ``flat``: one subnet for the nodes and the virtual IP, as in the how-to.
- ``public``: a second bridge with a router. Visitors are in the namespace ``outside``, behind that router. Only the
  first node has an address of its own there.
- ``routed``: the nodes have /32 addresses and reach each other only through the gateway. HAProxy has the site's
  address.
- ``fenced``: ``flat``, with an IPMI controller for each node.

Only container nodes are supported. A node takes on the topology when it boots.
"""

import json
import shutil

from lab import bmc
from lab.cgroup import Cgroup
from lab.layout import GATEWAY, HUB_NAMESPACE, NODES, RUN_DIR, VIP, LabError, Node, run_command

FLAT, PUBLIC, ROUTED, FENCED = TOPOLOGIES = ("flat", "public", "routed", "fenced")
ROUTER_NAMESPACE, OUTSIDE_NAMESPACE = "router", "outside"
PUBLIC_VIP, PUBLIC_VIP6, FIRST_NODE_PUBLIC_ADDRESS = "203.0.113.10", "2001:db8:1::10", "203.0.113.11"
_PUBLIC_BRIDGE = "public"
_TOPOLOGY_FILE = RUN_DIR / "topology"
_BALANCER = Cgroup("balancer")
_SETTINGS: dict[str, dict[str, object]] = {
    FLAT: {},
    PUBLIC: {
        "vip": PUBLIC_VIP,
        "vip_interface": "eth1",
        "vip_gateway": "203.0.113.1",
        "vip6": PUBLIC_VIP6,
        "vip6_gateway": "fe80::1",
    },
    ROUTED: {
        "vip": None,
        "web_sources": [GATEWAY],
        "trusted_proxies": [GATEWAY],
        "proxy_protocol": True,
        "server_aliases": [VIP],
    },
    FENCED: {"fencing": bmc.build_fencing_setting()},
}
# The configuration in docs/load-balancer.md, with the lab's addresses.
_HAPROXY_CONFIG = f"""\
defaults
    mode tcp
    timeout connect 1s
    timeout client 5m
    timeout server 5m
    option redispatch 1
listen site
    bind {VIP}:80,{VIP}:443
    tcp-request inspect-delay 2s
    tcp-request content accept if {{ nbsrv(site) gt 0 }} || WAIT_END
    option httpchk GET /
    http-check disable-on-404
    default-server send-proxy-v2 check port 8082 inter 1s fall 3 rise 1 on-marked-down shutdown-sessions
""" + "".join(f"    server {node.name} {node.address}\n" for node in NODES)


def get_topology() -> str:
    return _TOPOLOGY_FILE.read_text() if _TOPOLOGY_FILE.exists() else FLAT


def list_data_arguments() -> list[str]:
    """Return the pyinfra arguments with the settings that fit the current topology."""
    return [
        word
        for key, value in _SETTINGS[get_topology()].items()
        for word in ("--data", f"{key}={value if isinstance(value, str) else json.dumps(value)}")
    ]


def get_public_cable(node: Node) -> str:
    """Return the name of the hub's end of a node's public link."""
    return f"{node.name}-pub"


def set_topology(name: str) -> None:
    """Replace the parts of the network that are outside the nodes. The nodes must be off."""
    if name == ROUTED and shutil.which("haproxy", path="/usr/sbin") is None:
        raise LabError("haproxy is not installed: run script/setup --tests")
    if name != FLAT and any(node.vm_kind for node in NODES):
        raise LabError(f"the topology {name} does not support VM nodes")
    if get_topology() == PUBLIC:
        _configure(HUB_NAMESPACE, f"link delete {_PUBLIC_BRIDGE}", f"link delete {ROUTER_NAMESPACE}")
    elif get_topology() == ROUTED:
        _BALANCER.kill()
        _configure(HUB_NAMESPACE, f"address delete {VIP}/32 dev hub")
    elif get_topology() == FENCED:
        bmc.stop_controllers()
    remove_namespaces()
    _TOPOLOGY_FILE.write_text(name)
    if name == PUBLIC:
        _create_public_network()
    elif name == ROUTED:
        _start_router_and_balancer()
    elif name == FENCED:
        bmc.start_controllers()


def remove_namespaces() -> None:
    for namespace in {ROUTER_NAMESPACE, OUTSIDE_NAMESPACE}.intersection(run_command("ip", "netns", "list").split()):
        run_command("ip", "netns", "delete", namespace)


def configure_node(node: Node) -> None:
    """Adapt the fresh network namespace of a container that is about to boot."""
    if get_topology() == PUBLIC:
        cable, mac = get_public_cable(node), f"06{node.mac[2:]}"
        _configure(
            HUB_NAMESPACE,
            f"link add {cable} type veth peer name eth1 address {mac} netns {node.name}",
            f"link set {cable} master {_PUBLIC_BRIDGE} up",
        )
        _configure(node.name, "link set eth1 up")
        if node == NODES[0]:
            _configure(node.name, f"address add {FIRST_NODE_PUBLIC_ADDRESS}/24 dev eth1")
    elif get_topology() == ROUTED:
        _configure(HUB_NAMESPACE, f"link set {node.name} type bridge_slave isolated on")
        _configure(
            node.name,
            "address flush dev eth0 scope global",
            f"address add {node.address}/32 dev eth0",
            f"route add {GATEWAY} dev eth0",
            f"route add {GATEWAY.rpartition('.')[0]}.0/24 via {GATEWAY}",
        )


def _create_public_network() -> None:
    for namespace in (ROUTER_NAMESPACE, OUTSIDE_NAMESPACE):
        run_command("ip", "netns", "add", namespace)
    _configure(
        HUB_NAMESPACE,
        f"link add {_PUBLIC_BRIDGE} up type bridge forward_delay 0 mcast_snooping 0",
        f"link add {ROUTER_NAMESPACE} type veth peer name eth0 netns {ROUTER_NAMESPACE}",
        f"link set {ROUTER_NAMESPACE} master {_PUBLIC_BRIDGE} up",
    )
    _configure(
        ROUTER_NAMESPACE,
        f"link add eth1 type veth peer name eth0 netns {OUTSIDE_NAMESPACE}",
        *(f"link set {link} up" for link in ("lo", "eth0", "eth1")),
        "address add 203.0.113.1/24 dev eth0",
        "address add 2001:db8:1::1/64 dev eth0 nodad",
        "address add fe80::1/64 dev eth0 nodad",
        "address add 198.51.100.1/24 dev eth1",
        "address add 2001:db8:2::1/64 dev eth1 nodad",
    )
    _set_sysctls(ROUTER_NAMESPACE, "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
    _configure(
        OUTSIDE_NAMESPACE,
        "link set eth0 up",
        "address add 198.51.100.10/24 dev eth0",
        "address add 2001:db8:2::10/64 dev eth0 nodad",
        "route add default via 198.51.100.1",
        "route add default via 2001:db8:2::1",
    )


def _start_router_and_balancer() -> None:
    redirects = (f"net.ipv4.conf.{link}.send_redirects=0" for link in ("all", "hub"))
    _set_sysctls(HUB_NAMESPACE, "net.ipv4.ip_forward=1", *redirects)
    _configure(HUB_NAMESPACE, f"address add {VIP}/32 dev hub")
    config = RUN_DIR / "haproxy.cfg"
    config.write_text(_HAPROXY_CONFIG)
    command = ("ip", "netns", "exec", HUB_NAMESPACE, "/usr/sbin/haproxy", "-n", "1000", "-f", str(config))
    _BALANCER.start(*command, log=RUN_DIR / "haproxy.log")


def _configure(namespace: str, *commands: str) -> None:
    for command in commands:
        run_command("ip", "-n", namespace, *command.split())


def _set_sysctls(namespace: str, *assignments: str) -> None:
    run_command("ip", "netns", "exec", namespace, "sysctl", "-q", "-w", *assignments)
