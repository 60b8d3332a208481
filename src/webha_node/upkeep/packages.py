"""List and install Debian package upgrades without starting or stopping any service except sshd."""

import platform
import re
import time
from collections.abc import Collection, Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from shutil import disk_usage

from webha_node.system.commands import run
from webha_node.system.files import sync_file_system, write_atomically
from webha_node.upkeep import sources
from webha_node.upkeep.values import UpkeepError, require_success

# The wait for another apt. DPkg::Lock::Timeout covers only dpkg's lock, not the lists or downloads.
APT_LOCK_TIMEOUT_SECONDS = 600.0
SPARE_DISK_BYTES = 500 << 20  # must stay free on top of the space that apt says it needs
POLICY_RC_D = Path("/usr/sbin/policy-rc.d")
POLICY_MARKER = "webha: services stay down while their packages install"
DATABASE_PACKAGE_PATTERN = re.compile(r"(mariadb-(server|plugin|backup)|galera-)")
# Since MariaDB 12.3, Galera's scripts have a package of their own, which mariadb-server does not depend on
# (MDEV-30953).
GALERA_SCRIPT = Path("/usr/bin/galera_new_cluster")
GALERA_SCRIPTS_PACKAGE = "mariadb-server-galera"
_KERNEL_PATTERN = re.compile(r"linux-(image|headers|kbuild)-\d")
_APT_GET = (
    *("apt-get", "-q", "-y", "-o", "DPkg::Lock::Timeout=600", "-o", "Acquire::Retries=3"),
    *("-o", "Dpkg::Options::=--force-confdef", "-o", "Dpkg::Options::=--force-confold"),
)
UPGRADE_ARGS = ("upgrade", "--with-new-pkgs")  # stays within one Debian release
FULL_UPGRADE_ARGS = ("full-upgrade",)
# Without these packages, the cluster does not work or the machine cannot be reached.
ESSENTIAL_PACKAGES = (
    "apache2",
    "corosync",
    "galera-4",
    "glusterfs-client",
    "glusterfs-server",
    "mariadb-server",
    "openssh-server",
    "pacemaker",
    "php",
    "php-fpm",
    "python3",
    "resource-agents",
)
# policy-rc.d receives the name of a service or its unit, and the action. sshd is exempt: since OpenSSH 9.8 a separate
# program serves each login, and an older sshd that is still running admits nobody until it is restarted. Open sessions
# survive the restart.
_POLICY_SCRIPT = f"""#!/bin/sh
# {POLICY_MARKER}
case " $* " in *" ssh "*|*" ssh.service "*) exit 0;; esac
exit 101
"""
_DPKG_CONFIGURE = ("dpkg", "--configure", "-a", "--force-confdef", "--force-confold")
_DISK_SPACE_PATTERN = re.compile(r"^After this operation, ([\d,.]+) ([kMG]?)B of additional disk space", re.MULTILINE)
_BYTES_PER_UNIT = {"": 1, "k": 1e3, "M": 1e6, "G": 1e9}  # apt uses decimal units
_FAILED_PACKAGES_PATTERN = re.compile(r"^Errors were encountered while processing:\n((?: .+\n?)+)", re.MULTILINE)
_NONINTERACTIVE_ENV = {
    "DEBIAN_FRONTEND": "noninteractive",
    "NEEDRESTART_SUSPEND": "1",
    "APT_LISTCHANGES_FRONTEND": "none",
}


class _AptError(UpkeepError):
    """A failed apt command, with what it has printed."""

    def __init__(self, message: str, output: str) -> None:
        super().__init__(message)
        self.output = output


def refresh_lists() -> list[str]:
    """Update apt's package lists, however recent they are. One fresh source says nothing about the others.

    Return the sources that have failed. They must not hold up Debian's updates, so only Debian's own are an error.
    """
    debian_uris = sources.list_debian_archive_uris()
    try:
        # Without this option a mirror that cannot be reached is only a warning, and the old lists stay (apt-get(8)).
        _run_apt(*_APT_GET, "--error-on=any", "update", seconds=1200)
    except _AptError as error:
        failed = sorted({*re.findall(r"^Err:\d+ (\S+) ", error.output, re.MULTILINE)})
        if not failed or not debian_uris or any(sources.is_debian_uri(uri, debian_uris) for uri in failed):
            raise
        return failed
    return []


