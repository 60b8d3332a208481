"""Operations for the virtual IP that act on a single node and do not involve Pacemaker."""

from collections.abc import Iterable

from pyinfra.context import host

from webha.ground import shell
from webha.machine.networkd import get_network_drop_in_path
from webha.machine.operations import Commands, File, managed_files
from webha.run.fact_cache import operation, read_or_refuse
from webha.vip.facts import PublicLinkProblem, VipDevices, VipLink


@operation()
def support_files(vip: str, files: Iterable[File], networkd: str, interface: str | None = None) -> Commands:
    """Install the virtual IP's support files, and a drop-in that makes networkd keep the address.

    The drop-in is installed only if systemd-networkd manages the link. The operation fails if that cannot be
    determined, and in the same cases as :func:`webha.machine.operations.managed_files`.

    + vip: the virtual IP address
    + files: the units and configuration files of the readiness, guard and handover services
    + networkd: content of the drop-in for the link's .network file
    + interface: the interface for the virtual IP; None: the one that leads to it
    """
    link = host.get_fact(VipLink, vip=vip, interface=interface)
    if link is None:
        raise shell.RefusedError(
            f"cannot tell whether systemd-networkd manages the link of {vip}: check networkctl status"
        )
    drop_ins = [File(get_network_drop_in_path(link.file), networkd)] if link.file else []
    yield from managed_files._inner(files=[*files, *drop_ins])


@operation()
def assert_public_link() -> Commands:
    """Fail if ``vip_interface`` has no carrier, or if ``vip_gateway`` does not answer on it."""
    if problem := read_or_refuse(
        PublicLinkProblem, "cannot check the public link (the virtual IP's network interface): see ip link show"
    ):
        yield shell.build_refusal(f"{problem}: check the cable, vip_interface and vip_gateway")
    else:
        host.noop("the public link works")


@operation()
def remove_address(vip: str) -> Commands:
    """Remove the virtual IP from this node's devices after its Pacemaker resource has been deleted.

    Pacemaker stops a deleted resource with the parameters it remembers, which is not always enough. After Corosync has
    been killed and restarted, the agent's stop action can report "Unable to find nic or netmask", count as successful,
    and leave the address in place (observed in the lab).

    + vip: the virtual IP address
    """
    devices = read_or_refuse(VipDevices, f"cannot tell whether this node has {vip}: check 'ip address'", vip=vip)
    if not devices:
        host.noop(f"no device has {vip}")
    for entry in devices:
        device, address = entry.split()
        yield shell.build_command("ip", "address", "del", address, "dev", device)
