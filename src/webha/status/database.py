"""Status checks for MariaDB and Galera."""

from webha.galera.decisions import SHOW_DATABASE_LOG, decide_bootstrap, describe_root_lockout, find_cluster_problems
from webha.galera.durability import find_durability_problems
from webha.galera.flow_control import describe_slow_nodes
from webha.ground.problem import build_problem
from webha.status import keys
from webha.status.state import ExpectedStack, LayerStatus, NodeStatuses
from webha_node.system.hints import TaskHint


def check_galera(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    members = {name: status.galera for name, status in statuses.items()}
    all_answered = len(members) == len(expected.names) and None not in members.values()
    primary = [member for member in members.values() if member is not None and member.is_primary]
    # A Galera member may still be connected to a node that the control machine cannot reach.
    has_unreachable_members = bool(primary) and len(members) != len(expected.names)
    has_unreachable_members = has_unreachable_members and all(
        len(members) <= member.cluster_size <= len(expected.names) for member in primary
    )
    problems = [
        *find_cluster_problems(members, sizes=not has_unreachable_members),
        *find_durability_problems(members),
        *describe_slow_nodes(members),
    ]
    text = "MariaDB was started with another configuration than the one on disk"
    problems += [
        build_problem("settings-differ", text, TaskHint("galera")).found_on(name)
        for name, member in members.items()
        if member is not None and member.needs_restart
    ]
    problems += keys.find_galera_tls_problems(statuses, expected)
    if not primary and any(members.values()) and not any(describe_root_lockout(*item) for item in members.items()):
        verdict = decide_bootstrap({name: members.get(name) for name in expected.names})
        summary = (
            "no primary component, so the database accepts no writes"
            if all_answered
            else "no node that answered is in a primary component"
        )
        problems.append(build_problem("database-no-primary", summary, SHOW_DATABASE_LOG, verdict.reason))
    size = max((member.cluster_size for member in primary), default=0)
    return LayerStatus(f"primary component of {size}" if any(members.values()) else "unknown", tuple(problems))
