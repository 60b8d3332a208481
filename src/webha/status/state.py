"""Data types of the status: one node's status, the expected configuration, and the report."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from webha.backup.state import BackupState
from webha.cluster.state import ClusterNodeState, PageResponse
from webha.firewall.state import Firewall
from webha.galera.state import GaleraNodeState
from webha.gluster.state import GlusterNodeState
from webha.ground.conversions import JsonSerializable
from webha.ground.problem import Problem
from webha.lock.decisions import ClusterLockStatus
from webha.lock.state import JournalEntry, NodeLockState
from webha.machine.state import Machine
from webha.secrets.certificates import Certificate
from webha.settings.schema import Settings
from webha.site.local_files import NodeLocalPath
from webha.site.served_files import ServedFiles
from webha.site.state import ReleaseState, SiteState
from webha.site.table_copies import TableCopies
from webha.site.tables import TableProblem
from webha_node.acme.report import AcmeReport
from webha_node.monitor.state import Failover
from webha_node.monitor.state import Problem as NodeProblem
from webha_node.site.updates.report import UpdateReport

JOURNAL_LINES = 3  # journal entries shown in the report
SITE_SEPARATOR = " | "  # between the sites' parts of a layer's state, each of which gets a line on the screen
SLOW_NODE_SECONDS = 1.0  # latency at which a node counts as slow; 0.1 s is normal while all other queries run


class UnitStatus(NamedTuple):
    """The state of one systemd unit.

    ``active`` is None if the unit's own layer checks whether it runs. ``boot`` is systemd's UnitFileState.
    """

    active: bool | None
    boot: str


@dataclass(frozen=True)
class Capacity:
    """The report of :mod:`webha_node.monitor.capacity`."""

    shortages: tuple[NodeProblem, ...] = ()
    users: Mapping[str, str] = field(default_factory=dict)  # what fills a file system, by "CODE DIRECTORY"


@dataclass(frozen=True)
class SystemStatus:
    """The state of a node's file systems and systemd units."""

    disks: Mapping[str, int] | None = None  # percent used, by mount point holding system, data or logs
    read_only: tuple[str, ...] | None = None  # directories that cannot be written to
    failed: tuple[str, ...] | None = None  # failed systemd units
    daemons: Mapping[str, UnitStatus] | None = None  # the project's own units and the stack's services, by name
    pace: float | None = None  # latency: seconds taken to read the uptime while all other queries ran
    capacity: Capacity | None = None


@dataclass(frozen=True)
class BrickStatus:
    """The state of the volume's bricks, as seen from one node."""

    bricks: Mapping[str, bool] | None = None  # whether each brick (``node:/path``) is online
    heal: int | None = None  # the number of files on this node's brick that another brick lacks
    lacking: Mapping[str, int] = field(default_factory=dict)  # those files' number, by the node of each brick


@dataclass(frozen=True)
class ApacheStatus:
    """The state of Apache on one node."""

    health: str | None = None  # text of the health page; ``ready`` if healthy
    refused: str | None = None  # error in the configuration on disk; empty if it is valid
    handed: bool | None = None  # whether Apache's systemd unit is managed by Pacemaker
    certificate: tuple[Certificate, ...] | None = None  # the site's certificate chain on disk
    served: tuple[Certificate, ...] | None = None  # the certificate chain that the local Apache serves
    is_overloaded: bool = False  # whether requests were rejected within the last minute
    acme: AcmeReport | None = None  # the report of webha-acme, if the site uses it
    running_php: Mapping[str, str] = field(default_factory=dict)  # the version, by site that has its own PHP-FPM


@dataclass(frozen=True)
class SiteStatus:
    """The state of the site's code, database and files."""

    drupal: SiteState | None = None
    releases: ReleaseState | None = None
    unfit: tuple[TableProblem, ...] | None = None  # tables that slow the cluster down or are not replicated
    astray: tuple[NodeLocalPath, ...] | None = None  # site directories that are not on the volume
    table_copies: TableCopies | None = None
    files: ServedFiles | None = None
    scan_age: int = 0  # seconds since the node ran the slow checks for astray, table_copies and files
    updates: UpdateReport | None = None


@dataclass(frozen=True)
class FurtherSiteStatus:
    """The state of a further site on one node."""

    site: SiteStatus = SiteStatus()
    points: BackupState | None = None
    is_running: bool | None = None  # whether its PHP-FPM runs
    is_overloaded: bool = False
    page_failure: str | None = None  # why its front page fails; empty if it works, or if this node is not active


