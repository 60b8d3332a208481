"""Decision logic of the Galera keeper, as pure functions."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

SELF_RECOVERY_GRACE_SECONDS = 30.0  # Galera recovers in 2 to 4 s; a mariadbd without peers gives up after 34 s.
ALL_DOWN_GRACE_SECONDS = 6.0  # Two rounds. Galera cannot recover by itself if no mariadbd is running.
REJOIN_TIMEOUT_SECONDS = 60.0
MAX_STATE_AGE_SECONDS = 15.0
MAX_START_BACKOFF_SECONDS = 300.0
RUNNING_NON_PRIMARY_KINDS = ("waiting", "outside")


@dataclass(frozen=True)
class DatabaseState:
    """The state of one node's mariadbd, as that node publishes it.

    ``kind`` is one of:

    - primary: it is in the primary component.
    - outside: it answers queries, but is not in a primary component.
    - starting: it is starting.
    - waiting: it is starting, and its Galera port is open.
    - bootstrapping: it is starting a new primary component.
    - stopping: it is shutting down.
    - recovering: its position is being read from disk.
    - down: it is not running.
    - claim: it is not running, and is about to bootstrap.
    - unknown: its state cannot be read.
    """

    kind: str
    uuid: str = ""  # Cluster UUID of its data directory; empty if that was never part of a cluster.
    seqno: int | None = None
    safe: bool = False
    # For a node that is down: "wants" if it should run, "held" if a backoff or a full disk delays its start, "left" if
    # an administrator stopped it.
    will: str = "left"
    # Set if ``uuid`` comes from InnoDB because grastate.dat has none: "interrupted" after a crash as a member,
    # "suspect" if the data may be incomplete or inconsistent. Earlier versions read such a state as "unknown".
    doubt: str = ""

    def to_attribute_value(self, heartbeat: str = "0") -> str:
        """Serialize the state as the value of a Pacemaker attribute.

        A changing ``heartbeat`` makes each value different, so that other nodes notice when updates stop.
        """
        seqno = "?" if self.seqno is None else self.seqno
        value = f"{self.kind}/{self.uuid or '-'}/{seqno}/{int(self.safe)}/{self.will}/{heartbeat}"
        return f"{value}/{self.doubt}" if self.doubt else value


def parse_database_state(text: str) -> DatabaseState:
    """Parse the output of :meth:`DatabaseState.to_attribute_value`; other text gives "unknown"."""
    match = re.fullmatch(r"([a-z]+)/([0-9a-f-]+)/(\?|\d+)/([01])/([a-z]+)/\w+(?:/(interrupted|suspect))?", text)
    if not match:
        return DatabaseState("unknown")
    kind, uuid_text, seqno_text, safe, will, doubt = match.groups("")
    uuid = "" if uuid_text == "-" else uuid_text
    seqno = None if seqno_text == "?" else int(seqno_text)
    return DatabaseState(kind, uuid, seqno, safe == "1", will, doubt)


@dataclass(frozen=True)
class LocalObservation:
    """The observed state of the local mariadbd, its systemd unit and its data directory."""

    unit: str = "inactive"
    queued: bool = False
    enabled: bool = True
    stopped_at: str = "0"  # When the unit last became inactive. This timestamp identifies one downtime.
    listens: bool = False
    has_peer: bool = True  # There is a connection to or from another node's Galera port.
    new_cluster: bool = False
    status: str | None = None  # wsrep_cluster_status; None if the server does not answer SQL.
    uuid: str = ""
    grastate: Grastate | tuple[()] | None = ()  # Empty tuple if the file is missing; None if it is unreadable.
    room: bool = True
    job: str = ""  # The keeper's background job that is still running: "recovering", "bootstrapping" or empty.
    was_interrupted: bool = False  # mariadbd crashed as a member of the cluster, outside a state transfer.


@dataclass(frozen=True)
class RecoveredPosition:
    """The result of galera_recovery for the downtime ``stopped_at``; no ``seqno`` means it failed."""

    stopped_at: str
    uuid: str = ""
    seqno: int | None = None


def _derive_start_intent(observation: LocalObservation, requested_stop: str, in_backoff: bool) -> str:
    """Return :attr:`DatabaseState.will` for a node that is down."""
    should_run = observation.enabled and (observation.unit == "failed" or requested_stop == observation.stopped_at)
    if not should_run:
        return "left"
    if observation.room and not in_backoff:
        return "wants"
    return "held"


def derive_database_state(  # noqa: C901, PLR0911
    observation: LocalObservation, requested_stop: str, position: RecoveredPosition | None, in_backoff: bool
) -> DatabaseState:
    """Derive the state to publish from an observation of the local mariadbd.

    ``requested_stop`` identifies the downtime that the keeper itself caused. A seqno in grastate.dat is Galera's own
    record of a clean shutdown. As in Galera, it takes precedence over a recovered seqno.
    """
    uuid, saved_seqno, safe = observation.grastate or ("", -1, False)
    if observation.unit in ("active", "reloading"):
        if observation.status is None:
            return DatabaseState("unknown")
        if observation.status == "Primary":
            return DatabaseState("primary", observation.uuid)
        will = "held" if in_backoff else "wants"
        return DatabaseState("outside", uuid, will=will)
    if observation.unit == "activating":
        if observation.new_cluster:
            return DatabaseState("bootstrapping", uuid)
        kind = "waiting" if observation.listens else "starting"
        return DatabaseState(kind, uuid)
    if observation.unit == "deactivating":
        return DatabaseState("stopping", uuid)
    if observation.job:
        return DatabaseState(observation.job, uuid)
    if observation.queued:
        return DatabaseState("starting", uuid)
    if observation.grastate is None:
        return DatabaseState("unknown")
    will = _derive_start_intent(observation, requested_stop, in_backoff)
    if saved_seqno >= 0 and uuid != NO_HISTORY_UUID:
        return DatabaseState("down", uuid, saved_seqno, safe, will)
    if position is not None and position.stopped_at == observation.stopped_at:
        if position.seqno is None or position.uuid == NO_HISTORY_UUID or uuid not in (position.uuid, NO_HISTORY_UUID):
            return DatabaseState("unknown")
        doubt = "interrupted" if observation.was_interrupted else "suspect"
        return DatabaseState("down", position.uuid, position.seqno, safe, will, "" if position.uuid == uuid else doubt)
    return DatabaseState("down", uuid, None, safe, will)


@dataclass(frozen=True)
class ClusterView:
    """One node's view of the cluster, which is the only input to a decision."""

    name: str
    order: tuple[str, ...]  # All nodes, in inventory order.
    members: frozenset[str]
    states: Mapping[str, DatabaseState]  # Fresh states of the members; this node's was just observed.
    settled: float = 0.0  # Seconds for which :func:`describe_unsettled_nodes` has reported nothing.
    outside: float = 0.0  # Seconds for which the local mariadbd has been "outside" while another is primary.
    isolated: float = 0.0  # Seconds it has been starting with no peer connection while another is primary.
    confirmed: bool = False  # This node has read its own claim back from the cluster.

    @property
    def own_state(self) -> DatabaseState:
        return self.states[self.name]

    @property
    def primaries(self) -> dict[str, str]:
        """The nodes in a primary component, mapped to their cluster UUID."""
        return {name: state.uuid for name, state in self.states.items() if state.kind == "primary"}

    def list_nodes_in_state(self, *kinds: str) -> list[str]:
        """Return the nodes whose state is one of ``kinds``, in inventory order."""
        return [name for name in self.order if name in self.states and self.states[name].kind in kinds]


