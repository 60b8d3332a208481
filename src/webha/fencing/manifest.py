"""The files and Pacemaker objects that the fencing layer creates."""

from webha.ground.manifest import Component

RESOURCE_PREFIX = "webha-fence-"
PASSWORD_DIR = "/etc/webha/fencing"  # holds one script per device
CHECK_MARKER_PATH = f"{PASSWORD_DIR}/.checked"  # a digest of the devices that this node has reached
FENCING_PART = Component("fence passwords", files=(PASSWORD_DIR,))
