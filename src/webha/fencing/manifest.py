"""The files and Pacemaker objects that the fencing layer creates."""

from dataclasses import replace

from webha.ground.manifest import MANAGED_HEADER, UNIT_DIR, Component

RESOURCE_PREFIX = "webha-fence-"
WATCHDOG_RESOURCE = "watchdog"  # Pacemaker accepts no other id for fence_watchdog
PASSWORD_DIR = "/etc/webha/fencing"  # holds one script per device
TRIAL_SCRIPT_PATH = f"{PASSWORD_DIR}/.trial"  # holds a password while it is being checked
CHECK_MARKER_PATH = f"{PASSWORD_DIR}/.checked"  # a digest of the devices that this node has reached
JOIN_CHECK_DROP_IN = f"{UNIT_DIR}/corosync.service.d/webha-fencing.conf"
SBD_CONFIG_PATH = "/etc/default/sbd"  # SBD counts as managed if this file has the managed header
SBD_DROP_IN = f"{UNIT_DIR}/corosync.service.d/webha-sbd.conf"
WATCHDOG_MODULE_PATH = "/etc/modules-load.d/webha-watchdog.conf"

_UNLESS_UNMANAGED = f"! grep -qsF '{MANAGED_HEADER}' {SBD_CONFIG_PATH} ||"
_SBD_FILES = (SBD_CONFIG_PATH, SBD_DROP_IN, WATCHDOG_MODULE_PATH)
SBD_PART = Component("SBD", files=_SBD_FILES, stop=f"{_UNLESS_UNMANAGED} systemctl -q disable sbd.service || :")
FENCING_PART = Component("fencing files", files=(PASSWORD_DIR, JOIN_CHECK_DROP_IN, *_SBD_FILES), stop=SBD_PART.stop)
# SBD resets a node that loses quorum while its Pacemaker runs, so a reset stops Pacemaker before any Corosync.
FENCING_RESET_PART = replace(
    FENCING_PART,
    stop=f"rm -rf {PASSWORD_DIR}; {_UNLESS_UNMANAGED} systemctl stop pacemaker.service || :; {SBD_PART.stop}",
)
