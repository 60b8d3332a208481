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

from webha_node.system import sql
from webha_node.system.boot import BOOT_ID_FILE
from webha_node.system.commands import capture_stdout, run
from webha_node.system.files import write_atomically
from webha_node.system.sizes import parse_size_bytes
from webha_node.upkeep import (
    boot_loader,
    interface_names,
    node_standby,
    pacemaker,
    packages,
    php,
    pool,
    services,
    sources,
    sst_patch,
)
from webha_node.upkeep.values import UpkeepError, Values

OS_RELEASE_FILE = Path("/etc/os-release")
UPGRADE_RECORD_FILE = Path("/var/lib/webha/upgrade")
# Debian's unit runs mariadb-upgrade after each start (debian-start). This drop-in disables that until no node runs the
# old version any more.
MARIADB_DROP_IN = Path("/etc/systemd/system/mariadb.service.d/00-webha-upgrade.conf")
_MARIADB_DROP_IN_TEXT = (
    f"# {sources.MANAGED_MARKER} (tasks/upgrade.py), until all nodes have the same Debian: no mariadb-upgrade.\n"
    "[Service]\nExecStartPost=\n"
)
FREE_SPACE_PATHS = ("/", "/usr", "/var")
BASE_PACKAGE = "base-files"  # installed on every Debian system; identifies the release
SYSCTL_CONF, SYSCTL_LINK = Path("/etc/sysctl.conf"), Path("/etc/sysctl.d/99-sysctl.conf")
CRYPTTAB = Path("/etc/crypttab")
_TRAFFIC_QUERY = (
    "SELECT variable_value FROM information_schema.global_status WHERE variable_name IN "
    "('UPTIME','WSREP_RECEIVED_BYTES','WSREP_REPLICATED_BYTES') ORDER BY variable_name; SELECT @@wsrep_provider_options"
)
HOUR_SECONDS = 3600


def read_codename() -> str:
    """Return the codename of this node's Debian release."""
    match = re.search(r"^VERSION_CODENAME=\"?(\w+)", OS_RELEASE_FILE.read_text(), re.MULTILINE)
    return match[1] if match else ""


def gather_upgrade_facts(_: Values, to: str) -> str:
    """Return, as JSON, the facts that decide if this node can be upgraded to the release ``to``."""
    current_release = read_codename()
    packages.refresh_lists()
    bytes_per_hour, gcache_bytes = parse_write_rate_and_gcache_size(sql.run_query(_TRAFFIC_QUERY).stdout)
    facts = {
        "release": current_release,
        "begun": UPGRADE_RECORD_FILE.exists(),
        "free": min(disk_usage(path).free for path in FREE_SPACE_PATHS) // 2**20,
        "boot": disk_usage("/boot").free // 2**20,
        "boot_loader": boot_loader.find_grub_upgrade_problem(),
        "held": (capture_stdout("apt-mark", "showhold", seconds=60) or "").split(),
        "newer": packages.list_pending_upgrades() if current_release != to and not UPGRADE_RECORD_FILE.exists() else [],
        "foreign_php": packages.list_foreign_php_packages(),
        "hour": bytes_per_hour,
        "kept": gcache_bytes,
    }
    return json.dumps(facts)


def parse_write_rate_and_gcache_size(text: str) -> tuple[int, int | None]:
    """Return the cluster's average bytes written per hour, and the size of Galera's gcache in bytes.

    The gcache holds the writes that a node missed while it was down. The result is ``(0, None)`` if the query's output
    lacks these values.
    """
    lines = text.splitlines()
    gcache_match = re.search(r"gcache\.size = (\d+[KMGT]?)", text)
    if gcache_match is None or len(lines) < 4 or not all(line.isdigit() for line in lines[:3]):  # noqa: PLR2004  # three numbers, then the provider options
        return 0, None
    uptime, *written = map(int, lines[:3])
    return sum(written) * HOUR_SECONDS // max(uptime, HOUR_SECONDS), parse_size_bytes(gcache_match[1])


def begin_release_upgrade(_: Values, to: str) -> str:
    """Record that the cluster is being upgraded to the release ``to``, and patch the SST script.

    The record tells the guards and the status task that nodes on two releases are expected.
    """
    if not UPGRADE_RECORD_FILE.exists():
        UPGRADE_RECORD_FILE.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(
            UPGRADE_RECORD_FILE,
            f"# {sources.MANAGED_MARKER} (tasks/upgrade.py): this cluster is being upgraded.\nto {to}\n",
        )
    sst_patch.patch_sst_script()
    return ""


