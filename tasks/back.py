"""Return a node to service once its database and volume have caught up.

Options:
    --data node=NAME    the node to bring back (required)
"""

from webha.machine import operations as machine
from webha.programs.values import files
from webha.run import context
from webha.upkeep import decisions, operations

if context.on_a_node():
    nodes = context.nodes()
    names = [member.name for member in nodes]
    node = context.or_stop(decisions.chosen, context.settings().node, names)

    machine.placed(name="Maintenance: programs on the nodes", files=files(nodes))

    operations.in_service(name=f"Maintenance: {node} is in service", node=node, nodes=names, _if=context.on_first)
