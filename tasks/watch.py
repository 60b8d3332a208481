"""Install the monitoring service, which checks the node and the cluster and sends alerts.

See docs/alerts.md.
"""

from webha.alerts import channels as alerts
from webha.alerts.manifest import WATCH_UNIT
from webha.deployment import run as deployment
from webha.machine import operations as machine
from webha.programs.daemons import build_daemon_unit
from webha.programs.values import build_program_files
from webha.run import context, summary
from webha.status.inspection import build_inspection_files
from webha_node.monitor.alerts import channels

if context.is_cluster_node():
    nodes = deployment.start_step("watch")
    data = context.get_settings()

    machine.managed_files(
        name="Watch: files",
        files=[
            *build_program_files(nodes),
            *build_inspection_files(data),
            machine.File(
                str(channels.CHANNELS_FILE), context.call_or_abort(alerts.render_channels_file, data), mode="600"
            ),
            build_daemon_unit(
                WATCH_UNIT,
                "watch",
                task="watch",
                description="What this node sees of itself and of the cluster",
                after="pacemaker.service",
                docroot=data.volume_mount,
                watchdog=180,
            ),
        ],
    )

    machine.daemon(name="Watch: service", unit=WATCH_UNIT, program="watch")

    if not (data.alert_mail or data.alert_url):
        summary.add_deploy_note(alerts.ALERTS_DISABLED_MESSAGE)
