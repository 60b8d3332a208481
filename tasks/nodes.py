"""Add and remove nodes so that the cluster matches inventory.py.

New machines in the inventory join the cluster. Nodes that are switched off and no longer in the inventory are removed.
See docs/operations.md.
"""

from pyinfra import local

from webha.gluster import identity, replacement
from webha.gluster.facts import Gluster
from webha.replace import operations
from webha.run import context, survey

if context.on_a_node():
    data = context.settings()
    names = [node.name for node in context.nodes()]
    gluster_states = survey.of_all(Gluster(), brick=data.gluster_brick, root=data.drupal_root)

    context.change_nodes(identity.newcomers(data.gluster_volume, gluster_states))

local.include("deploy.py")

if context.on_a_node():
    replacement.healed(
        name="Nodes: all files healed",
        volume=data.gluster_volume,
        nodes=names,
        brick=data.gluster_brick,
        _if=context.on_first,
    )

    operations.ready(
        name="Nodes: new machines are ready to serve", health_port=data.health_port, _if=context.on_new_machine
    )
