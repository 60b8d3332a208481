"""What the status is made of: what one node said, what should be, and the layers' verdicts as one report."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from webha.backup.state import Points
from webha.cluster.state import Page, Peer
from webha.firewall.state import Firewall
from webha.galera.state import Member
from webha.gluster.state import Store
from webha.ground.forms import AsJson
from webha.lock.decisions import Holding, line
from webha.lock.state import Entry, Notes
from webha.machine.state import Machine
from webha.secrets.certificates import Certificate
from webha.settings.schema import Settings
from webha.site.places import Astray
from webha.site.state import Site, Volume
from webha.site.tables import Unfit
from webha_node.watch.state import Failover

LINES = 3  # of the journal, on the screen
SLOW = 1.0  # seconds to say what time it is; an ordinary node needs a tenth, with all other questions beside it


class Watched(NamedTuple):
    """A unit: whether it is active (None: its layer tells), and what systemd says of its start at boot (UnitFileState)."""

    active: bool | None
    boot: str


@dataclass(frozen=True)
class System:
    """What the machine itself says: its disks and systemd."""

    disks: Mapping[str, int] | None = None  # file system that system, data or logs lie on to per cent in use
    read_only: tuple[str, ...] | None = None  # those that cannot be written
    failed: tuple[str, ...] | None = None  # systemd units
    daemons: Mapping[str, Watched] | None = None  # units, our own and those of the stack
    pace: float | None = None  # seconds until it said what time it is, beside all other questions

    @property
    def slow(self) -> bool:
        """Whether the node has too little of a processor to answer as others do."""
        return self.pace is not None and self.pace >= SLOW


@dataclass(frozen=True)
class Copies:
    """The volume's bricks."""

    bricks: Mapping[str, bool] | None = None  # brick (``node:/path``) to whether it serves
    heal: int | None = None  # files that a brick still owes the others


@dataclass(frozen=True)
class Apache:
    """The node's own web server."""

    health: str | None = None  # the health page's words (``ready``)
    refused: str | None = None  # what Apache refuses of the configuration on disk, empty: nothing
    handed: bool | None = None  # systemd's unit of Apache is the cluster's
    certificate: tuple[Certificate, ...] | None = None  # the site's and those that sign it, as on disk
    served: tuple[Certificate, ...] | None = None  # as the node's own Apache shows them
    is_overloaded: bool = False  # it turned visitors away within the last minute


@dataclass(frozen=True)
class Contents:
    """The site: its code, its database, and its files."""

    drupal: Site | None = None
    releases: Volume | None = None
    unfit: tuple[Unfit, ...] | None = None  # tables that hold up the cluster or are missing from it
    astray: tuple[Astray, ...] | None = None  # folders of the site that are not on the volume


@dataclass(frozen=True)
class Address:
    """The virtual IP, seen from the node; and the address of the next node in the inventory."""

    held: bool | None = None  # this node has it
    page: Page | None = None  # what answers there
    secure: Page | None = None  # the same over TLS
    claimants: tuple[str, ...] | None = None  # hardware addresses that answer for it, seen by a node without it
    neighbour: tuple[str, ...] = ()  # those that answer for the next node's address


@dataclass(frozen=True)
class Recorded:
    """What the node has written down."""

    runs: Notes | None = None  # the cluster's lock there, and the journal's last lines
    failovers: tuple[Failover, ...] | None = None  # the last that it knows of
    upgrade: bool | None = None  # an upgrade of the cluster to another Debian is under way


@dataclass(frozen=True)
class Seen(AsJson):
    """What one node said; None for what it did not say within its time."""

    machine: Machine | None = None
    system: System = System()
    firewall: Firewall | None = None
    galera: Member | None = None
    cluster: Peer | None = None
    gluster: Store | None = None
    copies: Copies = Copies()
    apache: Apache = Apache()
    site: Contents = Contents()
    vip: Address = Address()
    points: Points | None = None
    recorded: Recorded = Recorded()


@dataclass(frozen=True)
class Expected:
    """What the stack should be: the names of its nodes, and the settings."""

    names: tuple[str, ...]
    data: Settings


@dataclass(frozen=True)
class Layer(AsJson):
    """One layer: its ``problems``, sentences that begin with the node they are about; and ``state`` in a few words."""

    state: str
    problems: tuple[str, ...] = ()
    healthy: bool = field(init=False)

    def __post_init__(self) -> None:
        """Healthy is: no problem."""
        object.__setattr__(self, "healthy", not self.problems)


@dataclass(frozen=True)
class Report(AsJson):
    """All layers; who holds the cluster's lock, and the last of the journal, neither of which is a problem.

    As JSON: ``{"healthy": …, "layers": {"galera": {"healthy": …, "problems": […], "state": …}, …}, "lock": {"held": […],
    "unknown": […]}, "journal": […]}``.
    """

    layers: Mapping[str, Layer]
    lock: Holding = field(default_factory=Holding)
    journal: tuple[Entry, ...] = ()
    healthy: bool = field(init=False)

    def __post_init__(self) -> None:
        """Healthy is: every layer."""
        object.__setattr__(self, "healthy", all(layer.healthy for layer in self.layers.values()))

    def screen(self, now: float) -> str:
        """Return it for a person's screen."""
        lines = []
        for name, layer in self.layers.items():
            lines.append(f"{name:8} {'healthy' if layer.healthy else 'PROBLEM'}  {layer.state}".rstrip())
            lines += [f"{'':17}  - {problem}" for problem in layer.problems]
        lines += [f"{'lock':8} {sentence}" for sentence in self.lock.sentences(now)]
        lines += [f"{'journal':8} {line(entry)}" for entry in self.journal]
        return "\n".join(lines)
