"""The cluster's folder for the sequence test on the lab: what ``webha init`` writes, and three WordPress sites."""

import json
import shutil
import time
from hashlib import sha256
from pathlib import Path
from typing import Any

from lab.layout import STATE_DIR
from tests.faults.restore_points import TARGET
from tests.lab import publisher
from tests.lab.nodes import ADDRESSES, VIP
from tests.sequence.model import LIVE, OTHER, STAGING
from webha.settings.folder import InventoryEntry, create_project_folder

FOLDER = STATE_DIR / "sequence"
SECOND_FOLDER = STATE_DIR / "sequence-second"
SOURCE = FOLDER / "source"
HOSTS = {name: f"{name}.example.org" for name in (LIVE, STAGING, OTHER)}
SOURCE_KEY = "key-live"
ADDED_PLUGIN = "patched"  # plugin.php appends its name to the version of a release that has it
_WORDPRESS = {"app": "wordpress", "site_source": str(SOURCE), "object_cache": True}
FURTHER_SITES = {
    STAGING: {"staging_of": LIVE, "server_name": HOSTS[STAGING], "staging_editable": True},
    OTHER: {**_WORDPRESS, "server_name": HOSTS[OTHER]},
}


def create_folder(wordpress: Path, wp_cli: Path) -> None:
    """Write the folder. ``wordpress`` is a WordPress with the plugin redis-cache."""
    shutil.rmtree(FOLDER, ignore_errors=True)
    nodes = [InventoryEntry(*node) for node in ADDRESSES.items()]
    create_project_folder(FOLDER, nodes, settings={"vip": VIP, "server_name": HOSTS[LIVE]})
    shutil.copytree(wordpress, SOURCE)
    (SOURCE / "wp-content/mu-plugins").mkdir(exist_ok=True)
    shutil.copy(Path(__file__).with_name("plugin.php"), SOURCE / "wp-content/mu-plugins/sequence.php")
    (SOURCE / "wp-content/mu-plugins/publishers.php").write_text(publisher.REDIRECTING_PLUGIN)
    (SOURCE / "version.txt").write_text("first")
    (SOURCE / "wp-config.local.php").write_text(format_local_settings(SOURCE_KEY))
    change_settings(
        **_WORDPRESS,
        further_sites=FURTHER_SITES,
        wordpress_downloads=publisher.URL,
        galera_binlog=True,
        backup_target=TARGET,
        backup_at=time.strftime("%H:%M", time.gmtime(time.time() - 3600)),  # the model knows no scheduled backups
        wp_cli_phar=str(wp_cli.absolute()),
        wp_cli_checksum=f"sha256:{sha256(wp_cli.read_bytes()).hexdigest()}",
    )


def create_second_folder(*, has_secrets: bool) -> None:
    """Copy the folder as it was before the backups and the third site. Later deploys and rotations outdate it more."""
    shutil.rmtree(SECOND_FOLDER, ignore_errors=True)
    left_out = [SOURCE.name] if has_secrets else [SOURCE.name, "secrets"]
    shutil.copytree(FOLDER, SECOND_FOLDER, ignore=shutil.ignore_patterns(*left_out))
    settings = {"backup_target": None, "galera_binlog": False, "further_sites": {STAGING: FURTHER_SITES[STAGING]}}
    with (SECOND_FOLDER / "group_data/all.py").open("a") as file:
        file.writelines(f"{key} = {value!r}\n" for key, value in settings.items())


def change_settings(**settings: Any) -> bool:
    """Write the settings into group_data/all.py, and return True if that is a change."""
    path = FOLDER / "group_data/all.py"
    lines, assignments = path.read_text().splitlines(), [f"{key} = {value!r}" for key, value in settings.items()]
    other_lines = [line for line in lines if line.partition(" = ")[0] not in settings]
    path.write_text("\n".join([*other_lines, *assignments, ""]))
    return not set(assignments) <= set(lines)


def format_local_settings(key: str) -> str:
    return f"<?php define('SEQUENCE_KEY', {json.dumps(key)});\n"


def read_secret(name: str) -> str:
    return (FOLDER / "secrets" / name).read_text().strip()
