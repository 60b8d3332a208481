"""The files, units and directories that the Gluster layer installs on every node.

The volume is not listed here, nor is its mount unit, whose name depends on the docroot.
"""

from pathlib import PurePosixPath

from webha.gluster.facts import AUTHORITIES, CERTIFICATE, FILTER, FORMERLY, IN_CLEAR, KEY, MANAGEMENT, REPLACING, SECURE
from webha.ground.manifest import LIBRARY, NOTES, Part, drop_in
from webha_node.docroot import TIMER
from webha_node.site.distribute import PROGRESS
from webha_node.site.fetch import FETCH_UNIT
from webha_node.site.layout import LOCAL
from webha_node.site.serving import NOTE

KEEPER_SERVICE, KEEPER_TIMER = "webha-docroot.service", TIMER
GLUSTERD_DROP_IN = drop_in("glusterd.service")
GSYNCD_PYTHON = f"{LIBRARY}/gsyncd-python"
TMPFILES = "/etc/tmpfiles.d/webha-gluster.conf"
LOGS = {"/var/log/glusterfs": "0755 root root", "/var/log/glusterfs/bricks": "0755 root root"}

DOCROOT_MOUNT = Part(
    "the mount",
    # As long as it runs, the docroot keeper copies releases to this node's disk and records that. It is therefore
    # removed together with those files.
    files=(f"{NOTES}/gluster-clients", str(LOCAL), str(NOTE), str(PROGRESS)),
    units=(KEEPER_TIMER,),
    companions=(KEEPER_SERVICE,),
    stop=f"systemctl stop {KEEPER_SERVICE} || :; systemctl stop {FETCH_UNIT} 2>/dev/null || :",
)
GLUSTERD = Part(
    "glusterd",
    files=(
        GLUSTERD_DROP_IN,
        GSYNCD_PYTHON,
        TMPFILES,
        *(
            f"{folder}/{PurePosixPath(tls_path).name}"
            for folder in ("/etc/ssl", FORMERLY)
            for tls_path in (CERTIFICATE, KEY, AUTHORITIES)
        ),
        SECURE,
        IN_CLEAR,
        FILTER,
        MANAGEMENT,
        REPLACING,
    ),
    stop="systemctl -q disable --now glusterd.service || :; rm -f /usr/lib/*/glusterfs/*/filter/webha",
    folders=(GLUSTERD_DROP_IN.rpartition("/")[0],),
)
PARTS = (DOCROOT_MOUNT, GLUSTERD)
