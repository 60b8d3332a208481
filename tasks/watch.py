"""Install the monitoring service, which checks the node and the cluster and sends alerts.

See docs/monitoring.md.
"""

from webha.alerts import channels as alerts
from webha.alerts.manifest import WATCH_UNIT
from webha.machine import operations as node
from webha.programs.daemons import daemon
from webha.programs.values import files
from webha.run import context, ending
from webha_node.alerts import channels

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    node.placed(
        name="Watch: files",
        files=[
            *files(nodes),
            node.File(str(channels.FILE), context.or_stop(alerts.file, data), mode="600"),
            daemon(
                WATCH_UNIT,
                "watch",
                task="watch",
                description="What this node sees of itself and of the cluster",
                after="pacemaker.service",
                docroot=data.drupal_root,
                watchdog=180,
            ),
        ],
    )

    node.daemon(name="Watch: service", unit=WATCH_UNIT, program="watch")

    if not (data.alert_mail or data.alert_url):
        ending.say_at_end(alerts.OFF)
