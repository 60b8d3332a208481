"""Upgrade this node from one Debian release to the next.

The next run resumes an interrupted upgrade. os-release, dpkg and apt show what is left to do, and the upgrade record
shows during which boot the packages were installed.
"""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from shutil import disk_usage

from webha_node import sql
from webha_node.commands import run, said
from webha_node.files import replace
from webha_node.upkeep import (
    boot_loader,
    interface_names,
    pacemaker,
    packages,
    php,
    pool,
    service,
    services,
    sources,
    transfer,
)
from webha_node.upkeep.values import UpkeepError, Values

RELEASE, BOOT = Path("/etc/os-release"), Path("/proc/sys/kernel/random/boot_id")
RECORD = Path("/var/lib/webha/upgrade")
# Debian's unit runs mariadb-upgrade after each start (debian-start). This drop-in disables that until no node runs the
# old version any more.
HELD = Path("/etc/systemd/system/mariadb.service.d/00-webha-upgrade.conf")
_HELD = f"# {sources.OURS} (tasks/upgrade.py), until all nodes have the same Debian: no mariadb-upgrade.\n[Service]\nExecStartPost=\n"
DISKS = ("/", "/usr", "/var")
BASE = "base-files"  # installed on every Debian system; identifies the release
SYSCTL, READ = Path("/etc/sysctl.conf"), Path("/etc/sysctl.d/99-sysctl.conf")
CRYPTTAB = Path("/etc/crypttab")
_TRAFFIC = (
    "SELECT variable_value FROM information_schema.global_status WHERE variable_name IN "
    "('UPTIME','WSREP_RECEIVED_BYTES','WSREP_REPLICATED_BYTES') ORDER BY variable_name; SELECT @@wsrep_provider_options"
)
HOUR = 3600
_UNITS = {"": 1, "K": 2**10, "M": 2**20, "G": 2**30, "T": 2**40}


def release() -> str:
    """Return the codename of this node's Debian release."""
    match = re.search(r"^VERSION_CODENAME=\"?(\w+)", RELEASE.read_text(), re.MULTILINE)
    return match[1] if match else ""


def examine(_: Values, to: str) -> str:
    """Return, as JSON, the facts that decide if this node can be upgraded to the release ``to``."""
    current_release = release()
    packages.refresh_lists()
    bytes_per_hour, gcache_bytes = traffic(sql.ask(_TRAFFIC).stdout)
    facts = {
        "release": current_release,
        "begun": RECORD.exists(),
        "free": min(disk_usage(path).free for path in DISKS) // 2**20,
        "boot": disk_usage("/boot").free // 2**20,
        "boot_loader": boot_loader.find_problem(),
        "held": (said("apt-mark", "showhold", seconds=60) or "").split(),
        "newer": packages.pending() if current_release != to and not RECORD.exists() else [],
        "hour": bytes_per_hour,
        "kept": gcache_bytes,
    }
    return json.dumps(facts)


def traffic(text: str) -> tuple[int, int | None]:
    """Return the cluster's average bytes written per hour, and the size of Galera's gcache in bytes.

    The gcache holds the writes that a node missed while it was down. The result is ``(0, None)`` if the query's output
    lacks these values.
    """
    lines = text.splitlines()
    gcache_match = re.search(r"gcache\.size = (\d+)([KMGT]?)", text)
    if gcache_match is None or len(lines) < 4 or not all(line.isdigit() for line in lines[:3]):  # noqa: PLR2004  # three numbers, then the provider options
        return 0, None
    uptime, *written = map(int, lines[:3])
    return sum(written) * HOUR // max(uptime, HOUR), int(gcache_match[1]) * _UNITS[gcache_match[2]]


def begin(_: Values, to: str) -> str:
    """Record that the cluster is being upgraded to the release ``to``, and patch the SST script.

    The record tells the guards and the status task that nodes on two releases are expected.
    """
    if not RECORD.exists():
        RECORD.parent.mkdir(parents=True, exist_ok=True)
        replace(RECORD, f"# {sources.OURS} (tasks/upgrade.py): this cluster is being upgraded.\nto {to}\n")
    transfer.understood()
    return ""


