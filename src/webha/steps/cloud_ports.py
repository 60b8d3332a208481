"""Prepare the nodes' ports in OpenStack, before anything depends on them."""

from collections.abc import Mapping
from dataclasses import replace

from pyinfra.context import host

from webha.cloud import operations as cloud
from webha.cloud.decisions import DesiredCloud, build_desired_cloud
from webha.machine.state import Machine
from webha.run import context


class _PreparedHosts(set[str]):
    """The hosts that have these operations already, because an earlier step of the run needs them too."""


def read_desired_cloud() -> DesiredCloud:
    return build_desired_cloud(context.get_settings(), context.load_inventory_nodes(), context.get_run().absent_nodes)


def ignore_own_port(machines: Mapping[str, Machine | None]) -> Mapping[str, Machine | None]:
    """Return the machines without their finding that the virtual IP is in use, if only its own port has answered.

    Until a node has the address pair, OVN answers ARP requests with the MAC address of that port.
    """
    cloud_name = context.get_settings().openstack_cloud
    known = {name: machine for name, machine in machines.items() if machine}
    holders = {machine.vip_holder for machine in known.values()} - {None}
    if cloud_name is None or holders <= {mac for machine in known.values() for mac in machine.hardware}:
        return machines
    context.require_control_host()
    own_mac = context.call_or_abort(cloud.read_vip_port_mac, cloud_name, read_desired_cloud())
    misled = {
        name: replace(machine, vip_holder=None) for name, machine in known.items() if machine.vip_holder == own_mac
    }
    return {**machines, **misled}


def prepare_ports() -> None:
    """Add the operations that let the nodes reach each other and use the virtual IP. Call it on every host."""
    cloud_name, prepared = context.get_settings().openstack_cloud, context.get_run().get_part(_PreparedHosts)
    if cloud_name is None or host.name in prepared:
        return
    prepared.add(host.name)
    context.validate_settings()
    context.require_control_host()
    desired = read_desired_cloud()

    cloud.vip_port(name="Cloud: port for the virtual IP", cloud_name=cloud_name, wanted=desired)

    cloud.address_pairs(name="Cloud: virtual IP allowed on every port", cloud_name=cloud_name, wanted=desired)

    if desired.security_group is not None:
        cloud.security_group(name="Cloud: security group", cloud_name=cloud_name, wanted=desired)

        cloud.attach_security_group(name="Cloud: security group on every port", cloud_name=cloud_name, wanted=desired)
