"""The files, units and directories that the Galera layer installs on every node.

The recovery service (webha-galera-keeper) is installed by the cluster layer, because it needs Pacemaker.
"""

from typing import Any

from webha.galera.facts import AUTHORITIES, CONFIGURATION, KEYS, KEYS_TAKEN, PURGED, SAID, STARTED_WITH
from webha.ground.manifest import NOTES, Part, drop_in
from webha_node.upkeep.debian import HELD

KEEPER_UNIT = "webha-galera-keeper.service"
MARIADB_DROP_IN = drop_in("mariadb.service")
TRANSFER_ACCOUNT: dict[str, Any] = {"account_name": "mysql", "grants": "RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR"}

# Shell code for a reset, where $packages lists the packages to purge. It records that MariaDB was managed, so that its
# data may still be deleted later if this run is interrupted.
PURGING = f"case \" $packages \" in *' mariadb-server '*) mkdir -p $(dirname {PURGED}); : > {PURGED};; esac"
RECOVERY = Part("Galera recovery service", files=(SAID, f"{NOTES}/galera-keeper.json"), units=(KEEPER_UNIT,))
MARIADB = Part(
    "MariaDB",
    files=(CONFIGURATION, KEYS, AUTHORITIES, MARIADB_DROP_IN, str(HELD), STARTED_WITH, KEYS_TAKEN),
    stop=f"systemctl stop mariadb.service || :; {PURGING}",
    folders=("/etc/mysql", MARIADB_DROP_IN.rpartition("/")[0], "/var/log/mysql"),
)
PARTS = (RECOVERY, MARIADB)
