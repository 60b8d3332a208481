"""The lab's network: a bridge in its own namespace, the hub, with one link to each node.

No part of it is in the host's namespace. The hub has no default route, so no packet can leave the lab.
"""

from pathlib import Path

from lab import topology
from lab.layout import (
    CLOUD,
    DOMAIN,
    GATEWAY,
    HUB_NAMESPACE,
    NODES,
    SPARES,
    VIP,
    LabError,
    Node,
    run_command,
)
from lab.patience import wait_for_condition

BRIDGE, BRIDGE_MAC = "hub", "02:00:0a:00:00:01"
CLIENT_NAMESPACE = "client"  # namespace of an external client in the floating IP network
EXTERNAL_NETWORK = "172.22.0.0/16"
_ROUTER_ADDRESS, _CLIENT_ADDRESS = "172.22.0.1", "172.22.0.10"
_HUB_ETC_DIR = Path("/etc/netns") / HUB_NAMESPACE  # `ip netns exec` mounts these files over those in /etc


def has_namespace(namespace: str) -> bool:
    return (Path("/run/netns") / namespace).exists()


def has_cable(name: str) -> bool:
    """Return True if the hub has a link with this name: a container's veth or a VM's tap device."""
    return (
        has_namespace(HUB_NAMESPACE)
        and name in run_command("ip", "-n", HUB_NAMESPACE, "-brief", "link", "show").replace("@", " ").split()
    )


def build_hub_command(*command: str) -> list[str]:
    """Return a command line that runs ``command`` in the hub's network namespace."""
    return ["ip", "netns", "exec", HUB_NAMESPACE, *command]


def create_hub() -> None:
    run_command("ip", "netns", "add", HUB_NAMESPACE)
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", "lo", "up")
    run_command(
        "ip",
        "-n",
        HUB_NAMESPACE,
        "link",
        "add",
        BRIDGE,
        "address",
        BRIDGE_MAC,
        "type",
        "bridge",
        "forward_delay",
        "0",
    )
    run_command("ip", "-n", HUB_NAMESPACE, "address", "add", f"{GATEWAY}/24", "dev", BRIDGE)
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", BRIDGE, "up")
    hosts_lines = [f"{node.address} {node.name}.{DOMAIN} {node.name}" for node in (*NODES, *SPARES, CLOUD)]
    _HUB_ETC_DIR.mkdir(parents=True, exist_ok=True)
    (_HUB_ETC_DIR / "hosts").write_text("\n".join([Path("/etc/hosts").read_text().rstrip(), *hosts_lines, ""]))
    (_HUB_ETC_DIR / "resolv.conf").write_text("# no name server: names come from /etc/hosts\n")


def remove_hub() -> None:
    if has_namespace(HUB_NAMESPACE):
        run_command("ip", "netns", "delete", HUB_NAMESPACE)
    for file in ("hosts", "resolv.conf"):
        (_HUB_ETC_DIR / file).unlink(missing_ok=True)
    if _HUB_ETC_DIR.exists():
        _HUB_ETC_DIR.rmdir()


def create_node_network(node: Node) -> None:
    """Create a fresh network link for a node that is off.

    Like a real machine, the node loses its addresses and sockets when it loses power.
    """
    remove_node_network(node)
    if node.vm_kind:
        run_command("ip", "-n", HUB_NAMESPACE, "tuntap", "add", "dev", node.name, "mode", "tap")
    else:
        _create_namespace(node)
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "master", BRIDGE)
    if not node.vm_kind:
        topology.configure_node(node)
    if not node.isolation_marker.exists():
        run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "up")


def _create_namespace(node: Node) -> None:
    """Create a container's network namespace, with its address and a veth pair to the hub."""
    run_command("ip", "netns", "add", node.name)
    run_command("ip", "-n", node.name, "link", "set", "lo", "up")
    veth_arguments = ["type", "veth", "peer", "name", "eth0", "address", node.mac, "netns", node.name]
    run_command("ip", "-n", HUB_NAMESPACE, "link", "add", node.name, *veth_arguments)
    run_command("ip", "-n", node.name, "address", "add", f"{node.address}/24", "broadcast", "+", "dev", "eth0")
    run_command("ip", "-n", node.name, "link", "set", "eth0", "up")
    # External clients are answered through the gateway, as behind a router's DNAT. There is no default route, so no
    # packet can leave the lab.
    run_command("ip", "-n", node.name, "route", "add", EXTERNAL_NETWORK, "via", GATEWAY)


