"""The files and units that the monitoring step (tasks/watch.py) installs on every node."""

from webha.ground.manifest import Part
from webha_node import readiness
from webha_node.alerts import channels, outbox
from webha_node.page import live
from webha_node.watch import failovers, state

WATCH_UNIT = "webha-watch.service"

WATCH = Part(
    "watch",
    files=(
        str(channels.FILE),
        str(outbox.FILE),
        str(failovers.FILE),
        str(state.PATH),
        str(state.PATH.parent),
        str(readiness.NOTE),
        str(live.FILE),
    ),
    units=(WATCH_UNIT,),
)
PARTS = (WATCH,)
