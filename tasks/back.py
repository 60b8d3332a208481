"""Return a node to service once its database and volume have caught up.

Options:
    --data node=NAME    the node to bring back (required)
"""

from pyinfra.api.exceptions import PyinfraError

from webha.cluster.catch_up import report_bans
from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context
from webha.upkeep import decisions, eviction, operations

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data, names = context.get_settings(), context.list_run_names()
    node = context.call_or_abort(decisions.validate_node_name, data.node, [member.name for member in nodes])
    if node not in names:
        raise PyinfraError(f"cannot log in to {node}: switch it on, or check its address in inventory.py")

    install_programs("Maintenance", nodes)

    eviction.end_eviction(name=f"Maintenance: {node} is not shut out", node=node)

    operations.return_to_service(
        name=f"Maintenance: return {node} to service", node=node, nodes=names, _if=context.is_first_node
    )

    if context.is_first_node():
        report_bans(node)
