"""The check that lets a deploy and the sites' commands run while a minority of the nodes is down."""

from pyinfra.context import state

from webha.deployment import run as deployment
from webha.replace.decisions import find_absence_problems
from webha.replace.facts import ClusterMembership, build_membership_arguments
from webha.run import arguments, context, outcome, summary, survey
from webha.run.refusal import refuse_run
from webha_node.system.task_commands import NeededNodes


class _FailedLogins:
    """The logins that have failed, noted before the run leaves those nodes out."""

    def __init__(self) -> None:
        self.description = outcome.describe_failed_logins(state) if state.failed_hosts else ""


def tolerate_absent_nodes() -> None:
    """Go on without the unreachable nodes if the others have quorum and no longer see them; otherwise stop the run."""
    if arguments.get_needed_nodes() is not NeededNodes.MAJORITY:  # the task is a part of another run
        return
    if arguments.get_scope() is None and state.limit_hosts is not None:  # start_run() explains that
        return
    failure = context.get_run().get_part(_FailedLogins).description
    names = context.exclude_unreachable_nodes()
    if not names or not context.is_cluster_node():
        return
    absent = {node.name: node.address for node in deployment.start_command() if node.name in names}
    if arguments.get_scope() is None:
        deployment.require_majority_deploy(failure)
    settings = context.get_settings()
    limit_advice = [] if state.limit_hosts is None else ["--limit leaves out nodes: run without it"]
    # Not a preflight check, which lets the first node's task go on
    memberships = survey.query_all_nodes(ClusterMembership(), **build_membership_arguments(settings))
    has_pacemaker = any(view and view.status for view in memberships.values())
    if not has_pacemaker and arguments.get_deploy_files() == ["restore.py"]:
        deployment.require_deployed_cluster(failure, "A restore onto bare machines")
    if problems := find_absence_problems(absent, memberships):
        refuse_run(*problems, *limit_advice)
    summary.add_final_note(f"This run left out {', '.join(names)}. A node serves only once it has caught up.")
