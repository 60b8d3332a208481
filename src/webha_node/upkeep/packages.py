"""Debian's packages: which newer ones there are, and their upgrade, by which nothing but sshd is started, stopped or restarted."""

import re
import time
from collections.abc import Collection, Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from shutil import disk_usage

from webha_node.commands import run
from webha_node.files import replace
from webha_node.upkeep.values import UpkeepError

LOCKED = (
    600.0  # seconds to wait for another apt: its own option waits for dpkg alone, not for the lists and what is fetched
)
SPARE = 500 << 20  # bytes that have to be left beside what apt says that it needs
BLOCK = Path("/usr/sbin/policy-rc.d")
MARK = "webha: services stay down while their packages install"
DATABASE = re.compile(r"(mariadb-(server|plugin|backup)|galera-)")
_APT = (
    *("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=600", "-o", "Acquire::Retries=3"),
    *("-o", "Dpkg::Options::=--force-confdef", "-o", "Dpkg::Options::=--force-confold"),
)
WITHIN = ("upgrade", "--with-new-pkgs")  # of one release
TO_THE_NEXT = ("full-upgrade",)
# Without these there is no cluster, or no way to the machine.
NEEDED = (
    "apache2",
    "corosync",
    "galera-4",
    "glusterfs-client",
    "glusterfs-server",
    "libapache2-mod-php",
    "mariadb-server",
    "openssh-server",
    "pacemaker",
    "php",
    "php-fpm",
    "python3",
    "resource-agents",
)
# policy-rc.d gets the name of a service or its unit, and the action. Since 9.8 another program of OpenSSH's serves each login, which an sshd of
# before does not start: it lets nobody in until it is restarted. Who is logged in stays.
_BLOCK = f"""#!/bin/sh
# {MARK}
case " $* " in *" ssh "*|*" ssh.service "*) exit 0;; esac
exit 101
"""
_CONFIGURE = ("dpkg", "--configure", "-a", "--force-confdef", "--force-confold")
_NEEDS = re.compile(r"^After this operation, ([\d,.]+) ([kMG]?)B of additional disk space", re.MULTILINE)
_UNITS = {"": 1, "k": 1e3, "M": 1e6, "G": 1e9}  # apt's own
_LEFT = re.compile(r"^Errors were encountered while processing:\n((?: .+\n?)+)", re.MULTILINE)
_QUIET = {"DEBIAN_FRONTEND": "noninteractive", "NEEDRESTART_SUSPEND": "1", "APT_LISTCHANGES_FRONTEND": "none"}


def refresh_lists() -> None:
    """Fetch apt's lists, however recent they are: one fresh source says nothing about the others."""
    # Without this option a mirror that cannot be reached is only a warning, and the old lists stay (apt-get(8)).
    _call(*_APT, "--error-on=any", "update", seconds=1200)


def pending(how: Sequence[str] = WITHIN) -> list[str]:
    """Return the packages that an upgrade would install, new dependencies included, or finish installing."""
    unfinished_names = list_unfinished()
    repair = ("--fix-broken",) if unfinished_names else ()  # apt simulates nothing else while dependencies are unmet
    return sorted({*unfinished_names, *re.findall(r"^Inst (\S+) ", _simulated((*repair, *how)), re.MULTILINE)})


def _simulated(how: Sequence[str]) -> str:
    done = run("apt-get", "-s", *how, seconds=300)
    if done.returncode != 0:
        raise UpkeepError(f"apt cannot tell what it would upgrade: {_last(done.stderr)}")
    return done.stdout


def upgraded() -> None:
    """Upgrade; first finish what was cut off. A changed configuration file stays as it is."""
    with _no_starts():
        _finish_interrupted_run("--no-remove")
        _call(*_APT, *WITHIN, seconds=7200)
    if names := list_unfinished():
        raise UpkeepError(f"apt has ended, but {', '.join(names)} are not fully installed: see 'dpkg --audit'")


def _finish_interrupted_run(*options: str) -> None:
    # dpkg fails on packages whose dependencies were not unpacked yet. apt repairs those, and reports what remains.
    run(*_CONFIGURE, seconds=1800, env=_QUIET)
    _call(*_APT, *options, "--fix-broken", "install", seconds=7200)


def install(name: str) -> None:
    """Install one package without starting any service."""
    with _no_starts():
        _call(*_APT, "install", name, seconds=1800)


