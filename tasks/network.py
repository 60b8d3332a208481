"""Check the network between the nodes before one joins, and let TCP cope with a path that loses large packets.

The how-to assumes a perfect network. On OpenStack, the nodes' ports are prepared first. See docs/network.md.
"""

from webha.deployment import run as deployment
from webha.galera.facts import Galera
from webha.machine import operations as machine
from webha.network import operations as network
from webha.programs.values import install_programs
from webha.run import context, survey
from webha.steps import cloud_ports

cloud_ports.prepare_ports()

if context.is_cluster_node():
    nodes = deployment.start_step("network")
    data = context.get_settings()
    databases = survey.query_all_nodes(Galera())
    joining = [name for name, database in databases.items() if database and not database.configured]

    network.mtu_probing(name="Network: TCP adapts to a smaller MTU")

    if joining and data.network_checks:
        machine.packages(name="Network: packages", names=["python3"])

        install_programs("Network", nodes)

        network.require_working_paths(
            name="Network: the nodes reach each other",
            nodes=list(databases),
            joining=joining,
            corosync_port=data.corosync_port,
            render_port=data.render_port if data.shared_sites else 0,
            _if=context.is_first_node,
        )
