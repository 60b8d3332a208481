"""Decide what tasks/repair.py does with bricks that went back in time (pure functions)."""

from collections.abc import Sequence
from dataclasses import dataclass

from webha.gluster.identity import GlusterNodeStates, find_brick_nodes
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint


@dataclass(frozen=True)
class RepairPlan:
    """The nodes' roles in a repair."""

    leader: str  # runs the comparisons
    refilled: str = ""  # its brick is emptied, and filled from the others
    released: tuple[str, ...] = ()  # their bricks are started as they are, because only one other is left
    is_filling: bool = False  # an interrupted repair has begun to fill a brick
    note: str = ""  # what a dry run leaves out


def plan_repair(states: GlusterNodeStates, names: Sequence[str], options: Settings) -> RepairPlan:
    """Return the plan for the reachable nodes' ``states``. Raises ValueError."""
    brick_nodes = find_brick_nodes(options.gluster_volume, states) or names
    if options.prefer and options.prefer not in brick_nodes:
        raise ValueError(f"the option prefer is {options.prefer!r}, but must be one of {', '.join(brick_nodes)}")
    if unreadable := [name for name, state in states.items() if state is None]:
        raise ValueError(f"cannot read the state of Gluster on {', '.join(unreadable)}: run {TaskHint('status')}")
    members = {name: state for name, state in states.items() if state and options.gluster_volume in state.known}
    outdated = tuple(name for name, state in members.items() if state.needs_repair)
    leader = max(members, key=lambda name: (name not in outdated, bool(members[name].mounted)), default=names[0])
    if len(outdated) > 1 or any(state.released for state in members.values()):
        if options.dry or options.path or not options.prefer:
            current = next((name for name in brick_nodes if name not in outdated), "NODE")
            raise ValueError(
                f"the bricks of {' and '.join(outdated)} have gone back in time, so no two good bricks are left. To "
                f"give all nodes the files of one node, run {TaskHint('repair', prefer=current)}"
            )
        return RepairPlan(leader, released=outdated)
    if options.dry:
        old_files = "deletes its old files" if options.discard else "keeps the old files that differ"
        note = f"The brick of {''.join(outdated)} has gone back in time. A repair fills it again, and {old_files}."
        return RepairPlan(leader, note=note if outdated else "")
    if not outdated:
        return RepairPlan(leader, is_filling=any(state.refilling for state in members.values()))
    if options.path or options.prefer in outdated:
        raise ValueError(f"the brick of {outdated[0]} has gone back in time: first refill it with {TaskHint('repair')}")
    if missing := [name for name in names if name not in members]:
        raise ValueError(
            f"no brick is refilled while {', '.join(missing)} is missing. If that node is lost for good, "
            f"replace the machine of {outdated[0]} too (docs/power-cuts.md)"
        )
    return RepairPlan(leader, refilled=outdated[0])


def describe_outdated_bricks(states: GlusterNodeStates) -> list[str]:
    """Describe the bricks that must be repaired before a deploy."""
    return [
        f"{name}: its brick has gone back in time, as after a revert to a snapshot: first run {TaskHint('repair')}"
        for name, state in states.items()
        if state is not None and state.outdated
    ]