def list_foreign_php_packages() -> list[str]:
    """Return the installed PHP versions and extensions that are not Debian's."""
    pattern = "?narrow(?installed, ?not(?origin(^Debian))) ?name(^php[0-9])"
    output = run("apt-cache", "show", "--no-all-versions", pattern, seconds=60).stdout
    return sorted(re.findall(r"^Package: (\S+)", output, re.MULTILINE))


def list_pending_upgrades(apt_args: Sequence[str] = UPGRADE_ARGS) -> list[str]:
    """Return the packages that an upgrade would install or finish installing, with new dependencies."""
    unfinished_names = list_unfinished_packages()
    repair = ("--fix-broken",) if unfinished_names else ()  # apt simulates nothing else while dependencies are unmet
    return sorted({*unfinished_names, *re.findall(r"^Inst (\S+) ", _simulate_apt((*repair, *apt_args)), re.MULTILINE)})


def _simulate_apt(apt_args: Sequence[str]) -> str:
    process = run("apt-get", "-s", *apt_args, seconds=300)
    require_success(process, "apt cannot tell what it would upgrade", "see 'apt-get check'")
    return process.stdout


def install_upgrades() -> None:
    """Upgrade the packages within the Debian release, after finishing any interrupted installation.

    Modified configuration files are kept.
    """
    with _block_service_actions():
        _finish_interrupted_run("--no-remove")
        _run_apt(*_APT_GET, *UPGRADE_ARGS, seconds=7200)
        if not GALERA_SCRIPT.exists() and is_installed("mariadb-server"):
            _run_apt(*_APT_GET, "install", GALERA_SCRIPTS_PACKAGE, seconds=1800)
    if names := list_unfinished_packages():
        raise UpkeepError(f"apt has ended, but {', '.join(names)} are not fully installed: see 'dpkg --audit'")


def remove_unused_files() -> None:
    """Remove the downloaded packages, and the old kernels that apt considers unused. All other packages stay."""
    if list_unfinished_packages():  # the repair may need the downloads
        return
    _run_apt(*_APT_GET, "clean", seconds=300)
    unused = _simulate_removal("autoremove")
    kernels = sorted(name for name in unused if _KERNEL_PATTERN.match(name) and not name.endswith(platform.release()))
    if kernels and _simulate_removal("purge", *kernels) == set(kernels):
        print(f"removing old kernels: {' '.join(kernels)}", flush=True)
        _run_apt(*_APT_GET, "purge", *kernels, seconds=1800)


def _simulate_removal(*apt_args: str) -> set[str]:
    return set(re.findall(r"^(?:Remv|Purg) (\S+)", _simulate_apt(apt_args), re.MULTILINE))


def _finish_interrupted_run(*options: str) -> None:
    # dpkg fails on packages whose dependencies were not unpacked yet. apt repairs those, and reports what remains.
    run(*_DPKG_CONFIGURE, seconds=1800, env=_NONINTERACTIVE_ENV)
    _run_apt(*_APT_GET, *options, "--fix-broken", "install", seconds=7200)


def install_package(name: str) -> None:
    """Install one package without starting any service."""
    with _block_service_actions():
        _run_apt(*_APT_GET, "install", name, seconds=1800)


def is_installed(name: str) -> bool:
    """Return True if the package's files are on this machine, even if it is not configured."""
    return run("dpkg-query", "-W", "-f", "${db:Status-Abbrev}", name, seconds=60).stdout[1:2] not in ("", "n", "c")


def download_release_upgrade() -> None:
    """Download the packages of the next Debian release without installing them.

    Raises UpkeepError if the upgrade would remove essential packages or PHP extensions, or fill the disk.
    """
    simulation = _simulate_apt(FULL_UPGRADE_ARGS)
    installed, removed = (
        {*re.findall(rf"^(?:{action}) (\S+) ", simulation, re.MULTILINE)} for action in ("Inst", "Remv|Purg")
    )
    if lost := sorted(removed & {*ESSENTIAL_PACKAGES}):
        raise UpkeepError(
            f"apt would remove {', '.join(lost)}, which the cluster needs: to see why, run 'apt-get -s full-upgrade' "
            "with the next Debian release's sources"
        )
    if lost := find_lost_php_extensions(installed, removed):
        raise UpkeepError(
            f"apt would remove {', '.join(lost)}, and nothing takes their place. If the site needs them, install the "
            "packages without a version number first (php-soap for php8.2-soap), which bring the next PHP's. If it "
            "does not, remove them"
        )
    output = _run_apt(*_APT_GET, "--download-only", *FULL_UPGRADE_ARGS, seconds=7200)
    needed_bytes, free_bytes = _parse_needed_bytes(output), disk_usage("/usr").free
    if free_bytes < needed_bytes + SPARE_DISK_BYTES:
        raise UpkeepError(
            f"the packages need {needed_bytes >> 20} MB more below /usr, where {free_bytes >> 20} MB are free: "
            "free some"
        )


