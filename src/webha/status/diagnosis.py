"""The one cause and next step with which the status begins, and the problems that merely follow from that cause."""

import re
from collections.abc import Collection, Iterable, Mapping

from webha.gluster import identity
from webha.gluster.state import Volume
from webha.status.state import Diagnosis, ExpectedStack, LayerStatus, NodeStatus
from webha_node.failover.eviction import describe_evicted_node
from webha_node.failover.slow_node import describe_slow_node
from webha_node.system.hints import TaskHint

# A problem of an earlier layer may cause those of later ones, and of the layers that are not named here.
_LAYERS_BY_CAUSE = ("hosts", "cluster", "galera", "gluster", "apache", "drupal", "vip")
_LAYERS_WITH_DAEMONS = ("cluster", "galera", "gluster", "apache")
# A message is "cause: advice", and the advice names a command or a page of the manual.
_ADVICE_PATTERN = re.compile(
    r": ((?:(?!: ).)*(?:\.py\b|docs/|\b(?:systemctl|journalctl|timedatectl|dmesg|apache2?ctl|crm|crm_\w+|stonith_admin|"
    r"gluster volume|mariadb -e|free some)\b).*)"
)
# What the healthy nodes report about a failed one.
_SYMPTOM_PATTERN = re.compile(r"sees \d+ of|is not online|is not connected|bricks are known")
_FENCING_FAILURE = "could not be fenced"
_NO_PRIMARY = "no node that answered is in a primary component"
_CONSEQUENCES_OF_ABSENCE = ("files need healing",)
_CONSEQUENCES_OF_RECOVERY = ("after a recovery", "stonith-enabled is false", "fence device")


