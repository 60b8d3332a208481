"""Other hosts on the nodes' network: the fault tests' client and an untrusted host."""

from dataclasses import dataclass

from lab.layout import HUB_NAMESPACE, run_command
from lab.network import BRIDGE, remove_link_and_namespace


@dataclass(frozen=True)
class Guest:
    """A host that is not a node, with its own network namespace, link and address."""

    namespace: str
    address: str
    mac: str
    extra_addresses: tuple[str, ...] = ()


# A client that stands for many visitors sends from these in turn. With one address, client_limits would take the
# requests that pile up during a fault for a flood.
CROWD_ADDRESSES = tuple(f"10.0.0.{number}" for number in range(32, 48))
VISITOR = Guest("visitor", "10.0.0.9/24", "02:00:0a:00:00:09", CROWD_ADDRESSES)
STRANGER = Guest("stranger", "10.0.0.66/24", "02:00:0a:00:00:42")
GUESTS = (VISITOR, STRANGER)
VISITOR_NAMESPACE = VISITOR.namespace


def connect_guest(guest: Guest = VISITOR) -> None:
    """Create the guest's network namespace and connect it to the bridge."""
    remove_guest(guest)
    run_command("ip", "netns", "add", guest.namespace)
    run_command("ip", "-n", guest.namespace, "link", "set", "lo", "up")
    veth_arguments = ["type", "veth", "peer", "name", "eth0", "address", guest.mac, "netns", guest.namespace]
    run_command("ip", "-n", HUB_NAMESPACE, "link", "add", guest.namespace, *veth_arguments)
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", guest.namespace, "master", BRIDGE, "up")
    run_command("ip", "-n", guest.namespace, "address", "add", guest.address, "dev", "eth0")
    for address in guest.extra_addresses:
        run_command("ip", "-n", guest.namespace, "address", "add", f"{address}/32", "dev", "eth0")
    run_command("ip", "-n", guest.namespace, "link", "set", "eth0", "up")


def remove_guest(guest: Guest = VISITOR) -> None:
    """Remove the guest's link and namespace, if they exist."""
    remove_link_and_namespace(guest.namespace)
