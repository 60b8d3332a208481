"""The table of the commands other than a deploy: the nodes that each needs, and the settings that it applies."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto

from webha.settings.tables import (
    INVENTORY_FIELDS,
    SOURCE_KEYS,
)

UPDATE_KEYS = (*SOURCE_KEYS, "site_code", "site_keep", "site_update_dump")


class NeededNodes(Enum):
    """The nodes to which a command must be able to log in."""

    ALL = auto()
    OTHERS = auto()  # all but the one that the option node names
    MAJORITY = auto()  # webha.replace.absence then checks that the others have left the cluster
    SURVIVOR = auto()  # webha.recover.preflight then checks that it is the only one
    NONE = auto()  # the command reports the failed logins itself


@dataclass(frozen=True)
class Scope:
    """The rules for a command other than a deploy. It works with the deployed value of all but its ``inputs``."""

    inputs: tuple[str, ...] = ()  # shell patterns for the settings and secrets that it is the command's job to apply
    is_emergency: bool = False  # it also runs from an older package, and with an outdated inventory
    nodes: NeededNodes = NeededNodes.ALL
    reconfigures: bool = False  # it may change the settings of the nodes' programs
    allows_eviction: bool = False  # it needs all nodes, but one of them may be evicted


_BACKUP = Scope(("backup_target", "backup_host_key", "backup_s3_*"), is_emergency=True, nodes=NeededNodes.MAJORITY)
_FENCING = ("fencing", "sbd_*", "stonith_enabled", "fence_password*")
_MEMBERSHIP = Scope(
    (*INVENTORY_FIELDS, *_FENCING, "ssh_sources", "vip_netmask", "mariadb_*", "*_packages"),
    reconfigures=True,
    allows_eviction=True,
)
SCOPES = {
    "alert.py": Scope(("alert_*", "site_mail_*"), allows_eviction=True),
    "back.py": Scope(is_emergency=True, allows_eviction=True),
    "backup.py": _BACKUP,
    "copy_site.py": Scope(),
    "drill.py": Scope(),
    "drush.py": Scope(allows_eviction=True),
    "erase_site.py": Scope(),
    "evict.py": Scope(is_emergency=True, nodes=NeededNodes.OTHERS),
    "export_site.py": Scope(),
    "import_site.py": Scope(),
    "maintenance.py": Scope(is_emergency=True),
    "nodes.py": _MEMBERSHIP,
    "patch.py": Scope((*SOURCE_KEYS, "site_keep")),
    "promote.py": Scope(),
    "recover.py": Scope(_FENCING, is_emergency=True, nodes=NeededNodes.SURVIVOR, reconfigures=True),
    "repair.py": Scope(is_emergency=True, nodes=NeededNodes.MAJORITY),
    "replace.py": _MEMBERSHIP,
    "reset.py": Scope(("*",), reconfigures=True, allows_eviction=True),
    "restart.py": Scope(),
    "restore.py": _BACKUP,
    "rollback.py": Scope(is_emergency=True, nodes=NeededNodes.MAJORITY),
    "rotate.py": Scope(("drupal_db_password*",)),
    "site.py": Scope(UPDATE_KEYS),
    "status.py": Scope(is_emergency=True, nodes=NeededNodes.NONE),
    "upgrade.py": Scope(),
}


def find_scope(files: Sequence[str]) -> Scope | None:
    """Return the rules for a run of these deploy files, or None if it is a deploy."""
    if not files or not SCOPES.keys() >= set(files):
        return None
    scopes = [SCOPES[file] for file in files]
    return Scope(
        inputs=tuple(pattern for scope in scopes for pattern in scope.inputs),
        is_emergency=all(scope.is_emergency for scope in scopes),
        nodes=scopes[0].nodes if len(scopes) == 1 else NeededNodes.ALL,
        allows_eviction=any(scope.allows_eviction for scope in scopes),
        reconfigures=any(scope.reconfigures for scope in scopes),
    )