def diagnose_membership(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> Diagnosis | None:
    """Return the diagnosis if nodes are missing, new, slow or evicted, or a recovery is unfinished; otherwise None."""
    unreachable = tuple(name for name in expected.names if name not in statuses)
    if not statuses:
        step = "switch the machines on, or check their addresses and login in inventory.py"
        return Diagnosis("no node answers", step, unreachable)
    slow = diagnose_slow_node(statuses)
    if known := _diagnose_recovery(statuses, expected) or (slow if slow and {*unreachable} <= {*slow.absent} else None):
        return known
    gluster_states = {name: status.gluster for name, status in statuses.items()}
    new = tuple(name for name in statuses if identity.is_replacement_machine(name, gluster_states))
    absent, old_states = (*unreachable, *new), {name: gluster_states[name] for name in statuses if name not in new}
    if absent and identity.has_only_unfilled_bricks(expected.data.gluster_volume, old_states):
        cause = f"the only complete copy of the files is on the old machine of {' and '.join(absent)}"
        return Diagnosis(cause, "switch it on; if lost for good, restore a backup (docs/backup.md)", absent)
    if not new:
        return _diagnose_unreachable_nodes(statuses, unreachable) if unreachable else None
    cause = f"the machine of {' and '.join(new)} is new, and has not joined the cluster"
    if len(old_states) == 1:
        return Diagnosis(cause, f"switch the new machines off, then run {TaskHint('recover')}", absent)
    return Diagnosis(cause, f"run {TaskHint('nodes')}", absent)


def diagnose_slow_node(statuses: Mapping[str, NodeStatus]) -> Diagnosis | None:
    """Return the diagnosis if a node is evicted or slows the others down; otherwise None."""
    records = [status.recorded for status in statuses.values()]
    if name := next((record.evicted_node for record in records if record.evicted_node), ""):
        cause, command = describe_evicted_node(name)
        return Diagnosis(cause, f"when it is fast again, run {command}", (name,))
    if name := next((record.slow_node for record in records if record.slow_node), ""):
        cause, command = describe_slow_node(name)
        return Diagnosis(cause, f"give it CPU time, or shut it out: {command}", (name,))
    return None


def _diagnose_recovery(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> Diagnosis | None:
    for name, status in statuses.items():
        if status.cluster and status.cluster.status and status.cluster.status.is_running_alone:
            others = tuple(other for other in expected.names if other != name)
            missing = " and ".join(other for other in others if other not in statuses)
            step = f"prepare new machines for {missing} (docs/recovery.md), then run" if missing else "run"
            cause = f"{name} runs alone after a recovery, so there is no redundancy"
            return Diagnosis(cause, f"{step} {TaskHint('nodes')}", others, is_recovering=True)
    gluster_states = {name: status.gluster for name, status in statuses.items()}
    volume = identity.find_volume(expected.data.gluster_volume, gluster_states)
    if len(statuses) < len(expected.names) or volume is None or not is_volume_quorum_off(volume, expected):
        return None
    joining = tuple(name for name, state in gluster_states.items() if not (state and state.mounted))
    cause = "the volume has no quorum rule, as when new machines have not finished joining after a recovery"
    return Diagnosis(
        cause, f"run {TaskHint('nodes')}", joining if len(joining) < len(statuses) else (), is_recovering=True
    )


def is_volume_quorum_off(volume: Volume, expected: ExpectedStack) -> bool:
    """Return True if the volume still has the quorum rule that a recovery sets, and the settings do not ask for it."""
    option = "cluster.quorum-type"
    return volume.options.get(option) == "none" and expected.data.gluster_options.get(option) != "none"


def _diagnose_unreachable_nodes(statuses: Mapping[str, NodeStatus], unreachable: tuple[str, ...]) -> Diagnosis:
    names = " and ".join(unreachable)
    views = [status.cluster.status for status in statuses.values() if status.cluster and status.cluster.status]
    online = {node.name for view in views for node in view.nodes if node.online}
    if online >= set(unreachable):
        cause = f"this machine cannot log in to {names}, which the other nodes still see"
        return Diagnosis(
            cause, f"check the address and login in inventory.py, then run {TaskHint('status')}", unreachable
        )
    if len(statuses) > len(unreachable) or any(view.quorate for view in views):
        replace = str(TaskHint("replace", node=unreachable[0])) if len(unreachable) == 1 else str(TaskHint("nodes"))
        step = f"switch {names} on; if lost for good, prepare a new machine and run {replace}"
        return Diagnosis(f"{names} does not answer", step, unreachable)
    way_out = f"run {TaskHint('recover')}" if len(statuses) == 1 else "restore a backup (docs/backup.md)"
    cause = f"{names} do not answer, and without a majority the site is not served"
    return Diagnosis(cause, f"switch {names} on; if lost for good, {way_out}", unreachable)


def drop_consequences(problems: Iterable[str], diagnosis: Diagnosis, *, has_majority: bool) -> tuple[str, ...]:
    """Return the problems that the diagnosis does not explain.

    Some name an absent node but need a step of their own, such as a majority whose database does not start without it.
    """
    kept = (_FENCING_FAILURE, *([_NO_PRIMARY] if has_majority else []))
    phrases = (*_CONSEQUENCES_OF_ABSENCE, *(_CONSEQUENCES_OF_RECOVERY if diagnosis.is_recovering else ()))
    names = (rf"(?<![\w.-]){re.escape(name)}(?![\w-])" for name in diagnosis.absent)
    pattern = re.compile("|".join((*map(re.escape, phrases), *names)))
    return tuple(
        problem for problem in problems if any(phrase in problem for phrase in kept) or not pattern.search(problem)
    )


def find_fencing_failure(layers: Mapping[str, LayerStatus], names: Collection[str]) -> tuple[str, str] | None:
    """Return the cause and the next step if a failed fencing blocks the cluster, which matters most."""
    problem = next((problem for problem in layers["cluster"].problems if _FENCING_FAILURE in problem), None)
    return split_advice(problem, names) if problem else None


def diagnose_problems(layers: Mapping[str, LayerStatus], names: Collection[str]) -> Diagnosis | None:
    """Return the most basic of the problems with its advice, or None if there is no problem."""
    ordered = dict.fromkeys((*_LAYERS_BY_CAUSE, *layers))
    found = [(layer, *split_advice(problem, names)) for layer in ordered for problem in layers[layer].problems]
    if not found:
        return None
    known = [entry for entry in found if "unknown" not in entry[1]] or found
    in_first_layer = [entry for entry in known if entry[0] == known[0][0]]
    layer, cause, advice = min(
        in_first_layer, key=lambda entry: (not entry[2], bool(_SYMPTOM_PATTERN.search(entry[1])))
    )
    fallback = f"run {TaskHint('deploy')}, which starts what is stopped" if layer in _LAYERS_WITH_DAEMONS else ""
    return Diagnosis(cause, advice or fallback or "see docs/troubleshooting.md")


def split_advice(problem: str, names: Collection[str]) -> tuple[str, str]:
    """Return a problem's cause and its advice, which is "" if it has none."""
    node = problem.partition(": ")[0]
    match = _ADVICE_PATTERN.search(problem, len(node) + 1 if node in names else 0)
    return (problem[: match.start()], match[1]) if match else (problem, "")


def merge_node_problems(problems: Iterable[str], names: Collection[str]) -> tuple[str, ...]:
    """Return the problems with one line for a problem that several nodes have."""
    nodes_by_text: dict[str, list[str]] = {}
    for problem in problems:
        node, _, text = problem.partition(": ")
        nodes_by_text.setdefault(text if node in names else problem, []).extend([node] if node in names else [])
    return tuple(f"{', '.join(nodes)}: {text}" if nodes else text for text, nodes in nodes_by_text.items())