def move(values: Values, to: str) -> str:
    """Upgrade this node to the Debian release ``to``, and return it to service.

    Return ``reboot`` if the machine must be rebooted first.
    """
    was_interrupted = packages.unfinished()
    if was_interrupted and "\nboot " not in RECORD.read_text():
        raise UpkeepError(
            "packages of this node are installed by half: dpkg --configure -a, then apt-get --fix-broken install"
        )
    if was_interrupted or release() != to or packages.pending(packages.TO_THE_NEXT):
        with _sources_of(to):
            packages.refresh_lists()
            if not was_interrupted:
                _prepare(to)
            if pacemaker.view() is None:  # a DC with a newer Pacemaker does not let an older node join
                print("Pacemaker does not run here, so the node serves nobody", flush=True)
            else:
                service.leave(values, f"upgrade to Debian {to}")
        _hold()
        _installs_in(BOOT.read_text().strip())
        services.stop_database_cleanly()
        interface_names.pin_names()
        print("installing: there is no way back for this node from here on", flush=True)
        packages.moved("systemd-cryptsetup" if _settings(CRYPTTAB) else "")
        php.use_newest_version()
        if release() != to:
            raise UpkeepError(
                f"apt has ended, but this node still runs {release()}: 'apt-cache policy {BASE}' says why"
            )
    if "\nboot " in RECORD.read_text():  # also after an interruption just after apt has finished
        _keep_sysctl_settings()
        boot_loader.update_arm64_cloud_loader()
    if BOOT.read_text().strip() in RECORD.read_text():
        print("the machine restarts", flush=True)
        return "reboot"
    return service.back(values)


@contextmanager
def _sources_of(to: str) -> Iterator[None]:
    """Switch apt's sources to the release ``to``, and restore them if the block raises UpkeepError."""
    if not sources.archives():  # apt's lists belong to other sources
        packages.refresh_lists()
    original_contents, disabled_uris = sources.switch(sources.BEFORE[to], to)
    try:
        yield
    except UpkeepError:
        sources.put_back(original_contents)
        with suppress(UpkeepError):
            packages.refresh_lists()
        raise
    if disabled_uris:
        print(f"apt sources that are not Debian's are switched off: {', '.join(disabled_uris)}", flush=True)


def _prepare(to: str) -> None:
    """Do the steps of the upgrade that can fail or take long while the node is still in service."""
    if release() != to and BASE not in packages.pending(packages.TO_THE_NEXT):
        raise UpkeepError(
            f"apt's sources bring no Debian {to}: is there a pin (/etc/apt/preferences.d), or a mirror that does not have it?"
        )
    print(f"fetching the packages of {to}", flush=True)
    packages.fetched()


def _settings(file: Path) -> bool:
    """Return True if the file has a line that is neither blank nor a comment."""
    lines = file.read_text().splitlines() if file.exists() else ()
    return any(line.strip() and line.strip()[0] not in "#;" for line in lines)


def _keep_sysctl_settings() -> None:
    """Keep /etc/sysctl.conf in effect after the upgrade.

    Debian 13's procps moves an edited file aside, and systemd reads only sysctl.d.
    """
    moved_aside = SYSCTL.with_name(f"{SYSCTL.name}.dpkg-bak")
    if not SYSCTL.exists() and _settings(moved_aside):
        moved_aside.rename(SYSCTL)
    if _settings(SYSCTL) and not READ.exists():
        READ.symlink_to(SYSCTL)


def _hold() -> None:
    HELD.parent.mkdir(parents=True, exist_ok=True)
    replace(HELD, _HELD)
    run("systemctl", "daemon-reload", seconds=60)


def _installs_in(boot_id: str) -> None:
    """Record the boot during which the packages are installed; they take effect after the next boot."""
    text = re.sub(r"^boot .*\n", "", RECORD.read_text(), flags=re.MULTILINE)
    replace(RECORD, f"{text}boot {boot_id}\n")


def settle(_: Values) -> str:
    """Run the steps that had to wait until all nodes were upgraded, unless they are already done."""
    if not RECORD.exists() and not HELD.exists():
        return ""
    HELD.unlink(missing_ok=True)
    run("systemctl", "daemon-reload", seconds=60)
    process = run(
        "mariadb-upgrade", "--defaults-extra-file=/etc/mysql/debian.cnf", "--version-check", "--silent", seconds=HOUR
    )
    if process.returncode != 0 and "already upgraded" not in process.stdout + process.stderr:
        output = " ".join((process.stderr or process.stdout).split()[-40:])
        raise UpkeepError(f"mariadb-upgrade failed: {output}")
    pool.raised()
    interface_names.remove_unneeded_pins()
    RECORD.unlink(missing_ok=True)
    return ""