def remove_node_network(node: Node) -> None:
    """Remove a node's network links and namespace."""
    remove_link_and_namespace(topology.get_public_cable(node))
    remove_link_and_namespace(node.name)


def remove_link_and_namespace(name: str) -> None:
    """Remove the hub link and the network namespace with this name.

    The link is deleted first, because the kernel removes a deleted namespace's links only after a delay.
    """
    if has_cable(name):
        run_command("ip", "-n", HUB_NAMESPACE, "link", "delete", name)
    if has_namespace(name):
        run_command("ip", "netns", "delete", name)


_FLOATING_IP_RULES = """
table ip webha-lab
flush table ip webha-lab
table ip webha-lab {{
    chain arriving {{
        type nat hook prerouting priority dstnat;
        ip daddr {address} dnat to {vip}
    }}
    chain starting_here {{
        type nat hook output priority -100;
        ip daddr {address} dnat to {vip}
    }}
    chain leaving {{
        type nat hook postrouting priority srcnat;
        ip saddr {vip} oifname "{client}" snat to {address}
    }}
}}
"""


def create_external_client() -> None:
    """Create the external client. It reaches the site only after :func:`forward_floating_ip`."""
    remove_external_client()
    run_command("ip", "netns", "add", CLIENT_NAMESPACE)
    run_command("ip", "-n", CLIENT_NAMESPACE, "link", "set", "lo", "up")
    run_command(
        "ip",
        "-n",
        HUB_NAMESPACE,
        "link",
        "add",
        CLIENT_NAMESPACE,
        "type",
        "veth",
        "peer",
        "name",
        "eth0",
        "netns",
        CLIENT_NAMESPACE,
    )
    for namespace, link, address in (
        (HUB_NAMESPACE, CLIENT_NAMESPACE, _ROUTER_ADDRESS),
        (CLIENT_NAMESPACE, "eth0", _CLIENT_ADDRESS),
    ):
        run_command("ip", "-n", namespace, "address", "add", f"{address}/16", "dev", link)
        run_command("ip", "-n", namespace, "link", "set", link, "up")


def forward_floating_ip(address: str) -> None:
    """Install NAT rules that imitate a Neutron router with the floating IP ``address``."""
    run_command("ip", "-n", HUB_NAMESPACE, "address", "replace", f"{address}/32", "dev", CLIENT_NAMESPACE)
    run_command(*build_hub_command("sysctl", "-q", "-w", "net.ipv4.ip_forward=1"))
    run_command(
        *build_hub_command("nft", "-f", "-"),
        stdin=_FLOATING_IP_RULES.format(address=address, vip=VIP, client=CLIENT_NAMESPACE),
    )


def remove_external_client() -> None:
    if (
        has_namespace(HUB_NAMESPACE)
        and "table ip webha-lab" in run_command(*build_hub_command("nft", "list", "tables")).splitlines()
    ):
        run_command(*build_hub_command("nft", "delete", "table", "ip", "webha-lab"))
    remove_link_and_namespace(CLIENT_NAMESPACE)


def set_link_down(node: Node) -> None:
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "down")


def set_link_up(node: Node) -> None:
    """Bring the node's link up and wait until packets pass.

    The kernel takes up to a second to notice the carrier.
    """
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "up")
    if node.vm_kind:  # the other end belongs to the guest (see vm.set_carrier)
        return
    ends = ((HUB_NAMESPACE, node.name), (node.name, "eth0"))
    wait_for_condition(
        lambda: all(
            "state UP" in run_command("ip", "-n", namespace, "-o", "link", "show", link) for namespace, link in ends
        ),
        5,
        f"{node.name} is plugged in but its link stays down (in the node: ip link show eth0)",
        poll_interval=0.02,
    )


def require_hub() -> None:
    if not has_namespace(HUB_NAMESPACE):
        raise LabError("the lab is down: script/lab up")
