"""The tables of the settings that each command takes from its folder, and of the steps that apply each setting."""

from collections.abc import Sequence
from dataclasses import dataclass

from webha.deployment import values as flat


@dataclass(frozen=True)
class Scope:
    """The rules for a command other than a deploy. It works with the deployed value of all but its ``inputs``."""

    inputs: tuple[str, ...] = ()  # shell patterns for the settings and secrets that it is the command's job to apply
    is_emergency: bool = False  # it also runs from an older package, and with an outdated inventory


_BACKUP = Scope(("backup_target", "backup_host_key", "backup_s3_*"), is_emergency=True)
_FENCING = ("fencing", "sbd_*", "stonith_enabled", "fence_password*")
_MEMBERSHIP = Scope((*flat.INVENTORY_FIELDS, *_FENCING, "ssh_sources", "vip_netmask", "mariadb_*", "*_packages"))
SCOPES = {
    "alert.py": Scope(("alert_*", "site_mail_*")),
    "back.py": Scope(is_emergency=True),
    "backup.py": _BACKUP,
    "copy_site.py": Scope(),
    "drill.py": Scope(),
    "drush.py": Scope(),
    "erase_site.py": Scope(),
    "evict.py": Scope(is_emergency=True),
    "export_site.py": Scope(),
    "import_site.py": Scope(),
    "maintenance.py": Scope(is_emergency=True),
    "nodes.py": _MEMBERSHIP,
    "promote.py": Scope(),
    "recover.py": Scope(_FENCING, is_emergency=True),
    "replace.py": _MEMBERSHIP,
    "reset.py": Scope(("*",)),
    "restart.py": Scope(),
    "restore.py": _BACKUP,
    "rollback.py": Scope(is_emergency=True),
    "rotate.py": Scope(("drupal_db_password*",)),
    "site.py": Scope((*flat.SOURCE_KEYS, "site_code", "site_keep", "site_update_dump")),
    "status.py": Scope(is_emergency=True),
    "upgrade.py": Scope(),
}

UPDATE_STEP = "update"  # tasks/site.py counts as a step, because it applies settings
LAST_STEP = "vip"
MAIN_STEPS = ("galera", "apache", "cluster", "gluster", "drupal", LAST_STEP)  # with these, a run is a whole deploy
# The steps that apply a setting. The first row that matches counts.
_STEPS_BY_KEYS = (
    (SCOPES["site.py"].inputs, ("drupal", UPDATE_STEP)),
    (flat.INVENTORY_FIELDS, ("galera", "cluster", "gluster")),
    (("backup_*",), ("backups",)),
    (("alert_*",), ("watch",)),
    (("site_mail_*",), ("apache", "watch")),
    (("firewall*", "*_sources"), ("firewall",)),
    (("galera_*", "wsrep_*", "innodb_*", "mariadb_*"), ("galera",)),
    (("gluster_*",), ("gluster",)),
    (("corosync_*", "cluster_*", "failover*", "resource_defaults"), ("cluster", "vip")),
    (("fencing", "sbd_*", "stonith_enabled"), ("fencing",)),
    (("metrics",), ("metrics",)),
    (("vip*", "floating_ip*", "openstack_*", "apache_timeouts", "apache_monitor_interval"), ("vip",)),
    (("drupal_*",), ("drupal",)),
    (
        ("php_*", "apache_*", "https*", "acme_*", "htaccess", "client_limits*", "page_cache_*", "status_page"),
        ("apache",),
    ),
    (("*",), ("apache", "drupal")),
)


def find_scope(files: Sequence[str]) -> Scope | None:
    """Return the rules for a run of these deploy files, or None if it is a deploy."""
    if not files or not SCOPES.keys() >= set(files):
        return None
    inputs = tuple(pattern for file in files for pattern in SCOPES[file].inputs)
    return Scope(inputs, all(SCOPES[file].is_emergency for file in files))


def list_requested_steps(files: Sequence[str]) -> set[str]:
    """Return the steps that a run of these deploy files may have."""
    all_steps = {"guards", "hosts", "packages", *(step for _, steps in _STEPS_BY_KEYS for step in steps)}
    named = {file.removesuffix(".py") for file in files}
    if LAST_STEP in named:
        named.add("fencing")
    return named if named and named <= all_steps else all_steps


def list_steps(path: str) -> tuple[str, ...]:
    return next(steps for keys, steps in _STEPS_BY_KEYS if flat.has_key(path, keys))
