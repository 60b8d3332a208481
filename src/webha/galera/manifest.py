"""The files, units and directories that the Galera layer installs on every node.

The recovery service (webha-galera-keeper) is installed by the cluster layer, because it needs Pacemaker.
"""

from typing import Any

from webha.galera.facts import (
    GALERA_CONF_PATH,
    KEEPER_MESSAGE_PATH,
    LOADED_KEYS_DIGEST_PATH,
    PURGED_MARKER_PATH,
    RUNNING_CONF_DIGEST_PATH,
    SITE_CONF_PATH,
    TLS_CA_PATH,
    TLS_KEY_PAIR_PATH,
)
from webha.ground.manifest import RUNTIME_DIR, Component, get_drop_in_path
from webha.ground.ports import Port
from webha.settings.schema import Settings
from webha_node.monitor.traffic.query_log import QUERY_LOG
from webha_node.upkeep.debian import MARIADB_DROP_IN as UPGRADE_DROP_IN

KEEPER_UNIT = "webha-galera-keeper.service"
MARIADB_DROP_IN = get_drop_in_path("mariadb.service")
GALERA_OVERRIDE_PATH = "/etc/mysql/mariadb.conf.d/99-webha-recovered.cnf"  # from tasks/recover.py
TMPFILES, TMPFILES_DIRS = "/etc/tmpfiles.d/webha-galera.conf", {str(QUERY_LOG.parent): "2750 mysql adm"}
SLOW_LOG_VARIABLES = {"slow_query_log_file": f'"{QUERY_LOG}"', "long_query_time": "0.25", "slow_query_log": "ON"}
TRANSFER_ACCOUNT: dict[str, Any] = {"account_name": "mysql", "grants": "RELOAD, PROCESS, LOCK TABLES, BINLOG MONITOR"}

# Shell code for a reset, where $packages lists the packages to purge. It records that MariaDB was managed, so that its
# data may still be deleted later if this run is interrupted.
RECORD_PURGE_SCRIPT = (
    f"case \" $packages \" in *' mariadb-server '*) mkdir -p $(dirname {PURGED_MARKER_PATH}); : "
    f"> {PURGED_MARKER_PATH};; esac"
)
RECOVERY = Component(
    "Galera recovery service", files=(KEEPER_MESSAGE_PATH, f"{RUNTIME_DIR}/galera-keeper.json"), units=(KEEPER_UNIT,)
)
MARIADB = Component(
    "MariaDB",
    files=(
        GALERA_CONF_PATH,
        SITE_CONF_PATH,
        TMPFILES,
        GALERA_OVERRIDE_PATH,
        TLS_KEY_PAIR_PATH,
        TLS_CA_PATH,
        MARIADB_DROP_IN,
        str(UPGRADE_DROP_IN),
        RUNNING_CONF_DIGEST_PATH,
        LOADED_KEYS_DIGEST_PATH,
    ),
    stop=f"systemctl stop mariadb.service || :; rm -f {QUERY_LOG}*; {RECORD_PURGE_SCRIPT}",
    folders=("/etc/mysql", MARIADB_DROP_IN.rpartition("/")[0], "/var/log/mysql"),
)
PORTS = (
    Port("MariaDB", 3306, 3306, "tcp", "database_sources", ("mariadbd", "systemd")),
    Port("Galera's state transfer", 4444, 4444, "tcp", "nodes", ("socat", "rsync")),
    Port("Galera", 4567, 4567, "tcp", "nodes", ("mariadbd",)),
    Port("Galera's multicast, where somebody turns it on", 4567, 4567, "udp", "nodes"),
    Port("Galera's incremental transfer", 4568, 4568, "tcp", "nodes", ("mariadbd",)),
)


def list_packages(data: Settings) -> tuple[str, ...]:
    """Return the Debian packages of this layer."""
    # rsync has no TLS of its own, so MariaDB's wsrep_sst_rsync script starts stunnel for a state transfer.
    return (*data.galera_packages, *(("stunnel4",) if data.galera_tls and data.wsrep_sst_method == "rsync" else ()))
