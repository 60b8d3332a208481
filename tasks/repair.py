"""Compare the nodes' copies of the files, and repair those that differ.

It also refills a node that went back in time. The replaced copies are kept. See docs/repair-files.md.

Options:
    --data dry=True         only list the differences
    --data contents=True    also compare the files' contents, which reads every file
    --data prefer=NODE      the node whose copy wins where the right one is unclear
    --data path=PATH        repair only this file or folder; there, the preferred node always wins
    --data discard=True     delete the old files of a node that went back in time, instead of keeping them
"""

from pyinfra.context import host

from webha.deployment import run as deployment
from webha.gluster import brick_operations, replacement
from webha.gluster import operations as gluster
from webha.gluster.facts import RELEASED_MARKER_PATH, Gluster
from webha.gluster.repair_plan import plan_repair
from webha.gluster.state import get_mount_unit_name
from webha.machine import operations as machine
from webha.programs.values import install_programs
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context, summary, survey

tolerate_absent_nodes()

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()
    names = [node.name for node in nodes]
    volume, brick, root = data.gluster_volume, data.gluster_brick, data.volume_mount
    plan = context.call_or_abort(plan_repair, survey.query_all_nodes(Gluster(), brick=brick, root=root), names, data)
    if plan.note and host.name == plan.leader:
        summary.add_final_note(plan.note)

    install_programs("Repair", nodes)

    if plan.refilled:
        brick_operations.repair_bricks(
            name="Repair: the other bricks are equal", prefer=data.prefer, _if=lambda: host.name == plan.leader
        )

        brick_operations.empty_outdated_brick(
            name="Repair: outdated brick is emptied", brick=brick, root=root, discard=data.discard
        )

        replacement.reset_empty_brick(
            name="Repair: emptied brick belongs to the volume",
            volume=volume,
            nodes=names,
            brick=brick,
            root=root,
            _if=lambda: host.name == plan.refilled,
        )

    if plan.released:
        brick_operations.release_outdated_brick(name="Repair: outdated bricks are started", brick=brick, root=root)

    if plan.refilled or plan.released or plan.is_filling:
        gluster.mount_volume(name="Repair: volume is mounted", unit=get_mount_unit_name(root), brick=brick, root=root)

    if plan.refilled or plan.is_filling:
        replacement.wait_for_heal(
            name="Repair: emptied brick is filled",
            volume=volume,
            nodes=names,
            brick=brick,
            _if=lambda: host.name == plan.leader,
        )

    if not data.dry:
        brick_operations.finish_refill(name="Repair: old files are cleared away", brick=brick, root=root)

    brick_operations.repair_bricks(
        name="Repair: bricks are compared" if data.dry else "Repair: all bricks are equal",
        prefer=data.prefer,
        path="/" if plan.released else data.path,
        contents=data.contents or bool(plan.released),
        dry=data.dry,
        _if=lambda: host.name == plan.leader,
    )

    if plan.released:
        machine.remove_managed_files(name="Repair: outdated bricks count as current", paths=(RELEASED_MARKER_PATH,))
