"""Add and remove nodes so that the cluster matches inventory.py.

New machines in the inventory join the cluster. Nodes that are switched off and no longer in the inventory are removed.
See docs/nodes.md.
"""

from pyinfra import local

from webha.cluster import operations as cluster
from webha.cluster.cib import DesiredCib
from webha.deployment import run as deployment
from webha.gluster import brick_operations, identity, replacement
from webha.gluster.facts import Gluster
from webha.replace import operations
from webha.run import context, summary, survey
from webha.secrets import keys
from webha.upkeep.eviction import end_eviction
from webha_node.system.hints import TaskHint

if context.is_cluster_node():
    names = [node.name for node in deployment.start_command()]
    data = context.get_settings()
    gluster_states = survey.query_all_nodes(Gluster(), brick=data.gluster_brick, root=data.volume_mount)

    context.allow_membership_change(identity.find_nodes_to_add(data.gluster_volume, gluster_states))

    if context.get_new_node_names():
        unfilled = [name for name, state in gluster_states.items() if state and state.unfilled]
        brick_operations.require_equal_bricks(
            name="Nodes: the remaining bricks are equal",
            without=[*context.get_new_node_names(), *unfilled],
            _if=context.is_first_node,
        )

    end_eviction(name="Nodes: no node is shut out")  # a new machine may have the evicted one's address

    if data.manages_fencing and context.get_new_node_names():
        # Pacemaker would fence a node that it knows but has not seen yet. tasks/fencing.py enables fencing again.
        cluster.cib_objects(
            name="Nodes: fencing suspended",
            wanted=DesiredCib(properties={"stonith-enabled": "false"}),
            _if=context.is_first_node,
        )

local.include("deploy.py")

if context.is_cluster_node():
    replacement.wait_for_heal(
        name="Nodes: all files healed",
        volume=data.gluster_volume,
        nodes=names,
        brick=data.gluster_brick,
        _if=context.is_first_node,
    )

    if context.get_new_node_names() and keys.is_ca_key_missing(keys.SECRETS_DIR):
        summary.add_result_note(
            f"The new machines have no certificates of their own, because {keys.MISSING_CA_KEY_ADVICE}"
        )

    if (data.galera_tls or data.gluster_tls) and identity.has_former_machines(gluster_states):
        summary.add_result_note(
            "The certificate of a replaced or removed machine stays valid. Unless you have erased its disk, run "
            f"{TaskHint('rotate', part='ca').line}"
        )

    operations.wait_for_readiness(
        name="Nodes: new machines are ready to serve", health_port=data.health_port, _if=context.is_new_node
    )
