"""The files and units that the backup step installs on every node.

The repository is not among them, and its password is also kept in ``secrets/``.
"""

from webha.galera.datadir import DATADIR
from webha.ground.manifest import Component
from webha_node.backup.binlog import BINLOG_BASENAME, BINLOG_STAGING_DIR
from webha_node.backup.gate import GATE_LOCK_FILE, INSIDE_LOCK_FILE
from webha_node.backup.repository import ENVIRONMENT_FILE as _ENVIRONMENT
from webha_node.backup.staging import (
    BACKUP_WORK_DIR,
    CHECKSUM_CACHE_FILE,
    STAGING_DIR,
    STAGING_LOCK_FILE,
)
from webha_node.system.sites import add_label

ENVIRONMENT_PATH = str(_ENVIRONMENT)
SSH_KEY_PATH, KNOWN_HOSTS_PATH = "/etc/webha/backup.key", "/etc/webha/backup.known"  # for an SFTP target
CERTIFICATE_PATH = "/etc/webha/backup.crt"
_CREDENTIAL_PATHS = (ENVIRONMENT_PATH, SSH_KEY_PATH, KNOWN_HOSTS_PATH, CERTIFICATE_PATH)
TMPFILES_PATH = "/etc/tmpfiles.d/webha-backup.conf"
GATE_LOCK_PATHS = (str(GATE_LOCK_FILE), str(INSIDE_LOCK_FILE))
BACKUP_SERVICE, BACKUP_TIMER = "webha-backup.service", "webha-backup.timer"
DRILL_SERVICE, DRILL_TIMER = "webha-drill.service", "webha-drill.timer"
LOGS_SERVICE, LOGS_TIMER = "webha-logs.service", "webha-logs.timer"

RESTORE_POINTS_PART = Component(
    "restore points",
    files=(*_CREDENTIAL_PATHS, TMPFILES_PATH, *GATE_LOCK_PATHS, str(BACKUP_WORK_DIR)),
    units=(BACKUP_TIMER, DRILL_TIMER),
    companions=(BACKUP_SERVICE, DRILL_SERVICE),
    stop=f"systemctl stop {BACKUP_SERVICE} {DRILL_SERVICE} || :",
)
# Delete the binary logs that have our base name, but only if MariaDB itself reports that logging is off.
_REMOVE_UNUSED_BINLOGS_SCRIPT = (
    f'[ "$(mariadb -N -B -e "SELECT @@log_bin" 2>/dev/null)" != 0 ] || rm -f -- {DATADIR}/{BINLOG_BASENAME}.*'
)
BINLOGS_PART = Component(
    "binary logs",
    files=(str(BINLOG_STAGING_DIR),),
    units=(LOGS_TIMER,),
    companions=(LOGS_SERVICE,),
    stop=f"systemctl stop {LOGS_SERVICE} 2>/dev/null || :; {_REMOVE_UNUSED_BINLOGS_SCRIPT}",
)
PARTS = (BINLOGS_PART, RESTORE_POINTS_PART)


def build_site_part(name: str) -> Component:
    """Return the timers of a further site's restore points, and their staged copy."""
    services = (add_label(BACKUP_SERVICE, name), add_label(DRILL_SERVICE, name))
    return Component(
        f"backup timers of the site {name}",
        files=tuple(str(add_label(path, name)) for path in (STAGING_DIR, STAGING_LOCK_FILE, CHECKSUM_CACHE_FILE)),
        units=(add_label(BACKUP_TIMER, name), add_label(DRILL_TIMER, name)),
        companions=services,
        stop=f"systemctl stop {' '.join(services)} 2>/dev/null || :",
    )
