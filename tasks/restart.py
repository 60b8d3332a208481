"""Restart the stack's services, one node at a time, while the site stays online.

Options:
    --data reboot=True    reboot every machine; by default only those that need it
    --data dry=True       only show the pending work
"""

from webha.machine import operations as machine
from webha.programs.values import files
from webha.run import context
from webha.upkeep import decisions, rolling

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    machine.placed(name="Restart: programs on the nodes", files=files(nodes))

    rolling.renewed(
        name="Restart: one node after the other",
        nodes=[node.name for node in nodes],
        upgrade=False,
        restart=True,
        reboot=decisions.reboot(data.reboot),
        dry=data.dry,
        _if=context.on_first,
    )
