"""This node's way from one Debian release to the next.

The next run resumes what was cut off: os-release, dpkg and apt say what is left to do, and the record in which boot packages were installed.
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
# Debian's unit runs mariadb-upgrade after each start (debian-start). It has to wait until no node has the old version any more.
HELD = Path("/etc/systemd/system/mariadb.service.d/00-webha-upgrade.conf")
_HELD = f"# {sources.OURS} (tasks/upgrade.py), until all nodes have the same Debian: no mariadb-upgrade.\n[Service]\nExecStartPost=\n"
DISKS = ("/", "/usr", "/var")
BASE = "base-files"  # of every Debian, which says the release
SYSCTL, READ = Path("/etc/sysctl.conf"), Path("/etc/sysctl.d/99-sysctl.conf")
CRYPTTAB = Path("/etc/crypttab")
_TRAFFIC = (
    "SELECT variable_value FROM information_schema.global_status WHERE variable_name IN "
    "('UPTIME','WSREP_RECEIVED_BYTES','WSREP_REPLICATED_BYTES') ORDER BY variable_name; SELECT @@wsrep_provider_options"
)
HOUR = 3600
_UNITS = {"": 1, "K": 2**10, "M": 2**20, "G": 2**30, "T": 2**40}


def release() -> str:
    """Return the name of this node's Debian."""
    found = re.search(r"^VERSION_CODENAME=\"?(\w+)", RELEASE.read_text(), re.MULTILINE)
    return found[1] if found else ""


def examine(_: Values, to: str) -> str:
    """Return as JSON what there is to know before this node may go to the release ``to``."""
    now = release()
    packages.refresh_lists()
    hour, kept = traffic(sql.ask(_TRAFFIC).stdout)
    found = {
        "release": now,
        "begun": RECORD.exists(),
        "free": min(disk_usage(one).free for one in DISKS) // 2**20,
        "boot": disk_usage("/boot").free // 2**20,
        "boot_loader": boot_loader.find_problem(),
        "held": (said("apt-mark", "showhold", seconds=60) or "").split(),
        "newer": packages.pending() if now != to and not RECORD.exists() else [],
        "hour": hour,
        "kept": kept,
    }
    return json.dumps(found)


def traffic(text: str) -> tuple[int, int | None]:
    """Return how many bytes the cluster writes in an hour, on average, and how many Galera keeps for a node that was away; None: not told."""
    lines = text.splitlines()
    kept = re.search(r"gcache\.size = (\d+)([KMGT]?)", text)
    if kept is None or len(lines) < 4 or not all(one.isdigit() for one in lines[:3]):  # noqa: PLR2004 (three numbers, the options)
        return 0, None
    uptime, *written = map(int, lines[:3])
    return sum(written) * HOUR // max(uptime, HOUR), int(kept[1]) * _UNITS[kept[2]]


def begin(_: Values, to: str) -> str:
    """Record that the cluster is on its way to the release ``to``: guards and status then take nodes of two releases for what they are."""
    if not RECORD.exists():
        RECORD.parent.mkdir(parents=True, exist_ok=True)
        replace(RECORD, f"# {sources.OURS} (tasks/upgrade.py): this cluster is being upgraded.\nto {to}\n")
    transfer.understood()
    return ""


def move(values: Values, to: str) -> str:
    """Bring this node to the release ``to`` and back into service; return ``reboot`` where the machine has to be started anew first."""
    cut = packages.unfinished()
    if cut and "\nboot " not in RECORD.read_text():
        raise UpkeepError(
            "packages of this node are installed by half: dpkg --configure -a, then apt-get --fix-broken install"
        )
    if cut or release() != to or packages.pending(packages.TO_THE_NEXT):
        with _sources_of(to):
            packages.refresh_lists()
            if not cut:
                _prepare(to)
            if pacemaker.view() is None:  # a coordinator of a newer version lets no older node in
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
    if "\nboot " in RECORD.read_text():  # also after an interruption just after apt's end
        _keep_sysctl_settings()
        boot_loader.update_arm64_cloud_loader()
    if BOOT.read_text().strip() in RECORD.read_text():
        print("the machine restarts", flush=True)
        return "reboot"
    return service.back(values)


@contextmanager
def _sources_of(to: str) -> Iterator[None]:
    """Have apt's sources name the release ``to``, and the former one again where something keeps the node from its upgrade."""
    if not sources.archives():  # the lists are of other sources
        packages.refresh_lists()
    before, off = sources.switch(sources.BEFORE[to], to)
    try:
        yield
    except UpkeepError:
        sources.put_back(before)
        with suppress(UpkeepError):
            packages.refresh_lists()
        raise
    if off:
        print(f"apt sources that are not Debian's are switched off: {', '.join(off)}", flush=True)


def _prepare(to: str) -> None:
    """Do all that can fail or take long while the node serves."""
    if release() != to and BASE not in packages.pending(packages.TO_THE_NEXT):
        raise UpkeepError(
            f"apt's sources bring no Debian {to}: is there a pin (/etc/apt/preferences.d), or a mirror that does not have it?"
        )
    print(f"fetching the packages of {to}", flush=True)
    packages.fetched()


def _settings(file: Path) -> bool:
    """Whether a file has lines that are no comments."""
    lines = file.read_text().splitlines() if file.exists() else ()
    return any(one.strip() and one.strip()[0] not in "#;" for one in lines)


def _keep_sysctl_settings() -> None:
    """Keep /etc/sysctl.conf in effect: Debian 13's procps moves an edited one aside, and systemd reads only sysctl.d."""
    moved_aside = SYSCTL.with_name(f"{SYSCTL.name}.dpkg-bak")
    if not SYSCTL.exists() and _settings(moved_aside):
        moved_aside.rename(SYSCTL)
    if _settings(SYSCTL) and not READ.exists():
        READ.symlink_to(SYSCTL)


def _hold() -> None:
    HELD.parent.mkdir(parents=True, exist_ok=True)
    replace(HELD, _HELD)
    run("systemctl", "daemon-reload", seconds=60)


def _installs_in(boot: str) -> None:
    """Record the boot in which packages were installed: their programs run from the next one on."""
    text = re.sub(r"^boot .*\n", "", RECORD.read_text(), flags=re.MULTILINE)
    replace(RECORD, f"{text}boot {boot}\n")


def settle(_: Values) -> str:
    """Do what had to wait until all nodes had the new release; nothing where that is done."""
    if not RECORD.exists() and not HELD.exists():
        return ""
    HELD.unlink(missing_ok=True)
    run("systemctl", "daemon-reload", seconds=60)
    done = run(
        "mariadb-upgrade", "--defaults-extra-file=/etc/mysql/debian.cnf", "--version-check", "--silent", seconds=HOUR
    )
    if done.returncode != 0 and "already upgraded" not in done.stdout + done.stderr:
        words = " ".join((done.stderr or done.stdout).split()[-40:])
        raise UpkeepError(f"mariadb-upgrade failed: {words}")
    pool.raised()
    interface_names.remove_unneeded_pins()
    RECORD.unlink(missing_ok=True)
    return ""
