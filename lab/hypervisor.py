"""The links of the cloud's Open vSwitch: one to the external network, and one to each node that is an instance.

The switch runs in the cloud's node and uses its userspace datapath, so the host needs no kernel module.
"""

from lab.layout import CLOUD, EXTERNAL_GATEWAY, HUB_NAMESPACE, Instance, run_command

EXTERNAL_CABLE = "external"


def connect_external_network() -> None:
    """Put the hub, which is the control machine and the visitor, into the network of the floating IPs."""
    peer = ("peer", "name", EXTERNAL_CABLE, "netns", CLOUD.name)
    run_command("ip", "-n", HUB_NAMESPACE, "link", "add", EXTERNAL_CABLE, "up", "type", "veth", *peer)
    run_command("ip", "-n", HUB_NAMESPACE, "address", "add", f"{EXTERNAL_GATEWAY}/16", "dev", EXTERNAL_CABLE)
    run_command("ip", "-n", CLOUD.name, "link", "set", EXTERNAL_CABLE, "up")
    _disable_checksum_offload(HUB_NAMESPACE, EXTERNAL_CABLE)
    _add_switch_port("br-ex", EXTERNAL_CABLE)


def connect_instance(name: str, instance: Instance) -> None:
    """Configure the fresh network namespace of a node as its Neutron port prescribes, and attach it to that port."""
    run_command("ip", "-n", name, "link", "set", "eth0", "address", instance.mac, "mtu", str(instance.mtu), "up")
    run_command("ip", "-n", name, "address", "add", instance.address, "broadcast", "+", "dev", "eth0")
    run_command("ip", "-n", name, "route", "add", "default", "via", instance.gateway)
    _disable_checksum_offload(name, "eth0")
    _add_switch_port("br-int", name, "--", "set", "interface", name, f"external_ids:iface-id={instance.port}")


def _add_switch_port(bridge: str, link: str, *further: str) -> None:
    """Add a link to a bridge. A port of that name is deleted first, because it still reads from the former link."""
    control = ("ovs-vsctl", "--db=tcp:127.0.0.1:6640", "--timeout=30")
    _run_cloud_program(CLOUD.name, *control, "--if-exists", "del-port", link)
    _run_cloud_program(CLOUD.name, *control, "add-port", bridge, link, *further)


def _disable_checksum_offload(namespace: str, link: str) -> None:
    """The userspace datapath does not complete checksums."""
    _run_cloud_program(namespace, "ethtool", "--offload", link, "tx", "off")


def _run_cloud_program(namespace: str, *command: str) -> None:
    run_command("ip", "netns", "exec", namespace, "chroot", str(CLOUD.root), *command)
