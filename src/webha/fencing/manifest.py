"""The files and Pacemaker objects that the fencing layer creates."""

from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, Component

RESOURCE_PREFIX = "webha-fence-"
WATCHDOG_RESOURCE = "watchdog"  # Pacemaker accepts no other id for fence_watchdog
PASSWORD_DIR = "/etc/webha/fencing"  # holds one script per device
TRIAL_SCRIPT_PATH = f"{PASSWORD_DIR}/.trial"  # holds a password while it is being checked
CHECK_MARKER_PATH = f"{PASSWORD_DIR}/.checked"  # a digest of the devices that this node has reached
JOIN_CHECK_DROP_IN = f"{UNIT_DIR}/corosync.service.d/webha-fencing.conf"
SBD_CONFIG_PATH = "/etc/default/sbd"  # SBD counts as managed if this file has the managed header

_DISABLE_MANAGED_SBD = f"! grep -qsF '{MANAGED_HEADER}' {SBD_CONFIG_PATH} || systemctl -q disable sbd.service || :"
SBD_PART = Component("SBD", files=(SBD_CONFIG_PATH,), stop=_DISABLE_MANAGED_SBD)
FENCING_PART = Component(
    "fencing files", files=(PASSWORD_DIR, JOIN_CHECK_DROP_IN, SBD_CONFIG_PATH), stop=_DISABLE_MANAGED_SBD
)
