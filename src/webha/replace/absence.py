"""The check that lets backups, rollbacks and partial restores run while a minority of the nodes is down."""

from pyinfra.context import state

from webha.deployment import run as deployment
from webha.replace.decisions import find_absence_problems
from webha.replace.facts import ClusterMembership
from webha.run import context, summary, survey


def tolerate_absent_nodes() -> None:
    """Go on without the unreachable nodes if the others have quorum and no longer see them; otherwise stop the run."""
    names = context.exclude_unreachable_nodes()
    if not names or not context.is_cluster_node():
        return
    absent = {node.name: node.address for node in deployment.start_command() if node.name in names}
    settings = context.get_settings()
    limit_advice = [] if state.limit_hosts is None else ["--limit leaves out nodes: run without it"]
    survey.run_preflight_check(
        lambda memberships: (problems := find_absence_problems(absent, memberships)) and [*problems, *limit_advice],
        ClusterMembership(),
        volume=settings.gluster_volume,
        brick=settings.gluster_brick,
        root=settings.volume_mount,
        vip=settings.active_address,
    )
    summary.add_final_note(f"This run left out {', '.join(names)}. A node that returns catches up before it serves.")
