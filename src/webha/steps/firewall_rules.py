"""Load the firewall's rules. After a change of ``vip``, they admit visitors at the former address until it is gone."""

from collections.abc import Sequence

from webha.cluster.facts import Cluster
from webha.firewall import decisions, operations
from webha.ground.inventory import Node
from webha.layers.lists import list_ports
from webha.run import context, survey


def find_former_vip() -> str | None:
    """Return the virtual IP that Pacemaker has when the run begins, if the settings name another one."""
    addresses = {peer.vip for peer in survey.query_all_nodes(Cluster()).values() if peer and peer.vip}
    return min(addresses - {context.get_settings().active_address}, default=None)


def load_rules(name: str, nodes: Sequence[Node], former_vip: str | None = None) -> None:
    data = context.get_settings()
    operations.firewall_rules(
        name=name,
        openings=decisions.build_allow_rules(data, nodes, list_ports(data), former_vip),
        vip=data.active_address,
        ssh_sources=data.ssh_sources,
        private_sources=[node.address for node in nodes] if data.vip_interface else (),
        site_uids=[site.uid for site in data.sites],
        nodes=[node.address for node in nodes],
        health_port=data.health_port,
    )