@dataclass(frozen=True)
class Decision:
    """The keeper's next action, with a sentence that gives the reason.

    ``action`` is one of nothing, start, rejoin, stop, recover, claim and bootstrap.
    """

    action: str
    reason: str


def _decide_no_action(reason: str) -> Decision:
    return Decision("nothing", reason)


def describe_unsettled_nodes(view: ClusterView) -> str:
    """Return why it is too early to act on a cluster that has no primary component.

    The result is empty if every node is a member, reports a known state and is not starting.
    """
    absent = [name for name in view.order if name not in view.members]
    if absent:
        return f"{', '.join(absent)} not in the cluster: it may have newer transactions, so nothing is bootstrapped"
    silent = [name for name in view.order if name not in view.states]
    if silent:
        return f"no recent news of the database on {', '.join(silent)}"
    if view.list_nodes_in_state("unknown"):
        return (
            "cannot read the state or position of the database on "
            f"{', '.join(view.list_nodes_in_state('unknown'))}, so nothing is bootstrapped: check journalctl -u "
            "mariadb there"
        )
    if view.list_nodes_in_state("primary", "starting", "bootstrapping"):
        return f"the database starts on {', '.join(view.list_nodes_in_state('primary', 'starting', 'bootstrapping'))}"
    return ""


def decide_next_action(view: ClusterView) -> Decision:
    """Return the action that this node's keeper should take now."""
    if view.own_state.kind == "primary":
        return _decide_no_action("the database is in the primary component")
    if view.primaries:
        return _decide_join(view)
    return _decide_cluster_recovery(view)


