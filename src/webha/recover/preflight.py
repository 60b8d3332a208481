"""The check that runs before a recovery: it reports the survivor's state and asks for confirmation."""

import sys

from pyinfra.context import state

from webha.recover import decisions
from webha.recover.facts import Survivor
from webha.replace.facts import build_membership_arguments
from webha.run import context, survey
from webha.run.refusal import RunRefusedError, refuse_run


def check_survivor() -> decisions.SurvivorState:
    """Return the state of the only node that answers. Raises PyinfraError unless it may go on alone."""
    if not all(state.is_host_in_limit(node) for node in context.get_cluster_hosts()):
        raise RunRefusedError("nothing was changed: run this without --limit, so that it can check every node")
    names = context.get_run().absent_nodes
    lost = {node.name: node.address for node in context.start_run() if node.name in names}
    settings = context.get_settings()
    survivors = survey.query_all_nodes(
        Survivor(), **build_membership_arguments(settings), addresses=list(lost.values())
    )
    if problems := decisions.find_recovery_problems(survivors, lost):
        refuse_run(*problems)
    name, survivor = next((name, survivor) for name, survivor in survivors.items() if survivor is not None)
    if not survivor.is_recovered:
        print("\n".join(["", *decisions.describe_recovery(name, survivor, lost, settings), ""]), file=sys.stderr)
        is_verified = not decisions.describe_copy_problem(name, survivor)
        if advice := decisions.find_missing_confirmation(lost, settings, is_verified=is_verified):
            raise RunRefusedError(f"nothing was changed. {advice}")
    return survivor
