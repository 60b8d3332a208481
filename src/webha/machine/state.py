"""Types that describe the observed state of a Debian machine."""

import re
from dataclasses import dataclass

from webha.ground import probe
from webha.ground.conversions import JsonSerializable
from webha.machine.networkd import Link

ACTIVE_STATES = frozenset(
    ("active", "reloading", "inactive", "failed", "activating", "deactivating", "maintenance", "refreshing")
)


def parse_active_states(answer: probe.Answer) -> list[str]:
    """Parse the output of ``systemctl show -p ActiveState --value UNIT…`` into one state per unit.

    Raises ProbeError if the command failed or printed no state or an unknown one.
    """
    states = [line for line in answer.lines if " " not in line]  # the others are messages
    if not answer.ok or not states or not ACTIVE_STATES.issuperset(states):
        raise probe.ProbeError(f"no answer from systemd: {answer.text}")
    return states


def parse_properties(answer: probe.Answer) -> list[dict[str, str]]:
    """Parse the output of ``systemctl show`` into the properties of each unit. Messages are skipped."""
    blocks = (dict(re.findall(r"^(\w+)=(.*)$", block, re.MULTILINE)) for block in answer.text.split("\n\n"))
    units = list(filter(None, blocks))
    if answer.lines and not units:
        raise probe.ProbeError(f"no answer from systemd: {answer.text}")
    return units


def get_dpkg_lines(answer: probe.Answer) -> list[str]:
    """Return the output lines of dpkg or dpkg-query; raise ProbeError if the command failed."""
    if answer.status not in (0, 1):  # 1 means that dpkg does not know one of the packages
        raise probe.ProbeError(f"no answer from dpkg: {answer.text}")
    return answer.lines


@dataclass(frozen=True)
class Listener:
    """A listening socket and the name of its process.

    ``process`` is empty if it is not visible, and ``address`` is empty if it was not reported.
    """

    port: int
    process: str
    protocol: str = "tcp"
    address: str = ""

    @property
    def is_non_loopback(self) -> bool:
        """True if the socket is known to listen on an address other than loopback."""
        return bool(self.address) and not self.address.startswith(("127.", "[::1]"))


@dataclass(frozen=True)
class VipNetwork(JsonSerializable):
    """The properties of a machine's network that decide whether ARP can move the virtual IP."""

    router: str | None = None  # the router through which the virtual IP is reached; None if it is on the link
    flags: tuple[str, ...] | None = ()  # of the virtual IP's interface, as ip(8) prints them; None if it is missing
    addresses: tuple[str, ...] = ()  # the IPv4 addresses of that interface
    vendor: str = ""  # the machine's vendor, which names the cloud on a cloud's VM


@dataclass(frozen=True)
class Machine(JsonSerializable):
    """The state of one machine before the deploy.

    ``root`` is true if commands run as root, and ``hardware`` holds the MAC addresses of its interfaces.
    """

    system: str
    release: int | None
    root: bool
    ram_mb: int
    disk_mb: int  # free space on / or /var, whichever is less
    clock_offset: float  # the node's clock minus the control machine's, in seconds
    addresses: tuple[str, ...]
    hardware: tuple[str, ...]
    listeners: tuple[Listener, ...]
    vip_holder: str | None  # MAC address of another machine that answers for the virtual IP, if any
    vip_link: Link | None = None  # the device that has or would get the virtual IP; None if unknown
    reboot_time: str | None = None  # when unattended-upgrades reboots it ("now", "02:00"); None if never
    blank_files: tuple[str, ...] = ()  # managed files that are empty or have only NUL bytes


@dataclass(frozen=True)
class FileState(JsonSerializable):
    """The state of one file; ``mode``, ``owner`` and ``sha256`` are None if it does not exist."""

    mode: str | None  # in octal, as stat(1) prints it: 644
    owner: str | None  # user and group: root:root
    sha256: str | None  # checksum of the content
    ours: bool = True  # True if its first lines contain the managed-file header
    blank: bool = False  # True if it is empty or has only NUL bytes, as after a power cut

    @property
    def is_foreign(self) -> bool:
        """True if the file has content that this package did not write."""
        return self.exists and not (self.ours or self.blank)

    @property
    def exists(self) -> bool:
        """True if the path is a regular file or a link to one."""
        return self.sha256 is not None


@dataclass(frozen=True)
class PackageState(JsonSerializable):
    """The queried packages that are fully installed, and any traces of an interrupted installation.

    ``interrupted`` means that dpkg has unfinished work. ``start_blocked`` means that the policy-rc.d that blocks
    service starts is still in place.
    """

    installed: frozenset[str]
    interrupted: bool
    start_blocked: bool


@dataclass(frozen=True)
class UnitState(JsonSerializable):
    """The current state of one systemd unit.

    ``active`` is its ActiveState and ``enabled`` its UnitFileState. ``stale`` means that it needs a daemon-reload.
    """

    loaded: bool
    active: str
    enabled: str
    stale: bool


@dataclass(frozen=True)
class DaemonState(JsonSerializable):
    """The state of a managed daemon's unit, and the digests of its program and unit file.

    ``configured`` is the digest of the files on disk, and ``running`` is the digest recorded when the daemon started.
    Each is None if it is not available.
    """

    active: str
    enabled: str
    configured: str | None
    running: str | None
