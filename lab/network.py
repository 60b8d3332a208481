"""The lab's network: a bridge in its own namespace, the hub, with one link to each node.

No part of it is in the host's namespace. The hub has no default route, so no packet can leave the lab.
"""

from pathlib import Path

from lab.layout import CLOUD, DOMAIN, FLOATING_IP, GATEWAY, HUB, NODES, SPARES, VIP, LabError, Node, call
from lab.patience import wait

BRIDGE = "hub"
CLIENT = "client"  # namespace of an external client in the floating IP network
OUTSIDE = "172.22.0.0/16"
_ROUTER, _CLIENT_ADDRESS = "172.22.0.1", "172.22.0.10"
_FILES = Path("/etc/netns") / HUB  # `ip netns exec` mounts these files over those in /etc


def exists(namespace: str) -> bool:
    return (Path("/run/netns") / namespace).exists()


def has_cable(name: str) -> bool:
    """Return True if the hub has a link with this name: a container's veth or a VM's tap device."""
    return exists(HUB) and name in call("ip", "-n", HUB, "-brief", "link", "show").replace("@", " ").split()


def inside(*command: str) -> list[str]:
    """Return a command line that runs ``command`` in the hub's network namespace."""
    return ["ip", "netns", "exec", HUB, *command]


def create_hub() -> None:
    call("ip", "netns", "add", HUB)
    call("ip", "-n", HUB, "link", "set", "lo", "up")
    call("ip", "-n", HUB, "link", "add", BRIDGE, "address", "02:00:0a:00:00:01", "type", "bridge", "forward_delay", "0")
    call("ip", "-n", HUB, "address", "add", f"{GATEWAY}/24", "dev", BRIDGE)
    call("ip", "-n", HUB, "link", "set", BRIDGE, "up")
    hosts_lines = [f"{node.address} {node.name}.{DOMAIN} {node.name}" for node in (*NODES, *SPARES, CLOUD)]
    _FILES.mkdir(parents=True, exist_ok=True)
    (_FILES / "hosts").write_text("\n".join([Path("/etc/hosts").read_text().rstrip(), *hosts_lines, ""]))
    (_FILES / "resolv.conf").write_text("# no name server: names come from /etc/hosts\n")


def remove_hub() -> None:
    if exists(HUB):
        call("ip", "netns", "delete", HUB)
    for file in ("hosts", "resolv.conf"):
        (_FILES / file).unlink(missing_ok=True)
    if _FILES.exists():
        _FILES.rmdir()


def plug(node: Node) -> None:
    """Create a fresh network link for a node that is off.

    Like a real machine, the node loses its addresses and sockets when it loses power.
    """
    unplug(node)
    if node.vm_kind:
        call("ip", "-n", HUB, "tuntap", "add", "dev", node.name, "mode", "tap")
    else:
        _create_namespace(node)
    call("ip", "-n", HUB, "link", "set", node.name, "master", BRIDGE)
    if not node.isolated.exists():
        call("ip", "-n", HUB, "link", "set", node.name, "up")


def _create_namespace(node: Node) -> None:
    """Create a container's network namespace, with its address and a veth pair to the hub."""
    call("ip", "netns", "add", node.name)
    call("ip", "-n", node.name, "link", "set", "lo", "up")
    veth_arguments = ["type", "veth", "peer", "name", "eth0", "address", node.mac, "netns", node.name]
    call("ip", "-n", HUB, "link", "add", node.name, *veth_arguments)
    call("ip", "-n", node.name, "address", "add", f"{node.address}/24", "broadcast", "+", "dev", "eth0")
    call("ip", "-n", node.name, "link", "set", "eth0", "up")
    # External clients are answered through the gateway, as behind a router's DNAT. There is no default route, so no
    # packet can leave the lab.
    call("ip", "-n", node.name, "route", "add", OUTSIDE, "via", GATEWAY)


def unplug(node: Node) -> None:
    """Remove a node's network link and namespace."""
    detach(node.name)


def detach(name: str) -> None:
    """Remove the hub link and the network namespace with this name.

    The link is deleted first, because the kernel removes a deleted namespace's links only after a delay.
    """
    if has_cable(name):
        call("ip", "-n", HUB, "link", "delete", name)
    if exists(name):
        call("ip", "netns", "delete", name)


_FLOATING = f"""
table ip webha-lab {{
    chain arriving {{
        type nat hook prerouting priority dstnat;
        ip daddr {FLOATING_IP} dnat to {VIP}
    }}
    chain starting_here {{
        type nat hook output priority -100;
        ip daddr {FLOATING_IP} dnat to {VIP}
    }}
    chain leaving {{
        type nat hook postrouting priority srcnat;
        ip saddr {VIP} oifname "{CLIENT}" snat to {FLOATING_IP}
    }}
}}
"""


def create_client() -> None:
    """Create the external client, and NAT rules that imitate a Neutron router with a floating IP."""
    remove_client()
    call("ip", "netns", "add", CLIENT)
    call("ip", "-n", CLIENT, "link", "set", "lo", "up")
    call("ip", "-n", HUB, "link", "add", CLIENT, "type", "veth", "peer", "name", "eth0", "netns", CLIENT)
    for namespace, link, address in ((HUB, CLIENT, _ROUTER), (CLIENT, "eth0", _CLIENT_ADDRESS)):
        call("ip", "-n", namespace, "address", "add", f"{address}/16", "dev", link)
        call("ip", "-n", namespace, "link", "set", link, "up")
    call("ip", "-n", HUB, "address", "add", f"{FLOATING_IP}/32", "dev", CLIENT)
    call(*inside("sysctl", "-q", "-w", "net.ipv4.ip_forward=1"))
    call(*inside("nft", "-f", "-"), stdin=_FLOATING)


def remove_client() -> None:
    if exists(HUB) and "table ip webha-lab" in call(*inside("nft", "list", "tables")).splitlines():
        call(*inside("nft", "delete", "table", "ip", "webha-lab"))
        call("ip", "-n", HUB, "link", "delete", CLIENT)
    if exists(CLIENT):
        call("ip", "netns", "delete", CLIENT)


def cable_down(node: Node) -> None:
    call("ip", "-n", HUB, "link", "set", node.name, "down")


def cable_up(node: Node) -> None:
    """Bring the node's link up and wait until packets pass.

    The kernel takes up to a second to notice the carrier.
    """
    call("ip", "-n", HUB, "link", "set", node.name, "up")
    if node.vm_kind:  # the other end belongs to the guest (see vm.set_carrier)
        return
    ends = ((HUB, node.name), (node.name, "eth0"))
    wait(
        lambda: all("state UP" in call("ip", "-n", namespace, "-o", "link", "show", link) for namespace, link in ends),
        5,
        f"{node.name} is plugged in but its link stays down (in the node: ip link show eth0)",
        pause=0.02,
    )


def require() -> None:
    if not exists(HUB):
        raise LabError("the lab is down: script/lab up")
