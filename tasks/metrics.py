"""Install Debian's Prometheus exporters on every node if metrics is True.

You provide the Prometheus server.
"""

from webha.galera import operations as galera
from webha.ground.exporters import EXPORTERS
from webha.machine import operations as node
from webha.machine import packages
from webha.metrics import operations
from webha.metrics.manifest import ACCOUNT
from webha.metrics.units import started
from webha.programs import rights
from webha.run import context, ending

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    if not data.metrics:
        operations.off(name="Metrics: disabled")
    else:
        node.packages(name="Metrics: exporters", names=packages.of_layers(data)["metrics"])

        galera.account(name="Metrics: exporter's database account", **ACCOUNT, _if=context.on_first)

        exporters = [
            started(
                exporter,
                debian=context.debian(),
                address=context.this(nodes).address,
                health_port=data.health_port,
                rights=rights.EXPORTERS[exporter.name],
                docroot=data.drupal_root,
            )
            for exporter in EXPORTERS
        ]

        node.placed(name="Metrics: systemd drop-ins of the exporters", files=[exporter.file for exporter in exporters])

        operations.running(name="Metrics: exporters run with their drop-ins", exporters=exporters)

        if data.firewall and not data.metrics_sources:
            ending.say_at_end(
                "metrics_sources is empty: no Prometheus reaches the exporters. Set it to your Prometheus' address, then run tasks/firewall.py"
            )
