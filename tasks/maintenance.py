"""Take a node out of service for planned work, after moving the virtual IP away from it.

Options:
    --data node=NAME      the node to take out of service (required)
    --data reason=TEXT    a note that the status shows

See docs/maintenance.md.
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.run import context
from webha.upkeep import decisions, operations

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    names = [member.name for member in nodes]
    node = context.call_or_abort(decisions.validate_node_name, data.node, names)

    install_programs("Maintenance", nodes)

    operations.take_out_of_service(
        name=f"Maintenance: take {node} out of service",
        node=node,
        nodes=names,
        reason=data.reason,
        _if=context.is_first_node,
    )
