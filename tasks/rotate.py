"""Replace keys, certificates or the database password while the site stays online.

The parts are the certificates of the nodes and the site, the cluster's CA with all those certificates, Corosync's key,
and the site's database password.

Options:
    --data part=certificates|ca|corosync|database    the part to replace (required)

See docs/security.md.
"""

from pyinfra import local

from webha.cluster import operations as cluster
from webha.run import context
from webha.secrets import rotation

data = context.get_settings()
part = context.call_or_abort(rotation.validate_rotation_part, data.part)

if context.is_cluster_node():
    nodes = context.start_run()

    if part == "corosync":
        cluster.rotate_authkey(
            name="Rotate: new Corosync key on all nodes", nodes=[node.name for node in nodes], _if=context.is_first_node
        )
    else:
        for stage in context.call_or_abort(rotation.prepare_stages, part, nodes, data):
            with rotation.use_stage_directory(stage.folder):
                for step in stage.steps:
                    local.include(f"tasks/{step}.py")

            rotation.commit_stage(
                name=f"Rotate: {stage.folder.name} on all nodes", stage=stage.folder, _if=context.is_first_node
            )