def is_installed(name: str) -> bool:
    """Whether the package's files are on this machine, configured or not."""
    return run("dpkg-query", "-W", "-f", "${db:Status-Abbrev}", name, seconds=60).stdout[1:2] not in ("", "n", "c")


def fetched() -> None:
    """Fetch the packages of the next release, and install nothing; refuse where it would remove what is needed, or fill the disk."""
    told = _simulated(TO_THE_NEXT)
    brought, removed = ({*re.findall(rf"^(?:{how}) (\S+) ", told, re.MULTILINE)} for how in ("Inst", "Remv|Purg"))
    if lost := sorted(removed & {*NEEDED}):
        raise UpkeepError(
            f"apt would remove {', '.join(lost)}: 'apt-get -s full-upgrade' with the next release's sources"
        )
    if lost := extensions_lost(brought, removed):
        raise UpkeepError(
            f"apt would remove {', '.join(lost)}, and nothing takes their place. If the site needs them, install the packages without "
            "a number first (php-soap for php8.2-soap), which bring the next PHP's. If it does not, remove them"
        )
    said = _call(*_APT, "--download-only", *TO_THE_NEXT, seconds=7200)
    needed, free = _needed(said), disk_usage("/usr").free
    if free < needed + SPARE:
        raise UpkeepError(
            f"the packages need {needed >> 20} MB more below /usr, where {free >> 20} MB are free: free some"
        )


def extensions_lost(brought: Collection[str], removed: Collection[str]) -> list[str]:
    """Return PHP's extensions that go, and do not come again under the next PHP's number."""
    kinds = {re.sub(r"^php\d+\.\d+-", "", one) for one in brought}
    numbered = (re.fullmatch(r"php\d+\.\d+-(.+)", one) for one in sorted(removed))
    return [one[0] for one in numbered if one is not None and one[1] not in kinds]


def _needed(said: str) -> int:
    """Return how many bytes apt says that its packages take besides those of now."""
    found = _NEEDS.search(said)
    return int(float(found[1].replace(",", "")) * _UNITS[found[2]]) if found else 0


def moved(besides: str = "") -> None:
    """Upgrade to the release that apt's sources name; first finish what was cut off. A changed configuration file stays as it is.

    ``besides``: a package that the machine needs there, and did not need before.
    """
    with _no_starts():
        _finish_interrupted_run()
        _call(*_APT, *TO_THE_NEXT, seconds=7200)
    if besides:
        install(besides)


def unfinished() -> bool:
    """Whether dpkg was cut off at its work, or packages miss others."""
    return bool(list_unfinished()) or run("apt-get", "-q", "check", seconds=300).returncode != 0


def list_unfinished() -> list[str]:
    """Return the packages that an interrupted dpkg has left behind."""
    done = run("dpkg-query", "-W", "-f", "${db:Status-Abbrev} ${Package}\\n", seconds=60)
    if done.returncode != 0:
        raise UpkeepError(f"dpkg-query cannot list the packages: {_last(done.stderr)}")
    # The second letter says what a package is: half-installed, unpacked, half-configured, or its triggers wait (dpkg-query(1)).
    return re.findall(r"^.[HUFWt]. (\S+)$", done.stdout, re.MULTILINE)


@contextmanager
def _no_starts() -> Generator[None]:
    """Keep the packages' scripts from touching a service (invoke-rc.d(8)): what runs goes on, with the old version.

    A block of somebody else's stays. One that a killed run left is ours by its mark, and goes at the end.
    """
    if not BLOCK.exists():
        replace(BLOCK, _BLOCK, 0o755)
    try:
        yield
    finally:
        unblock()


def unblock() -> None:
    with suppress(OSError):
        if MARK in BLOCK.read_text():
            BLOCK.unlink()


def _call(*words: str, seconds: float) -> str:
    """Return what a command printed; wait while another apt is at work. Raises UpkeepError with its last words, and the packages that failed."""
    end = time.monotonic() + LOCKED
    while "Could not get lock" in (done := run(*words, seconds=seconds, env=_QUIET)).stderr and time.monotonic() < end:
        time.sleep(5)
    if done.returncode != 0:
        left = _LEFT.search(done.stdout) or _LEFT.search(done.stderr)
        at = f" at {', '.join(left[1].split())}" if left else ""
        raise UpkeepError(
            f"'{words[0]} {words[-1]}' failed{at}: {_last(done.stderr or done.stdout)} (/var/log/apt/term.log)"
        )
    return done.stdout


def _last(text: str) -> str:
    return " ".join([line.strip() for line in text.splitlines() if line.strip()][-3:])
