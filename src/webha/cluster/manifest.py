"""The files, units and directories that the Corosync and Pacemaker layer installs on every node."""

from webha.cluster.facts import CONFIGURATION, KEY, RUNNING_CONFIGURATION, RUNNING_KEY
from webha.ground.manifest import Part, drop_in
from webha.machine.facts import UPGRADE
from webha.vip import manifest as vip
from webha_node import detach, self_isolation

ASIDE_UNIT = "webha-aside.service"
COROSYNC_DROP_IN, PACEMAKER_DROP_IN = drop_in("corosync.service"), drop_in("pacemaker.service")
TMPFILES = "/etc/tmpfiles.d/webha-cluster.conf"
LOGS = {  # mode, owner and group as Debian's packages create them
    "/var/log/corosync": "0755 root root",
    "/var/log/crmsh": "0775 hacluster haclient",
    "/var/log/pacemaker": "0770 hacluster haclient",
}
_CIB = "/var/lib/pacemaker/cib"
COPY_CIB = f"[ ! -e {_CIB}/cib.xml ] || install -m 600 {_CIB}/cib.xml /var/backups/webha-cib-$(date +%Y%m%d-%H%M%S).xml"
# A shell condition that is true if all resources have managed ids, and false if the CIB cannot be read.
_OURS_ALONE = (
    "python3 -c 'import sys; from xml.etree import ElementTree as E; "
    'sys.exit(any(one.get("id") not in sys.argv[2:] for one in E.parse(sys.argv[1]).find("configuration/resources")))\' '
    f"{_CIB}/cib.xml {' '.join(vip.OBJECTS)} 2>/dev/null"
)
FORMER = ("webha-node-lost",)  # a Pacemaker alert that reported lost nodes until version 0.2

SELF_ISOLATION = Part("self-isolation service", files=(str(self_isolation.NOTE),), units=(ASIDE_UNIT,))
DAEMONS = Part(
    "corosync and pacemaker",
    files=(
        CONFIGURATION,
        RUNNING_CONFIGURATION,
        RUNNING_KEY,
        str(detach.NOTE),
        UPGRADE,
        COROSYNC_DROP_IN,
        PACEMAKER_DROP_IN,
        TMPFILES,
    ),
    # Stopping the daemons also stops foreign resources, which this project must not stop in any other way.
    stop=f"systemctl stop pacemaker.service corosync.service || :; rm -f {detach.NOTE}; {_OURS_ALONE} || {{ {COPY_CIB}; }}; "
    # The last path belongs to Debian 12's log daemon, whose package leaves it behind.
    f"rm -rf {_CIB}/* /var/lib/corosync/ringid_* {KEY} /var/lib/heartbeat/log_daemon",
    folders=(
        "/etc/corosync",
        "/var/lib/corosync",
        "/var/lib/pacemaker",
        "/var/lib/heartbeat",
        COROSYNC_DROP_IN.rpartition("/")[0],
        PACEMAKER_DROP_IN.rpartition("/")[0],
    ),
)
PARTS = (SELF_ISOLATION, DAEMONS)
