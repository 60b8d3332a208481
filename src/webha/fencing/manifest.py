"""The files and Pacemaker objects that the fencing layer creates."""

from webha.ground.manifest import UNIT_DIR, Component

RESOURCE_PREFIX = "webha-fence-"
PASSWORD_DIR = "/etc/webha/fencing"  # holds one script per device
CHECK_MARKER_PATH = f"{PASSWORD_DIR}/.checked"  # a digest of the devices that this node has reached
JOIN_CHECK_DROP_IN = f"{UNIT_DIR}/corosync.service.d/webha-fencing.conf"
FENCING_PART = Component("fencing files", files=(PASSWORD_DIR, JOIN_CHECK_DROP_IN))
