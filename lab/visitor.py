"""Other hosts on the nodes' network: the fault tests' client and an untrusted host."""

from dataclasses import dataclass

from lab.layout import HUB, call
from lab.network import BRIDGE, detach


@dataclass(frozen=True)
class Guest:
    """A host that is not a node, with its own network namespace, link and address."""

    namespace: str
    address: str
    mac: str


VISITOR = Guest("visitor", "10.0.0.9/24", "02:00:0a:00:00:09")
STRANGER = Guest("stranger", "10.0.0.66/24", "02:00:0a:00:00:42")
GUESTS = (VISITOR, STRANGER)
NAMESPACE = VISITOR.namespace


def arrive(guest: Guest = VISITOR) -> None:
    """Create the guest's network namespace and connect it to the bridge."""
    leave(guest)
    call("ip", "netns", "add", guest.namespace)
    call("ip", "-n", guest.namespace, "link", "set", "lo", "up")
    veth_arguments = ["type", "veth", "peer", "name", "eth0", "address", guest.mac, "netns", guest.namespace]
    call("ip", "-n", HUB, "link", "add", guest.namespace, *veth_arguments)
    call("ip", "-n", HUB, "link", "set", guest.namespace, "master", BRIDGE, "up")
    call("ip", "-n", guest.namespace, "address", "add", guest.address, "dev", "eth0")
    call("ip", "-n", guest.namespace, "link", "set", "eth0", "up")


def leave(guest: Guest = VISITOR) -> None:
    """Remove the guest's link and namespace, if they exist."""
    detach(guest.namespace)