@dataclass(frozen=True)
class VipStatus:
    """One node's view of the virtual IP and of the IP address of the next node in the inventory."""

    held: bool | None = None  # whether this node has the virtual IP
    page: PageResponse | None = None  # the HTTP response from the virtual IP
    secure: PageResponse | None = None  # the HTTPS response from the virtual IP
    claimants: tuple[str, ...] | None = None  # MAC addresses that answer for the virtual IP, if it is elsewhere
    neighbour: tuple[str, ...] = ()  # MAC addresses that answer for the next node's IP address
    health_url: int | None = None  # HTTP status of this node's health URL, if it has one; 0 if nothing answers
    link_problem: str | None = ""  # why visitors cannot reach this node through the virtual IP's own interface
    page_failure: str = ""  # why the first site's front page fails, if this node is active


@dataclass(frozen=True)
class NodeRecords:
    """The records stored on a node: deploy lock, journal, failovers and upgrade marker."""

    runs: NodeLockState | None = None  # the node's copy of the cluster lock, and the latest journal entries
    failovers: tuple[Failover, ...] | None = None  # the most recent failovers that the node knows of
    upgrade: bool | None = None  # whether an upgrade to another Debian release is in progress
    slow_node: str = ""  # the node for which this one's writes wait
    evicted_node: str = ""  # the node that this one shuts out
    fault: str = ""  # what is wrong with that node; empty after the administrator's eviction
    obstacle: str = ""  # why the slow node is not evicted


@dataclass(frozen=True)
class NodeStatus(JsonSerializable):
    """The status of all layers on one node. A part that was not reported in time is None."""

    machine: Machine | None = None
    system: SystemStatus = SystemStatus()
    firewall: Firewall | None = None
    galera: GaleraNodeState | None = None
    cluster: ClusterNodeState | None = None
    gluster: GlusterNodeState | None = None
    copies: BrickStatus = BrickStatus()
    apache: ApacheStatus = ApacheStatus()
    site: SiteStatus = SiteStatus()
    vip: VipStatus = VipStatus()
    points: BackupState | None = None
    recorded: NodeRecords = NodeRecords()
    further: Mapping[str, FurtherSiteStatus] = field(default_factory=dict)
    problems: tuple[NodeProblem, ...] | None = ()  # from the node's own checks


NodeStatuses = Mapping[str, NodeStatus]  # by name, for the nodes that answered


@dataclass(frozen=True)
class ExpectedStack:
    """The expected configuration of the stack: its node names and settings."""

    names: tuple[str, ...]
    data: Settings
    login_advice: Mapping[str, str] = field(default_factory=dict)  # by node, if its login failed for a known reason
    cloud_problems: tuple[Problem, ...] = ()  # what the control machine has found in OpenStack


@dataclass(frozen=True)
class LayerStatus(JsonSerializable):
    """The result of checking one layer.

    ``state`` is a short summary, and ``brief`` a shorter one for the screen. ``problems`` and ``notes`` have the
    sentences of the ``findings``. Notes do not affect health.
    """

    state: str
    findings: tuple[Problem, ...] = ()
    brief: str = field(default="", repr=False)
    problems: tuple[str, ...] = field(init=False)
    notes: tuple[str, ...] = field(init=False)
    healthy: bool = field(init=False)

    def __post_init__(self) -> None:
        """Drop repeated findings, and derive the other fields from the rest."""
        object.__setattr__(self, "findings", tuple(dict.fromkeys(self.findings)))
        object.__setattr__(self, "problems", tuple(str(found) for found in self.findings if not found.is_note))
        object.__setattr__(self, "notes", tuple(str(found) for found in self.findings if found.is_note))
        object.__setattr__(self, "healthy", not self.problems)


@dataclass(frozen=True)
class Diagnosis(JsonSerializable):
    """The most likely cause of the problems, and the next step.

    ``absent`` are the nodes that are down or not yet members. Their problems need no line of their own.
    """

    code: str
    cause: str
    step: str
    command: str
    absent: tuple[str, ...] = ()


@dataclass(frozen=True)
class Report(JsonSerializable):
    """The status report: the result for each layer, the cluster lock and the latest journal entries.

    The lock and the journal are informational and do not affect health.

    docs/status.md describes its JSON. The diagnosis is None if all is healthy. ``shown`` has each layer's findings
    as the screen lists them; it is empty if no node answers.
    """

    layers: Mapping[str, LayerStatus]
    lock: ClusterLockStatus = field(default_factory=ClusterLockStatus)
    journal: tuple[JournalEntry, ...] = ()
    diagnosis: Diagnosis | None = None
    shown: Mapping[str, tuple[Problem, ...]] = field(default_factory=dict, repr=False)
    slow_checks_age: int = 0  # in seconds
    healthy: bool = field(init=False)

    def __post_init__(self) -> None:
        """Mark the report as healthy if every layer is healthy."""
        object.__setattr__(self, "healthy", all(layer.healthy for layer in self.layers.values()))
