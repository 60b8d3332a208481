"""The one cause and next step with which the status begins, and the problems that merely follow from that cause."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from webha.gluster import identity
from webha.gluster.state import Volume
from webha.ground.problem import DEPLOY_HINT, STATUS_HINT, Problem
from webha.status.nodes import list_cluster_views
from webha.status.state import Diagnosis, ExpectedStack, LayerStatus, NodeStatuses
from webha_node.failover.eviction import FaultyNode, describe_evicted_node, describe_suspect
from webha_node.monitor.codes import Severity
from webha_node.system.hints import TaskHint

# A problem of an earlier layer may cause those of later ones, and of the layers that are not named here.
_LAYERS_BY_CAUSE = ("hosts", "cluster", "galera", "gluster", "apache", "drupal", "vip")
# These make units and whole layers fail.
_ROOT_CAUSES = ("disk-full", "inodes-full", "node-certificate-expired", "brick-outdated", "file-blank")
# What the healthy nodes report about a failed one.
_SYMPTOMS = ("database-size", "node-away", "gluster-peer")
# These need no line of their own if they concern only nodes that the diagnosis names as absent.
_CONSEQUENCES_OF_ABSENCE = (
    *("node-unreachable", "node-away", "node-slow", "node-evicted", "gluster-peer", "brick-away"),
    *("resource-missing", "resource-failed"),
)
_CONSEQUENCES_OF_RECOVERY = ("recovery-unfinished", "fence-setting", "fence-device")
# A slow or evicted node may still answer. These problems of it have causes of their own.
_INDEPENDENT_OF_ABSENCE = (
    *("disk-full", "disk-read-only", "clock-skew", "firewall-open", "firewall-rules", "web-configuration"),
    *("node-certificate", "database-unsafe", "unit-disabled", "unit-failed", "code-changed", "restore-space"),
    *("node-certificate-expired", "inodes-full", "disk-low", "inodes-low", "memory-low"),
)
_NODES, _RECOVER, _REPAIR = TaskHint("nodes"), TaskHint("recover"), TaskHint("repair")


def diagnose_membership(statuses: NodeStatuses, expected: ExpectedStack) -> Diagnosis | None:
    """Return the diagnosis if nodes are missing, new, slow or evicted, or a recovery is unfinished; otherwise None."""
    unreachable = tuple(name for name in expected.names if name not in statuses)
    advice = "; ".join(expected.login_advice.values())
    if not statuses:
        cause, step = "no node answers", "switch the machines on, or check their addresses and login in inventory.py"
        if expected.login_advice.keys() >= set(unreachable):
            cause, step = "no node accepts the login", advice
        elif advice:
            step = f"{advice}. Otherwise, {step}"
        return Diagnosis("node-unreachable", cause, step, STATUS_HINT.line, unreachable)
    slow = diagnose_slow_node(statuses)
    if known := _diagnose_recovery(statuses, expected) or (slow if slow and {*unreachable} <= {*slow.absent} else None):
        return known
    gluster_states = {name: status.gluster for name, status in statuses.items()}
    new = tuple(name for name in statuses if identity.is_replacement_machine(name, gluster_states))
    absent, old_states = (*unreachable, *new), {name: gluster_states[name] for name in statuses if name not in new}
    if absent and identity.has_only_unfilled_bricks(expected.data.gluster_volume, old_states):
        cause = f"the only complete copy of the files is on the old machine of {' and '.join(absent)}"
        step = "switch it on; if lost for good, restore a backup (docs/rebuild.md)"
        return Diagnosis("node-unreachable", cause, step, STATUS_HINT.line, absent)
    if not new:
        return (
            _diagnose_unreachable_nodes(statuses, unreachable, advice)
            if unreachable
            else _diagnose_outdated_bricks(gluster_states)
        )
    cause = f"the machine of {' and '.join(new)} is new, and has not joined the cluster"
    if len(old_states) == 1:
        return Diagnosis("node-new", cause, f"switch the new machines off, then run {_RECOVER}", _RECOVER.line, absent)
    return Diagnosis("node-new", cause, f"run {_NODES}", _NODES.line, absent)


def diagnose_slow_node(statuses: NodeStatuses) -> Diagnosis | None:
    """Return the diagnosis if a node is evicted or slows the others down; otherwise None."""
    records = [status.recorded for status in statuses.values()]
    if record := next((record for record in records if record.evicted_node), None):
        node = FaultyNode(record.evicted_node, record.fault)
        return Diagnosis("node-evicted", *describe_evicted_node(node), (node.name,))
    if record := next((record for record in records if record.slow_node), None):
        node = FaultyNode(record.slow_node, record.fault, record.obstacle)
        return Diagnosis("node-slow", *describe_suspect(node), (node.name,))
    return None


def _diagnose_outdated_bricks(states: identity.GlusterNodeStates) -> Diagnosis | None:
    names = tuple(name for name, state in states.items() if state and state.needs_repair)
    cause = f"the disk of {' and '.join(names)} has gone back in time, as after a revert to a snapshot"
    command = _REPAIR
    if len(names) > 1:
        cause = f"the disks of {' and '.join(names)} have gone back in time, as after a revert to snapshots"
        command = TaskHint("repair", prefer=next((name for name in states if name not in names), "NODE"))
    return Diagnosis("brick-outdated", cause, f"run {command}", command.line, names) if names else None


def _diagnose_recovery(statuses: NodeStatuses, expected: ExpectedStack) -> Diagnosis | None:
    for name, status in statuses.items():
        if status.cluster and status.cluster.status and status.cluster.status.is_running_alone:
            others = tuple(other for other in expected.names if other != name)
            missing = " and ".join(other for other in others if other not in statuses)
            step = f"prepare new machines for {missing} (docs/recovery.md), then run" if missing else "run"
            cause = f"{name} runs alone after a recovery, so there is no redundancy"
            return Diagnosis("recovery-unfinished", cause, f"{step} {_NODES}", _NODES.line, others)
    gluster_states = {name: status.gluster for name, status in statuses.items()}
    volume = identity.find_volume(expected.data.gluster_volume, gluster_states)
    if len(statuses) < len(expected.names) or volume is None or not is_volume_quorum_off(volume, expected):
        return None
    joining = tuple(name for name, state in gluster_states.items() if not (state and state.mounted))
    cause = "the volume has no quorum rule, as when new machines have not finished joining after a recovery"
    return Diagnosis(
        "recovery-unfinished", cause, f"run {_NODES}", _NODES.line, joining if len(joining) < len(statuses) else ()
    )


def is_volume_quorum_off(volume: Volume, expected: ExpectedStack) -> bool:
    """Return True if the volume still has the quorum rule that a recovery sets, and the settings do not ask for it."""
    option = "cluster.quorum-type"
    return volume.options.get(option) == "none" and expected.data.gluster_options.get(option) != "none"


def _diagnose_unreachable_nodes(statuses: NodeStatuses, unreachable: tuple[str, ...], login_advice: str) -> Diagnosis:
    names = " and ".join(unreachable)
    views = list_cluster_views(statuses)
    online = {node.name for view in views for node in view.nodes if node.online}
    if online >= set(unreachable):
        cause = f"this machine cannot log in to {names}, which the other nodes still see"
        step = f"{login_advice or 'check the address and login in inventory.py'}, then run {STATUS_HINT}"
        return Diagnosis("login-failed", cause, step, STATUS_HINT.line, unreachable)
    if len(statuses) > len(unreachable) or any(view.quorate for view in views):
        repair = TaskHint("replace", node=unreachable[0]) if len(unreachable) == 1 else _NODES
        cause = f"{names} does not answer"
        step = f"switch {names} on; if lost for good, prepare a new machine and run {repair}"
    else:
        way_out = f"run {_RECOVER}" if len(statuses) == 1 else "restore a backup (docs/rebuild.md)"
        cause = f"{names} do not answer, and without a majority the site is not served"
        step = f"switch {names} on; if lost for good, {way_out}"
    step = f"{login_advice}. Otherwise, {step}" if login_advice else step
    return Diagnosis("node-unreachable", cause, step, STATUS_HINT.line, unreachable)


def is_consequence(problem: Problem, diagnosis: Diagnosis, *, has_majority: bool) -> bool:
    """Return True if the diagnosis explains a problem that the remaining members report."""
    if diagnosis.code == "login-failed":
        return problem.code == "node-unreachable"
    if problem.code == "gluster-heal":
        return True
    if problem.code == "database-no-primary":  # in a majority, it needs a step of its own
        return not has_majority
    if diagnosis.code == "recovery-unfinished" and problem.code in _CONSEQUENCES_OF_RECOVERY:
        return True
    concerns_only_absent_nodes = bool(problem.nodes) and set(problem.nodes) <= set(diagnosis.absent)
    return concerns_only_absent_nodes and problem.code in _CONSEQUENCES_OF_ABSENCE


def is_own_fault_of_absent_node(problem: Problem, diagnosis: Diagnosis) -> bool:
    """Return True for a problem of a slow or evicted node that must be shown beside the diagnosis."""
    if diagnosis.code not in ("node-slow", "node-evicted"):  # a new machine lacks everything
        return False
    return problem.code in _INDEPENDENT_OF_ABSENCE and not set(problem.nodes).isdisjoint(diagnosis.absent)


def diagnose_fencing(layers: Mapping[str, LayerStatus], absent: tuple[str, ...]) -> Diagnosis | None:
    """Return the diagnosis if a failed fencing blocks the cluster, which matters most."""
    for problem in layers["cluster"].findings:
        if problem.code == "fence-failed":
            return replace(_build_diagnosis(problem), absent=absent)
    return None


def diagnose_problems(layers: Mapping[str, LayerStatus]) -> Diagnosis | None:
    """Return the most basic of the problems with its advice, or None if there is no problem."""
    ranks: dict[Problem, tuple[int, ...]] = {}
    for position, name in enumerate(dict.fromkeys((*_LAYERS_BY_CAUSE, *layers))):
        for problem in layers[name].findings:
            if not problem.is_note:
                is_warning, is_symptom = problem.severity == Severity.WARNING, problem.code in _SYMPTOMS
                is_other = problem.code not in _ROOT_CAUSES
                ranks.setdefault(
                    problem, (is_other, is_warning, problem.unknown, position, not problem.advice, is_symptom)
                )
    return _build_diagnosis(min(ranks, key=lambda problem: ranks[problem])) if ranks else None


def _build_diagnosis(problem: Problem) -> Diagnosis:
    if problem.advice:
        step = problem.advice
    elif problem.command == DEPLOY_HINT.line:
        step = f"run {DEPLOY_HINT}, which starts what is stopped"
    else:
        step = f"{problem.command} (see {problem.code} in docs/problem-codes.md)"
    return Diagnosis(problem.code, problem.cause, step, problem.command)


def merge_problems(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return one entry for a problem that several nodes report, and for a note that several sites have."""
    groups: dict[Problem, list[Problem]] = {}
    for problem in dict.fromkeys(problems):
        shared_part = replace(problem, nodes=(), reporters=(), site="" if problem.is_note else problem.site)
        groups.setdefault(shared_part, []).append(problem)
    return tuple(
        replace(
            shared_part,
            nodes=tuple(dict.fromkeys(node for problem in group for node in problem.nodes)),
            reporters=tuple(dict.fromkeys(node for problem in group for node in problem.reporters)),
            site=", ".join(dict.fromkeys(problem.site for problem in group)),
        )
        for shared_part, group in groups.items()
    )
