"""The table of the steps that apply each setting."""

from collections.abc import Sequence

from webha.deployment import values as flat
from webha.settings.commands import SCOPES
from webha.settings.tables import INVENTORY_FIELDS

UPDATE_STEP = "update"  # tasks/site.py counts as a step, because it applies settings
LAST_STEP = "vip"
MAIN_STEPS = ("galera", "apache", "cluster", "gluster", "drupal", LAST_STEP)  # with these, a run is a whole deploy
# The steps that apply a setting. The first row that matches counts.
_STEPS_BY_KEYS = (
    (SCOPES["site.py"].inputs, ("drupal", UPDATE_STEP)),
    (INVENTORY_FIELDS, ("galera", "cluster", "gluster")),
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
    (("evict_slow_node",), ("vip",)),
    (("drupal_*", "update_checks", "site_language"), ("drupal",)),
    (
        ("php_*", "apache_*", "https*", "acme_*", "htaccess", "client_limits*", "page_cache_*", "status_page"),
        ("apache",),
    ),
    (("*",), ("apache", "drupal")),
)


def list_requested_steps(files: Sequence[str]) -> set[str]:
    """Return the steps that a run of these deploy files may have."""
    all_steps = {"guards", "hosts", "packages", *(step for _, steps in _STEPS_BY_KEYS for step in steps)}
    named = {file.removesuffix(".py") for file in files}
    if LAST_STEP in named:
        named.add("fencing")
    return named if named and named <= all_steps else all_steps


def list_steps(path: str) -> tuple[str, ...]:
    return next(steps for keys, steps in _STEPS_BY_KEYS if flat.has_key(path, keys))
