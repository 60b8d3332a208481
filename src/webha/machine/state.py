"""A Debian machine as it was found."""

from dataclasses import dataclass

from webha.ground import probe
from webha.ground.forms import AsJson
from webha.machine.networkd import Link

ACTIVE_STATES = frozenset(
    ("active", "reloading", "inactive", "failed", "activating", "deactivating", "maintenance", "refreshing")
)


def active_states(answer: probe.Answer) -> list[str]:
    """Read ``systemctl show -p ActiveState --value UNIT…``, a word a unit. Raises ProbeError for what systemd did not say."""
    if not answer.ok or not answer.lines or not ACTIVE_STATES.issuperset(answer.lines):
        raise probe.ProbeError(f"systemd does not say: {answer.text}")
    return answer.lines


def dpkg_lines(answer: probe.Answer) -> list[str]:
    """Return the lines of dpkg or dpkg-query. Raises ProbeError where it did not come to an answer."""
    if answer.status not in (0, 1):  # 1: one of the packages is unknown to it
        raise probe.ProbeError(f"dpkg does not say: {answer.text}")
    return answer.lines


@dataclass(frozen=True)
class Listener:
    """A listening socket and the name of the process behind it (empty: not visible); ``address``: where it listens, empty: not told."""

    port: int
    process: str
    protocol: str = "tcp"
    address: str = ""

    @property
    def everywhere(self) -> bool:
        """Whether it listens at other addresses than the machine's own, too."""
        return bool(self.address) and not self.address.startswith(("127.", "[::1]"))


@dataclass(frozen=True)
class Machine(AsJson):
    """One machine before the deploy."""

    system: str
    release: int | None
    root: bool
    ram_mb: int
    disk_mb: int  # free below /var and /, the smaller one
    clock_offset: float  # its clock minus this control machine's, in seconds
    addresses: tuple[str, ...]
    hardware: tuple[str, ...]
    listeners: tuple[Listener, ...]
    vip_holder: str | None  # hardware address that answers for the vip from elsewhere; None: nobody does
    vip_link: Link | None = None  # the device that has the vip or would have it; None: not told
    reboot_time: str | None = None  # when unattended-upgrades reboots it ("now", "02:00"); None: it does not


@dataclass(frozen=True)
class FileState(AsJson):
    """One path; all None when absent."""

    mode: str | None  # as stat(1) has it: 644
    owner: str | None  # root:root
    sha256: str | None  # of its content
    ours: bool = True  # it says so in its first lines

    @property
    def exists(self) -> bool:
        """Whether there is a regular file (a link to one counts) at the path."""
        return self.sha256 is not None


@dataclass(frozen=True)
class PackageState(AsJson):
    """Which of the asked packages are installed and configured, and whether an interrupted install left traces."""

    installed: frozenset[str]
    interrupted: bool
    start_blocked: bool


@dataclass(frozen=True)
class UnitState(AsJson):
    """One systemd unit as systemd sees it now."""

    loaded: bool
    active: str
    enabled: str
    stale: bool


@dataclass(frozen=True)
class DaemonState(AsJson):
    """A daemon of ours: its unit, and digests of script and unit on disk (None: not there) and as it was started."""

    active: str
    enabled: str
    configured: str | None
    running: str | None
