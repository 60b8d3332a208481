"""What the watch sees of its node, cheap things often and expensive ones rarely. Each look may hang, and then only it is unknown."""

import os
import re
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Generic, TypeVar

from webha_node.backup import moment, record
from webha_node.commands import run, said

T = TypeVar("T")
# What the system, the database, the logs and the volume lie on.
FOLDERS = ("/", "/usr", "/var", "/var/lib", "/var/log", "/var/tmp", "/var/lib/mysql", "/var/lib/glusterd")  # noqa: S108 (names)
STALE = 3  # times its interval after which a look that did not end says nothing any more
SLACK = 15.0  # seconds more
SOON = 60.0  # seconds until what was not seen is looked at again, at most
OVERLOAD_MARKER = Path("/run/webha-php/overloaded")  # prepend.php touches it when a request gets no PHP worker
OVERLOAD_SECONDS = 60
_EXPIRES = re.compile(r"notAfter=(.+)")
_ANSWER = re.compile(r"reply from \S+ \[([0-9a-f:]+)\]")


class Look(Generic[T]):
    """``ask`` again and again in a thread of its own, ``every`` so many seconds."""

    def __init__(self, ask: Callable[[], T | None], every: float) -> None:
        """Nothing is known yet."""
        self.ask, self.every = ask, every
        self._found: T | None = None
        self._at, self._said = float("-inf"), ""

    def start(self) -> None:
        """Begin."""
        threading.Thread(target=self._repeat, daemon=True).start()

    def once(self) -> None:
        """Look; what cannot be seen is unknown."""
        found, why = None, ""
        try:
            found = self.ask()
        except (OSError, ValueError, KeyError, TypeError, subprocess.SubprocessError) as error:
            why = f"unknown for now: {error}"
        if why and why != self._said:
            print(why, flush=True)
        self._found, self._at, self._said = found, time.monotonic(), why

    def _repeat(self) -> None:
        while True:
            self.once()
            time.sleep(self.every if self._found is not None else min(self.every, SOON))

    def found(self) -> T | None:
        """Return what was seen last; None where that is too long ago."""
        return self._found if time.monotonic() - self._at <= STALE * self.every + SLACK else None


def free(folders: Iterable[str]) -> dict[str, float]:
    """Return the free part of each file system that these folders lie on, under the first folder that is there."""
    found: dict[int, tuple[str, float]] = {}
    for folder in folders:
        try:
            there, disk = Path(folder).stat(), os.statvfs(folder)
        except FileNotFoundError:
            continue
        room = disk.f_blocks - disk.f_bfree + disk.f_bavail  # without what is kept for root, as df(1) counts
        # What the unit hides is an empty folder of /run without any permission (systemd.exec(5), InaccessiblePaths=).
        if there.st_dev not in found and room and there.st_mode & 0o777:
            found[there.st_dev] = folder, round(disk.f_bavail / room, 4)
    return dict(found.values())


def mounted(root: str, mounts: str) -> bool:
    """Whether the docroot is GlusterFS, by /proc/mounts."""
    return any(line.split()[1:3] == [root, "fuse.glusterfs"] for line in mounts.splitlines())


def connected(root: str) -> tuple[int, int] | None:
    """Return to how many bricks the docroot's client is connected, and how many there are: it says so in a folder of the mount that only exists when it is named."""
    for told in sorted(Path(root, ".meta/graphs/active").glob("*-replicate-*/private")):
        if children := re.findall(r"^child_up\[\d+\] = (-?\d+)", told.read_text(), re.MULTILINE):
            return children.count("1"), len(children)
    return None


def to_heal(brick: str) -> int | None:
    """Return how many files this brick has and another one lacks: what ``gluster volume heal VOLUME statistics heal-count`` counts, without glusterd and its lock."""
    index = Path(brick, ".glusterfs/indices/xattrop")
    return sum(not one.startswith("xattrop-") for one in os.listdir(index)) if index.is_dir() else None  # noqa: PTH208 (names alone)


def points(root: str) -> Mapping[str, object]:
    """Return what the cluster remembers of its restore points. Raises OSError where the volume is not there."""
    if not Path(root).is_mount():
        raise FileNotFoundError(f"{root} is not mounted")
    return record.state(Path(root, moment.FOLDER))


def is_overloaded(now: float) -> bool:
    """Whether Apache has recently turned a visitor away. ``now`` is in seconds of the epoch."""
    try:
        return now - OVERLOAD_MARKER.stat().st_mtime < OVERLOAD_SECONDS
    except OSError:
        return False


def failed_units() -> tuple[str, ...] | None:
    """Return the units that systemd calls failed."""
    listed = said("systemctl", "list-units", "--failed", "--plain", "--no-legend", "--no-pager")
    return None if listed is None else failed_in(listed)


def failed_in(listed: str) -> tuple[str, ...]:
    """Return the units in systemctl's list, without logins: one that failed harms nothing, and stays listed."""
    names = (line.split()[0] for line in listed.splitlines() if line.strip())
    return tuple(name for name in names if not re.fullmatch(r"session-\w+\.scope", name))


def answering(vip: str) -> tuple[str, ...] | None:
    """Return the hardware addresses that answer for the virtual IP; none on the node that has it, which the others ask."""
    route = re.search(r" dev (\S+)", said("ip", "-4", "route", "get", vip) or "")
    if route is None:
        return None
    if route[1] == "lo":
        return ()
    # arping(8), -b: every request goes to all, so that a second machine hears it too. 1: fewer answers than requests.
    done = run("arping", "-b", "-c", "2", "-w", "2", "-I", route[1], vip)
    return tuple(sorted(set(_ANSWER.findall(done.stdout.lower())))) if done.returncode in (0, 1) else None


def expiry(name: str, port: int = 443) -> float | None:
    """Return when the certificate ends that this node's Apache shows for the host ``name``, in seconds of the epoch."""
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # it is looked at, not believed
    with (
        socket.create_connection(("127.0.0.1", port), timeout=10) as plain,
        context.wrap_socket(plain, server_hostname=name) as encrypted,
    ):
        certificate = encrypted.getpeercert(binary_form=True)
    done = subprocess.run(
        ("openssl", "x509", "-inform", "DER", "-noout", "-enddate"),
        input=certificate,
        capture_output=True,
        timeout=10,
        check=False,
    )
    found = _EXPIRES.search(done.stdout.decode(errors="replace"))
    return ssl.cert_time_to_seconds(found[1].strip()) if found else None