def find_lost_php_extensions(installed: Collection[str], removed: Collection[str]) -> list[str]:
    """Return the PHP extensions that are removed and not installed again for the next PHP version."""
    extension_names = {re.sub(r"^php\d+\.\d+-", "", package) for package in installed}
    matches = (re.fullmatch(r"php\d+\.\d+-(.+)", package) for package in sorted(removed))
    return [match[0] for match in matches if match is not None and match[1] not in extension_names]


def _parse_needed_bytes(output: str) -> int:
    """Return the additional disk space in bytes that apt's output says the packages need."""
    match = _DISK_SPACE_PATTERN.search(output)
    return int(float(match[1].replace(",", "")) * _BYTES_PER_UNIT[match[2]]) if match else 0


def install_release_upgrade(extra_package: str = "") -> None:
    """Upgrade to the Debian release in apt's sources, after finishing any interrupted installation.

    Modified configuration files are kept. ``extra_package`` is a package that the machine needs only on the new
    release.
    """
    with _block_service_actions():
        _finish_interrupted_run()
        _run_apt(*_APT_GET, *FULL_UPGRADE_ARGS, seconds=7200)
    if extra_package:
        install_package(extra_package)


def has_unfinished_install() -> bool:
    """Return True if dpkg was interrupted or packages have unmet dependencies."""
    return bool(list_unfinished_packages()) or run("apt-get", "-q", "check", seconds=300).returncode != 0


def list_unfinished_packages() -> list[str]:
    """Return the packages that an interrupted dpkg has left behind."""
    process = run("dpkg-query", "-W", "-f", "${db:Status-Abbrev} ${Package}\\n", seconds=60)
    require_success(process, "dpkg-query cannot list the packages")
    # The second letter is the package's status: half-installed, unpacked, half-configured, or waiting for triggers
    # (dpkg-query(1)).
    return re.findall(r"^.[HUFWt]. (\S+)$", process.stdout, re.MULTILINE)


@contextmanager
def _block_service_actions() -> Generator[None]:
    """Keep package scripts from starting or stopping services, with a policy-rc.d (invoke-rc.d(8)).

    Running services continue with their old version. A foreign policy-rc.d is left in place. One that a killed run left
    behind is recognised by its marker and removed at the end.
    """
    if not POLICY_RC_D.exists():
        write_atomically(POLICY_RC_D, _POLICY_SCRIPT, 0o755)
    try:
        yield
    finally:
        remove_managed_policy_rc_d()
    for folder in ("/etc", "/usr", "/var/lib"):  # dpkg does not sync the files that package scripts generate
        sync_file_system(Path(folder))


def remove_managed_policy_rc_d() -> None:
    with suppress(OSError):
        if POLICY_MARKER in POLICY_RC_D.read_text():
            POLICY_RC_D.unlink()


def _run_apt(*command: str, seconds: float) -> str:
    """Run an apt command and return its output, waiting while another apt holds the lock.

    Raises UpkeepError with the last lines of the output and the packages that failed.
    """
    deadline = time.monotonic() + APT_LOCK_TIMEOUT_SECONDS
    while (
        "Could not get lock" in (process := run(*command, seconds=seconds, env=_NONINTERACTIVE_ENV)).stderr
        and time.monotonic() < deadline
    ):
        time.sleep(5)
    if process.returncode != 0:
        failed_match = _FAILED_PACKAGES_PATTERN.search(process.stdout) or _FAILED_PACKAGES_PATTERN.search(
            process.stderr
        )
        location = f" at {', '.join(failed_match[1].split())}" if failed_match else ""
        lines = [line.strip() for line in (process.stderr or process.stdout).splitlines() if line.strip()]
        output = " ".join(lines[-3:])
        raise _AptError(
            f"'{command[0]} {command[-1]}' failed{location}: {output} (/var/log/apt/term.log)", process.stdout
        )
    return process.stdout