def _can_join(state: DatabaseState, uuid: str) -> bool:
    """Return True if grastate.dat names this cluster or none. After an interrupted copy, InnoDB may name any."""
    return state.uuid in (NO_HISTORY_UUID, uuid) or bool(state.doubt)


def _can_start(state: DatabaseState, uuid: str) -> bool:
    return state.kind in ("down", "claim") and state.will == "wants" and _can_join(state, uuid)


def _decide_join(view: ClusterView) -> Decision:  # noqa: PLR0911 (one return per case)
    own_state, name = view.own_state, view.name
    if len(set(view.primaries.values())) > 1:
        return _decide_no_action(
            f"{' and '.join(view.primaries)} are primary in different clusters: an administrator must decide"
        )
    uuid = next(iter(view.primaries.values()))
    if view.isolated >= REJOIN_TIMEOUT_SECONDS and own_state.uuid in (NO_HISTORY_UUID, uuid):
        # After a crash Galera waits without a timeout, and may never retry a first connection that failed.
        return Decision(
            "stop", f"stopped to start it again: a minute without a connection to {', '.join(view.primaries)}"
        )
    if own_state.kind not in ("down", "claim", "outside"):
        return _decide_no_action(
            f"the database is {own_state.kind} and {', '.join(view.primaries)} primary: waiting for Galera"
        )
    if not _can_join(own_state, uuid):
        return _decide_no_action(
            f"the data here belong to the cluster {own_state.uuid or 'none'}, but the primary component is {uuid}: "
            "not joined"
        )
    if own_state.will == "held":
        return _decide_no_action("waiting before the next attempt to start the database")
    busy_nodes = [node for node in view.list_nodes_in_state("starting", "waiting", "bootstrapping") if node != name]
    if own_state.kind == "outside":
        if view.outside < REJOIN_TIMEOUT_SECONDS or busy_nodes:
            return _decide_no_action("the database is outside the primary component; waiting a minute for Galera")
        return Decision("rejoin", f"restarted: a minute outside the primary component of {', '.join(view.primaries)}")
    if own_state.will == "left":
        return _decide_no_action("an administrator stopped the database here, so it is left alone")
    earlier_nodes = [node for node in view.order[: view.order.index(name)] if node in view.states]
    busy_nodes += [node for node in earlier_nodes if _can_start(view.states[node], uuid)]
    if busy_nodes:
        return _decide_no_action(f"one at a time: {', '.join(busy_nodes)} first")
    return Decision("start", f"started: {', '.join(view.primaries)} is primary")


