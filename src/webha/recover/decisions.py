"""The checks before one node goes on without the others, and the report that the operator confirms."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from webha.ground.conversions import JsonSerializable
from webha.replace.decisions import AddressByNode, Membership
from webha.settings.schema import Settings
from webha_node.gluster import verification
from webha_node.system.hints import OptionHint, TaskHint


@dataclass(frozen=True)
class SurvivorState(JsonSerializable):
    """The state of the last node and its view of the lost nodes. Times are by its own clock."""

    membership: Membership = field(default_factory=Membership)
    is_marked: bool = False  # a recovery has begun on this node
    has_overrides: bool = False  # it would start alone after a reboot
    answering: tuple[str, ...] = ()  # addresses of lost nodes that accept or refuse a connection
    heartbeats: Mapping[str, str] = field(default_factory=dict)  # when each node last wrote to this node's brick
    left_galera_at: str = ""  # when MariaDB lost the primary component; empty if its journal does not say
    now: str = ""
    reports: tuple[verification.Heartbeat, ...] = ()  # what the other nodes last said about this node's brick

    @property
    def is_recovered(self) -> bool:
        """True if an earlier recovery has finished, and all three layers still work."""
        view = self.membership
        is_database_up = view.galera is not None and view.galera.is_synced
        is_volume_up = view.gluster is not None and bool(view.gluster.mounted) and view.gluster.reachable
        return self.has_overrides and view.is_running_alone and is_database_up and is_volume_up


def find_recovery_problems(survivors: Mapping[str, SurvivorState | None], lost: AddressByNode) -> list[str]:
    """Return the reasons why the node that answered may not go on without the ``lost`` nodes."""
    if len(survivors) > 1:
        return [
            f"{', '.join(survivors)} answer, but this task is for a single surviving node: run {TaskHint('status')}. "
            "If some are new machines, switch them off until the recovery is done"
        ]
    ((name, state),) = survivors.items()
    if state is None or state.membership.galera is None or state.membership.gluster is None:
        return [f"{name}: cannot read the state of its database and brick: run this again"]
    galera, gluster = state.membership.galera, state.membership.gluster
    problems = []
    for node, address in lost.items():
        if address in state.answering:
            problems.append(
                f"{name} reaches {node} ({address}), which this run does not: "
                "switch it off, or check its key in inventory.py"
            )
    if galera.cluster_size > 1:
        problems.append(f"MariaDB on {name} still sees other nodes: wait a minute if they have only just failed")
    # An interrupted recovery may have removed grastate.dat.
    if galera.joining or not (galera.was_member or galera.has_lost_history or state.is_marked):
        problems.append(f"{name} has no complete copy of the database: restore a backup instead (docs/rebuild.md)")
    if gluster.brick != "used" or gluster.replacing:
        problems.append(f"{name} has no complete copy of the files: restore a backup instead (docs/rebuild.md)")
    return problems


def describe_copy_problem(name: str, state: SurvivorState) -> str:
    """Return why the survivor's copy of the files is unverified, or "" if it is verified."""
    gluster = state.membership.gluster
    if gluster is not None and gluster.unfilled:
        return "its brick is new, and was still being filled"
    if gluster is not None and gluster.outdated:
        return "its brick has gone back in time"
    if gluster is not None and gluster.in_doubt:
        return "its brick differed from the others"
    return verification.describe_copy_problem(name, state.reports)


def parse_node_list(text: str | None) -> set[str]:
    return {name.strip() for name in (text or "").split(",")} - {""}


def find_missing_confirmation(lost: Collection[str], settings: Settings, *, is_verified: bool = True) -> str:
    """Return how to confirm the recovery, or "" if it is confirmed. Fence devices can stand in for ``off``.

    The command for an unverified copy is only shown after the first confirmation, so that nobody pastes both at once.
    """
    off = parse_node_list(settings.off)
    without_device = [name for name in lost if name not in settings.fencing]
    command = TaskHint("recover", confirm=settings.cluster_name).line
    if settings.confirm == settings.cluster_name and set(without_device) <= off <= set(lost):
        if is_verified or settings.accept_missing_files:
            return ""
        off_option = f" {OptionHint('off', ','.join(sorted(off)))}" if off else ""
        return (
            f"Files may be missing: if you can, switch {' or '.join(lost)} on again, or restore a backup "
            f"(docs/recovery.md). To go on with this copy: {command}{off_option} "
            f"{OptionHint('accept_missing_files', True)}"
        )
    if not without_device:
        return f"To switch {' and '.join(lost)} off with their fence devices and go on: {command}"
    return (
        f"Make sure that {' and '.join(lost)} are off and stay off, then: {command} {OptionHint('off', ','.join(lost))}"
    )


def describe_recovery(name: str, state: SurvivorState, lost: Collection[str], settings: Settings) -> list[str]:
    """Return how current the survivor's data are, and what the operator risks by going on."""
    galera, others = state.membership.galera, " and ".join(lost)
    last_sync = state.left_galera_at or "a time that is not logged"
    database_age = f"in sync until {last_sync}"
    if galera is not None:
        position = galera.status.get("wsrep_last_committed") or galera.last_seqno
        if position:
            database_age += f", last transaction {position}"
    heartbeats = ", ".join(f"{node} at {state.heartbeats[node]}" for node in lost if node in state.heartbeats)
    problem = describe_copy_problem(name, state)
    if problem:
        copy_status = f"UNVERIFIED: {problem}. Older files may be missing too."
    else:
        copy_status = "verified: the other nodes had no file left to send"
    lines = [
        f"{name} is the only node that answers. Its clock says {state.now}.",
        f"  database: {database_age}",
        f"  files:    last change received from {heartbeats or 'no other node'} (a working node writes every 5 s)",
        f"            {copy_status}",
        f"Whatever {others} accepted after these times is lost.",
        f"Unreachable is not dead: {others} together are a majority and could still claim the site's address.",
    ]
    if settings.is_fencing_enabled:
        lines.append(f"They could also fence {name}: change the password of its fence device afterwards.")
    if not (settings.galera_tls and settings.gluster_tls):
        lines.append("galera_tls or gluster_tls is False, so new keys cannot lock them out: erase their disks.")
    return lines
