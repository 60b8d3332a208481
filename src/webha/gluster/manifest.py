"""The files, units and directories that the Gluster layer installs on every node.

The volume is not listed here, nor is its mount unit, whose name depends on the docroot.
"""

from pathlib import PurePosixPath

from webha.gluster.facts import (
    DOUBT_MARKER_PATH,
    GLUSTER_10_TLS_DIRECTORY,
    OUTDATED_MARKER_PATH,
    PLAINTEXT_BRICKS_PATH,
    RELEASED_MARKER_PATH,
    REPLACING_MARKER_PATH,
    RUNNING_MANAGEMENT_TLS_PATH,
    SECURE_ACCESS_PATH,
    TLS_CA_PATH,
    TLS_CERTIFICATE_PATH,
    TLS_KEY_PATH,
    UNFILLED_MARKER_PATH,
    VOLFILE_FILTER_PATH,
)
from webha.ground.manifest import PROGRAM_DIR, RUNTIME_DIR, Component, get_drop_in_path
from webha.ground.ports import Port
from webha_node.bricks.replacement import MOUNT_DIR
from webha_node.gluster import heal_pause
from webha_node.gluster.counters import PUBLISHED_PATH
from webha_node.gluster.docroot import TIMER_UNIT
from webha_node.gluster.former_port import PORT_PATH
from webha_node.gluster.verification import COMPLETE_MARKER_PATH, HEAL_REPORT_PATH

KEEPER_SERVICE, KEEPER_TIMER = "webha-docroot.service", TIMER_UNIT
GLUSTERD_DROP_IN = get_drop_in_path("glusterd.service")
GSYNCD_PYTHON = f"{PROGRAM_DIR}/gsyncd-python"
TMPFILES_PATH = "/etc/tmpfiles.d/webha-gluster.conf"
LOG_DIRECTORIES = {"/var/log/glusterfs": "0755 root root", "/var/log/glusterfs/bricks": "0755 root root"}

DOCROOT_MOUNT = Component(
    "the mount",
    files=(
        f"{RUNTIME_DIR}/gluster-clients",
        *map(str, (HEAL_REPORT_PATH, COMPLETE_MARKER_PATH, PORT_PATH, MOUNT_DIR, heal_pause.MARKER_PATH)),
    ),
    units=(KEEPER_TIMER,),
    companions=(KEEPER_SERVICE,),
    stop=f"systemctl stop {KEEPER_SERVICE} || :",
)
GLUSTERD = Component(
    "glusterd",
    files=(
        GLUSTERD_DROP_IN,
        GSYNCD_PYTHON,
        TMPFILES_PATH,
        *(
            f"{folder}/{PurePosixPath(tls_path).name}"
            for folder in ("/etc/ssl", GLUSTER_10_TLS_DIRECTORY)
            for tls_path in (TLS_CERTIFICATE_PATH, TLS_KEY_PATH, TLS_CA_PATH)
        ),
        SECURE_ACCESS_PATH,
        PLAINTEXT_BRICKS_PATH,
        VOLFILE_FILTER_PATH,
        RUNNING_MANAGEMENT_TLS_PATH,
        REPLACING_MARKER_PATH,
        UNFILLED_MARKER_PATH,
        OUTDATED_MARKER_PATH,
        RELEASED_MARKER_PATH,
        DOUBT_MARKER_PATH,
    ),
    stop=f"systemctl -q disable --now glusterd.service || :; "
    f"rm -f /usr/lib/*/glusterfs/*/filter/webha {PUBLISHED_PATH}",
    folders=(GLUSTERD_DROP_IN.rpartition("/")[0], str(PUBLISHED_PATH.parent)),
)
PORTS = (
    Port("glusterd", 24007, 24007, "tcp", "nodes", ("glusterd",)),
    # At each start, a brick picks another free port up to max-port in glusterd.vol (glusterfs 10 and 11:
    # pmap_port_alloc).
    Port("Gluster's bricks", 49152, 60999, "tcp", "nodes"),
)