def _decide_cluster_recovery(view: ClusterView) -> Decision:
    own_state = view.own_state
    obstacle = describe_unsettled_nodes(view)
    if not obstacle:
        obstacle = _describe_bootstrap_blocker(view)
    if obstacle:
        return _decide_no_action(obstacle)
    running_nodes = view.list_nodes_in_state(*RUNNING_NON_PRIMARY_KINDS)
    grace_seconds = SELF_RECOVERY_GRACE_SECONDS if running_nodes else ALL_DOWN_GRACE_SECONDS
    if view.settled < grace_seconds:
        return _decide_no_action("no primary component; waiting for Galera to recover by itself")
    if own_state.kind in RUNNING_NON_PRIMARY_KINDS:
        return Decision("stop", "stopped to read its position: every node is up, but Galera does not recover by itself")
    if own_state.kind == "down" and own_state.seqno is None:
        return Decision("recover", "its position is read from disk")
    stopped_nodes = view.list_nodes_in_state("down", "claim")
    positions = {
        name: state
        for name in stopped_nodes
        if (state := view.states[name]).seqno is not None and state.uuid != NO_HISTORY_UUID
    }
    if len(positions) < len(view.order):
        without_position = [node for node in view.order if node not in positions]
        return _decide_no_action(f"waiting for the position of {', '.join(without_position)}")
    return _decide_bootstrap(view, positions)


def _describe_bootstrap_blocker(view: ClusterView) -> str:
    cluster_uuids = {view.states[name].uuid for name in view.order if view.states[name].kind != "unknown"}
    if len(cluster_uuids - {NO_HISTORY_UUID}) > 1 or "" in cluster_uuids:  # recovery replaces a zero UUID
        uuid_listing = ", ".join(f"{name}: {view.states[name].uuid or 'none'}" for name in view.order)
        return f"the nodes have data of different clusters ({uuid_listing}): an administrator must decide"
    without_position = []
    for node in view.list_nodes_in_state("down"):
        state = view.states[node]
        if state.seqno is None and state.will == "left":
            without_position.append(node)
    if without_position:
        return (
            f"an administrator stopped the database on {', '.join(without_position)}, "
            "and its position is not on disk: it is left alone"
        )
    return ""


def _decide_bootstrap(view: ClusterView, positions: Mapping[str, DatabaseState]) -> Decision:
    highest_seqno = max(state.seqno or 0 for state in positions.values())
    most_advanced = [name for name in view.order if positions[name].seqno == highest_seqno]
    intact = [node for node in most_advanced if not positions[node].doubt]
    eligible = intact or [node for node in most_advanced if positions[node].doubt == "interrupted"]
    if not eligible:
        return _decide_no_action(
            f"{', '.join(most_advanced)} is the most advanced (seqno {highest_seqno}), but its data may be incomplete "
            "or inconsistent: an administrator must decide"
        )
    candidates = [node for node in eligible if positions[node].will == "wants"]
    candidates.sort(key=lambda node: not positions[node].safe)
    if not candidates:
        if all(positions[node].will == "left" for node in eligible):
            explanation = "was stopped by an administrator"
        else:
            explanation = "is waiting before its next attempt"
        return _decide_no_action(
            f"{', '.join(eligible)} is the most advanced (seqno {highest_seqno}) and {explanation}"
        )
    if candidates[0] != view.name:
        return _decide_no_action(f"{candidates[0]} bootstraps: the most advanced (seqno {highest_seqno})")
    other_claimants = [node for node in view.list_nodes_in_state("claim") if node != view.name]
    if other_claimants:
        return _decide_no_action(f"{', '.join(other_claimants)} is about to bootstrap")
    if view.own_state.kind != "claim" or not view.confirmed:
        return Decision("claim", f"most advanced of all (seqno {highest_seqno}): about to bootstrap")
    return Decision(
        "bootstrap", f"bootstraps: every node answered, none runs, none is more advanced (seqno {highest_seqno})"
    )
