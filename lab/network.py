"""The lab's network: a bridge in its own namespace, the hub, with one link to each node.

No part of it is in the host's namespace. The hub has no default route, so no packet can leave the lab.
"""

from pathlib import Path

from lab import hypervisor, topology
from lab.layout import CLOUD, DOMAIN, GATEWAY, HUB_NAMESPACE, NODES, SPARES, LabError, Node, run_command
from lab.patience import wait_for_condition

BRIDGE, BRIDGE_MAC = "hub", "02:00:0a:00:00:01"
_HUB_ETC_DIR = Path("/etc/netns") / HUB_NAMESPACE  # `ip netns exec` mounts these files over those in /etc


def has_namespace(namespace: str) -> bool:
    return (Path("/run/netns") / namespace).exists()


def has_cable(name: str, namespace: str = HUB_NAMESPACE) -> bool:
    """Return True if the namespace has a link with this name: a container's veth or a VM's tap device."""
    return (
        has_namespace(namespace)
        and name in run_command("ip", "-n", namespace, "-brief", "link", "show").replace("@", " ").split()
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
        run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "master", BRIDGE)
    else:
        _create_namespace(node)
    if not node.isolation_marker.exists():
        run_command("ip", "-n", node.cable_namespace, "link", "set", node.name, "up")


def _create_namespace(node: Node) -> None:
    """Create a container's network namespace, with its address and a veth pair to the hub or the cloud's switch."""
    run_command("ip", "netns", "add", node.name)
    run_command("ip", "-n", node.name, "link", "set", "lo", "up")
    veth_arguments = ["type", "veth", "peer", "name", "eth0", "address", node.mac, "netns", node.name]
    run_command("ip", "-n", node.cable_namespace, "link", "add", node.name, *veth_arguments)
    if node.instance:
        hypervisor.connect_instance(node.name, node.instance)
        return
    run_command("ip", "-n", node.name, "address", "add", f"{node.address}/24", "broadcast", "+", "dev", "eth0")
    run_command("ip", "-n", node.name, "link", "set", "eth0", "up")
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", node.name, "master", BRIDGE)
    topology.configure_node(node)


def remove_node_network(node: Node) -> None:
    """Remove a node's network links and namespace."""
    remove_link_and_namespace(hypervisor.EXTERNAL_CABLE if node is CLOUD else topology.get_public_cable(node))
    remove_link_and_namespace(node.name, node.cable_namespace)


def remove_link_and_namespace(name: str, link_namespace: str = HUB_NAMESPACE) -> None:
    """Remove the link and the network namespace with this name.

    The link is deleted first, because the kernel removes a deleted namespace's links only after a delay.
    """
    if has_cable(name, link_namespace):
        run_command("ip", "-n", link_namespace, "link", "delete", name)
    if has_namespace(name):
        run_command("ip", "netns", "delete", name)


def set_link_down(node: Node) -> None:
    run_command("ip", "-n", node.cable_namespace, "link", "set", node.name, "down")


def set_link_up(node: Node) -> None:
    """Bring the node's link up and wait until packets pass.

    The kernel takes up to a second to notice the carrier.
    """
    run_command("ip", "-n", node.cable_namespace, "link", "set", node.name, "up")
    if node.vm_kind:  # the other end belongs to the guest (see vm.set_carrier)
        return
    ends = ((node.cable_namespace, node.name), (node.name, "eth0"))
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
