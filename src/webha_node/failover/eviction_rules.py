"""When a node is faulty, when the others may shut it out, and when it returns (decision 0037)."""

import json
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field
from functools import lru_cache
from typing import NamedTuple

from webha_node.failover.vitals import DISK_HANGS, DISK_SLOW, NO_CPU
from webha_node.values import select_valid_values

DATABASE_STALLS, SILENT, BRICK_SLOW, ANSWERS_LATE = "database-stalls", "silent", "brick-slow", "answers-late"
PROOF_SECONDS = 20.0  # for which a readiness score lasts; webha-ready renews it every five seconds
FIRST_DELAY_SECONDS, MAX_DELAY_SECONDS = 30.0, 3600.0  # for which an evicted node must be free of symptoms


class Fault(NamedTuple):
    """A kind of fault."""

    description: str
    seconds: float  # for which the node alone must have had the symptom
    needs_victim: bool = False  # the symptom counts only while another node's writes are slow


FAULTS = {
    DISK_HANGS: Fault("its disk hangs", 5),  # as long as the pause that the cluster tolerates
    DISK_SLOW: Fault("its disk is very slow", 10),
    NO_CPU: Fault("it gets almost no CPU time", 8, needs_victim=True),
    DATABASE_STALLS: Fault("its database has stopped applying writes", 12),
    SILENT: Fault("its programs have stopped answering", 10, needs_victim=True),
    BRICK_SLOW: Fault("its brick is very slow", 12),
    ANSWERS_LATE: Fault("it answers very slowly over the network", 75),  # lost packets look the same for a while
}


@dataclass(frozen=True)
class Eviction:
    """The cluster's latest decision. Every node adopts the one with the highest serial number."""

    serial: int = 0
    node: str | None = None  # None if the last eviction has ended
    fault: str | None = None  # None for the administrator's eviction, which does not end when the node is healthy
    count: int = 0  # of recent automatic evictions

    @property
    def rank(self) -> tuple[int, bool, str]:
        """The order of decisions. Of two simultaneous ones, the end wins."""
        return self.serial, self.node is None, self.node or ""

    @property
    def delay(self) -> float:
        return min(FIRST_DELAY_SECONDS * 2.0 ** min(self.count - 1, 20), MAX_DELAY_SECONDS)

    def end(self) -> "Eviction":
        return Eviction(self.serial + 1, count=self.count)


@dataclass(frozen=True)
class Report:
    """The report on a node's health that its guard sends to the other guards."""

    symptoms: Mapping[str, float] = field(default_factory=dict)  # each with its duration in seconds
    proves_readiness: bool = True
    is_held_up: bool = False  # its writes to the volume are slow
    outliers: Mapping[str, float] = field(default_factory=dict)  # the node that they wait for, and since when
    vote: str = ""  # the node that it would evict
    eviction: Eviction = field(default_factory=Eviction)
    has_quorum: bool = False
    is_short_of_space: bool = False  # see webha_node.gluster.heal_pause
    # The rest is measured only while some node has trouble.
    is_busy: bool = True
    obstacle: str = "its state is not known yet"  # why it could not go on without another node
    pending: Mapping[str, int] | None = None  # the files that each node's brick lacks; None without a working brick
    may_serve: bool = True  # False if it is out of service, or has missed a command

    def encode(self) -> bytes:
        return f"{json.dumps(asdict(self))}\n".encode()


@lru_cache(maxsize=8)
def decode_report(line: bytes) -> Report | None:
    """Return the report, or None if it is invalid. Fields of a later version are ignored."""
    try:
        fields = json.loads(line)
        return Report(
            {kind: float(seconds) for kind, seconds in fields["symptoms"].items() if kind in FAULTS},
            bool(fields["proves_readiness"]),
            bool(fields["is_held_up"]),
            {name: float(seconds) for name, seconds in fields["outliers"].items()},
            str(fields["vote"]),
            Eviction(**select_valid_values(Eviction, fields["eviction"])),
            bool(fields["has_quorum"]),
            bool(fields["is_short_of_space"]),
            bool(fields["is_busy"]),
            str(fields["obstacle"]),
            fields["pending"] and {name: int(count) for name, count in fields["pending"].items()},
            bool(fields["may_serve"]),
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        return None


def list_symptoms(node: str, reports: Mapping[str, Report]) -> dict[str, float]:
    """Return the symptoms that a node reports, and those that all others see in it although it is not busy."""
    own, others = reports[node], [report for name, report in reports.items() if name != node]
    symptoms = dict(own.symptoms)
    if not own.is_busy and (seconds := min((other.outliers.get(node, 0) for other in others), default=0)):
        symptoms[ANSWERS_LATE] = seconds
        if node in own.outliers:  # its own requests do not cross the network
            symptoms[BRICK_SLOW] = min(seconds, own.outliers[node])
    return symptoms


def find_fault(node: str, reports: Mapping[str, Report], max_seconds: float = float("inf")) -> str | None:
    """Return the kind of the node's fault, or None. No symptom counts for longer than ``max_seconds``."""
    symptoms = list_symptoms(node, reports)
    has_victim = any(report.is_held_up for name, report in reports.items() if name != node)
    for kind, fault in FAULTS.items():
        if min(symptoms.get(kind, 0), max_seconds) >= fault.seconds and (has_victim or not fault.needs_victim):
            return kind
    return None


def find_obstacle(node: str, nodes: Collection[str], members: Collection[str], reports: Mapping[str, Report]) -> str:
    """Return why the other nodes could not go on without ``node``, or an empty string."""
    others = [name for name in nodes if name != node]
    if 2 * len(others) <= len(nodes):
        return "the other nodes are no majority"
    for name in others:
        if name not in members or name not in reports:
            return f"{name} is not in the cluster" if name not in members else f"{name} does not report its state"
        if reports[name].obstacle:
            return f"{name} could not take over: {reports[name].obstacle}"
    if not any(reports[name].may_serve for name in others):
        return "no other node may take the virtual IP"
    return _find_volume_obstacle({name: pending for name in others if (pending := reports[name].pending)})


def _find_volume_obstacle(heal_reports: Mapping[str, Mapping[str, int]]) -> str:
    """A write needs a majority of the bricks, so whatever a remaining brick lacks is noted on another remaining one."""
    brick_nodes = {name for pending in heal_reports.values() for name in pending}
    if 2 * len(heal_reports) <= len(brick_nodes) or not heal_reports:
        return "the volume would lose its majority"
    if all(any(pending.get(name) for pending in heal_reports.values()) for name in heal_reports):
        return "it may have the only copy of some files"
    return ""


def select_eviction(name: str, own: Eviction, reports: Mapping[str, Report]) -> Eviction:
    """Return the latest decision that the node ``name`` must follow. It never shuts itself out."""
    decisions = (report.eviction for report in reports.values() if report.eviction.node != name)
    return max((own, *decisions), key=lambda eviction: eviction.rank)
