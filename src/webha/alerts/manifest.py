"""The files and units that the monitoring step (tasks/watch.py) installs on every node."""

from webha.ground.manifest import Component
from webha_node.monitor import inspection, notices, site_limits, state
from webha_node.monitor.alerts import channels, outbox
from webha_node.monitor.page import live
from webha_node.monitor.traffic import store
from webha_node.monitor.watch import failovers
from webha_node.system import readiness

WATCH_UNIT = "webha-watch.service"

WATCH_PART = Component(
    "watch",
    files=(
        str(channels.CHANNELS_FILE),
        str(outbox.OUTBOX_FILE),
        str(failovers.HISTORY_PATH),
        str(notices.NOTICES_DIR),
        str(store.SPOOL_DIR),
        str(state.STATE_PATH),
        str(state.STATE_PATH.parent),
        str(readiness.REPORT_PATH),
        str(site_limits.EVENTS_PATH),
        str(live.STATUS_PAGE_PATH),
    ),
    units=(WATCH_UNIT,),
)
INSPECTION_PART = Component(
    "inspection",
    files=(str(inspection.PLAN_PATH), str(inspection.RESULTS_DIR)),
    companions=(inspection.INSPECTION_UNIT,),
    stop=f"systemctl stop {inspection.INSPECTION_UNIT} 2>/dev/null || :",
)