def upgrade_node_release(values: Values, to: str) -> str:
    """Upgrade this node to the Debian release ``to``, and return it to service.

    Return ``reboot`` if the machine must be rebooted first.
    """
    was_interrupted = packages.has_unfinished_install()
    if was_interrupted and "\nboot " not in UPGRADE_RECORD_FILE.read_text():
        raise UpkeepError(
            "this node has half-installed packages: dpkg --configure -a, then apt-get --fix-broken install"
        )
    if was_interrupted or read_codename() != to or packages.list_pending_upgrades(packages.FULL_UPGRADE_ARGS):
        with _switch_apt_sources(to):
            if failed := packages.refresh_lists():
                raise UpkeepError(f"apt cannot read {', '.join(failed)} for Debian {to}: does it offer that release?")
            if not was_interrupted:
                _check_and_download_upgrade(to)
            if pacemaker.query_status() is None:  # a DC with a newer Pacemaker does not let an older node join
                print("Pacemaker does not run here, so the node is not serving", flush=True)
            else:
                node_standby.take_out_of_service(values, f"upgrade to Debian {to}")
        _disable_automatic_mariadb_upgrade()
        _record_install_boot_id(BOOT_ID_FILE.read_text().strip())
        services.stop_database_cleanly()
        interface_names.pin_names()
        print("installing: there is no way back for this node from here on", flush=True)
        packages.install_release_upgrade("systemd-cryptsetup" if _has_settings(CRYPTTAB) else "")
        php.enable_newest_php()
        if read_codename() != to:
            raise UpkeepError(
                f"apt has finished the Debian upgrade, but this node still runs {read_codename()}: 'apt-cache policy "
                f"{BASE_PACKAGE}' says why"
            )
    if "\nboot " in UPGRADE_RECORD_FILE.read_text():  # also after an interruption just after apt has finished
        _keep_sysctl_settings()
        boot_loader.update_arm64_cloud_loader()
    if BOOT_ID_FILE.read_text().strip() in UPGRADE_RECORD_FILE.read_text():
        packages.remove_unused_files()
        print("the machine restarts", flush=True)
        return "reboot"
    return node_standby.return_to_service(values)


@contextmanager
def _switch_apt_sources(to: str) -> Iterator[None]:
    """Switch apt's sources to the release ``to``, and restore them if the block raises UpkeepError."""
    if not sources.list_debian_archive_uris():  # apt's lists belong to other sources
        packages.refresh_lists()
    original_contents, disabled_uris = sources.switch_sources(sources.PREVIOUS_RELEASE[to], to)
    try:
        yield
    except UpkeepError:
        sources.restore_sources(original_contents)
        with suppress(UpkeepError):
            packages.refresh_lists()
        raise
    if disabled_uris:
        print(f"apt sources that are not Debian's are switched off: {', '.join(disabled_uris)}", flush=True)


def _check_and_download_upgrade(to: str) -> None:
    """Do the steps of the upgrade that can fail or take long while the node is still in service."""
    if read_codename() != to and BASE_PACKAGE not in packages.list_pending_upgrades(packages.FULL_UPGRADE_ARGS):
        raise UpkeepError(
            f"apt's sources offer no Debian {to}: is there a pin (/etc/apt/preferences.d), or a mirror that does not "
            "have it?"
        )
    print(f"fetching the packages of {to}", flush=True)
    packages.download_release_upgrade()


def _has_settings(file: Path) -> bool:
    """Return True if the file has a line that is neither blank nor a comment."""
    lines = file.read_text().splitlines() if file.exists() else ()
    return any(line.strip() and line.strip()[0] not in "#;" for line in lines)


def _keep_sysctl_settings() -> None:
    """Keep /etc/sysctl.conf in effect after the upgrade.

    Debian 13's procps moves an edited file aside, and systemd reads only sysctl.d.
    """
    moved_aside = SYSCTL_CONF.with_name(f"{SYSCTL_CONF.name}.dpkg-bak")
    if not SYSCTL_CONF.exists() and _has_settings(moved_aside):
        moved_aside.rename(SYSCTL_CONF)
    if _has_settings(SYSCTL_CONF) and not SYSCTL_LINK.exists():
        SYSCTL_LINK.symlink_to(SYSCTL_CONF)


def _disable_automatic_mariadb_upgrade() -> None:
    MARIADB_DROP_IN.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(MARIADB_DROP_IN, _MARIADB_DROP_IN_TEXT)
    run("systemctl", "daemon-reload", seconds=60)


def _record_install_boot_id(boot_id: str) -> None:
    """Record the boot during which the packages are installed; they take effect after the next boot."""
    text = re.sub(r"^boot .*\n", "", UPGRADE_RECORD_FILE.read_text(), flags=re.MULTILINE)
    write_atomically(UPGRADE_RECORD_FILE, f"{text}boot {boot_id}\n")


def finish_release_upgrade(_: Values) -> str:
    """Run the steps that had to wait until all nodes were upgraded, unless they are already done."""
    if not UPGRADE_RECORD_FILE.exists() and not MARIADB_DROP_IN.exists():
        return ""
    MARIADB_DROP_IN.unlink(missing_ok=True)
    run("systemctl", "daemon-reload", seconds=60)
    process = run(
        "mariadb-upgrade",
        "--defaults-extra-file=/etc/mysql/debian.cnf",
        "--version-check",
        "--silent",
        seconds=HOUR_SECONDS,
    )
    if process.returncode != 0 and "already upgraded" not in process.stdout + process.stderr:
        output = " ".join((process.stderr or process.stdout).split()[-40:])
        raise UpkeepError(f"mariadb-upgrade failed: {output}")
    pool.increase_op_version()
    interface_names.remove_unneeded_pins()
    UPGRADE_RECORD_FILE.unlink(missing_ok=True)
    return ""
