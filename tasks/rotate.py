"""Replace keys, certificates or the database password while the site stays online.

Options (choose one):
    --data part=certificates    the certificates of the nodes and the site
    --data part=ca              those certificates and the cluster's CA
    --data part=corosync        Corosync's key
    --data part=database        the site's database password
"""

from pyinfra import local

from webha.cluster import operations as cluster
from webha.run import context
from webha.secrets import rotation

data = context.settings()
part = context.or_stop(rotation.asked, data.part)

if context.on_a_node():
    nodes = context.nodes()

    if part == "corosync":
        cluster.key_rotated(
            name="Rotate: new Corosync key on all nodes", nodes=[node.name for node in nodes], _if=context.on_first
        )
    else:
        for stage in context.or_stop(rotation.stages, part, nodes, data):
            with rotation.staged(stage.folder):
                for step in stage.steps:
                    local.include(f"tasks/{step}.py")

            rotation.adopted(name=f"Rotate: {stage.folder.name} on all nodes", stage=stage.folder, _if=context.on_first)
