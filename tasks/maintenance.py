"""Take a node out of service for planned work, after moving the virtual IP away from it.

Options:
    --data node=NAME            the node to take out of service (required)
    --data reason="new disk"    a note that the status shows
"""

from webha.machine import operations as machine
from webha.programs.values import files
from webha.run import context
from webha.upkeep import decisions, operations

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()
    names = [member.name for member in nodes]
    node = context.or_stop(decisions.chosen, data.node, names)

    machine.placed(name="Maintenance: programs on the nodes", files=files(nodes))

    operations.out_of_service(
        name=f"Maintenance: {node} is out of service", node=node, nodes=names, reason=data.reason, _if=context.on_first
    )
