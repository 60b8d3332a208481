"""The files, units and directories that the Corosync and Pacemaker layer installs on every node."""

from webha.cluster.facts import (
    AUTHKEY_PATH,
    COROSYNC_CONF_PATH,
    RECOVERY_MARKER_PATH,
    RUNNING_CONF_PATH,
    RUNNING_KEY_DIGEST_PATH,
)
from webha.ground.manifest import UNIT_DIR, Component, get_drop_in_path
from webha.machine.facts import UPGRADE_RECORD_FILE
from webha.vip import manifest as vip
from webha_node.failover import detach, self_isolation
from webha_node.system.corosync_log import COROSYNC_LOG_PATH

SELF_ISOLATION_UNIT = "webha-aside.service"
COROSYNC_DROP_IN, PACEMAKER_DROP_IN = get_drop_in_path("corosync.service"), get_drop_in_path("pacemaker.service")
COROSYNC_OVERRIDE_PATH = f"{UNIT_DIR}/corosync.service.d/webha-recovered.conf"  # from tasks/recover.py
TMPFILES_PATH = "/etc/tmpfiles.d/webha-cluster.conf"
LOG_DIRECTORIES = {  # mode, owner and group as Debian's packages create them
    "/var/log/corosync": "0755 root root",
    "/var/log/crmsh": "0775 hacluster haclient",
    "/var/log/pacemaker": "0770 hacluster haclient",
}
_CIB_DIRECTORY = "/var/lib/pacemaker/cib"
BACK_UP_CIB_COMMAND = (
    f"[ ! -e {_CIB_DIRECTORY}/cib.xml ] || install -m 600 {_CIB_DIRECTORY}/cib.xml /var/backups/webha-cib-$(date "
    "+%Y%m%d-%H%M%S).xml"
)
# A shell condition that is true if all resources have managed ids, and false if the CIB cannot be read.
_ONLY_MANAGED_RESOURCES_CHECK = (
    "python3 -c 'import sys; from xml.etree import ElementTree as E; "
    'sys.exit(any(one.get("id") not in sys.argv[2:] for one in '
    'E.parse(sys.argv[1]).find("configuration/resources")))\' '
    f"{_CIB_DIRECTORY}/cib.xml {' '.join(vip.CIB_OBJECT_IDS)} 2>/dev/null"
)


SELF_ISOLATION = Component(
    "self-isolation service", files=(str(self_isolation.ISOLATION_MARKER_PATH),), units=(SELF_ISOLATION_UNIT,)
)
DAEMONS = Component(
    "corosync and pacemaker",
    files=(
        COROSYNC_CONF_PATH,
        RUNNING_CONF_PATH,
        RUNNING_KEY_DIGEST_PATH,
        str(detach.COROSYNC_RESULT_PATH),
        str(COROSYNC_LOG_PATH),
        UPGRADE_RECORD_FILE,
        COROSYNC_DROP_IN,
        COROSYNC_OVERRIDE_PATH,
        RECOVERY_MARKER_PATH,
        PACEMAKER_DROP_IN,
        TMPFILES_PATH,
    ),
    # Stopping the daemons also stops foreign resources, which this project must not stop in any other way.
    stop=f"systemctl stop pacemaker.service corosync.service || :; rm -f {detach.COROSYNC_RESULT_PATH}; "
    f"{_ONLY_MANAGED_RESOURCES_CHECK} || {{ {BACK_UP_CIB_COMMAND}; }}; "
    # The last path belongs to Debian 12's log daemon, whose package leaves it behind.
    f"rm -rf {_CIB_DIRECTORY}/* /var/lib/corosync/ringid_* {AUTHKEY_PATH} /var/lib/heartbeat/log_daemon",
    folders=(
        "/etc/corosync",
        "/var/lib/corosync",
        "/var/lib/pacemaker",
        "/var/lib/heartbeat",
        COROSYNC_DROP_IN.rpartition("/")[0],
        PACEMAKER_DROP_IN.rpartition("/")[0],
    ),
)
