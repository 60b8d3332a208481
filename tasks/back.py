"""Return a node to service once its database and volume have caught up.

Options:
    --data node=NAME    the node to bring back (required)
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.run import context
from webha.upkeep import decisions, eviction, operations

if context.is_cluster_node():
    nodes = deployment.start_command()
    names = [member.name for member in nodes]
    node = context.call_or_abort(decisions.validate_node_name, context.get_settings().node, names)

    install_programs("Maintenance", nodes)

    eviction.end_eviction(name=f"Maintenance: {node} is not shut out", node=node)

    operations.return_to_service(
        name=f"Maintenance: return {node} to service", node=node, nodes=names, _if=context.is_first_node
    )
