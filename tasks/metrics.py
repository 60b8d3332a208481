"""Install Debian's Prometheus exporters on every node if metrics is True.

You provide the Prometheus server.
"""

from webha.deployment import run as deployment
from webha.galera import operations as galera
from webha.ground.exporters import EXPORTERS
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.metrics import operations
from webha.metrics.manifest import EXPORTER_ACCOUNT
from webha.metrics.units import build_exporter_unit
from webha.programs import rights
from webha.run import context, summary
from webha_node.system.hints import TaskHint

if context.is_cluster_node():
    nodes = deployment.start_step("metrics")
    data = context.get_settings()

    if not data.metrics:
        operations.disable_exporters(name="Metrics: disabled")
    else:
        machine.packages(name="Metrics: exporters", names=get_packages_by_layer(data)["metrics"])

        galera.account(name="Metrics: exporter's database account", **EXPORTER_ACCOUNT, _if=context.is_first_node)

        exporters = [
            build_exporter_unit(
                exporter,
                debian=context.get_debian_release(),
                address=context.get_current_node(nodes).address,
                health_port=data.health_port,
                rights=rights.EXPORTER_RIGHTS[exporter.name],
                docroot=data.volume_mount,
            )
            for exporter in EXPORTERS
        ]

        machine.managed_files(
            name="Metrics: systemd drop-ins of the exporters", files=[exporter.file for exporter in exporters]
        )

        operations.exporter_services(name="Metrics: exporters run with their drop-ins", exporters=exporters)

        if data.firewall and not data.metrics_sources:
            summary.add_deploy_note(
                "metrics_sources is empty: no Prometheus reaches the exporters. Set it to your Prometheus' address, "
                f"then run {TaskHint('firewall')}"
            )
