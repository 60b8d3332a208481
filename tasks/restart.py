"""Restart the stack's services, one node at a time, while the site stays online.

Options:
    --data reboot=True    reboot every machine; by default only those that need it
    --data dry=True       only show the pending work
"""

from webha.deployment import run as deployment
from webha.programs.values import install_programs
from webha.run import context
from webha.upkeep import decisions, rolling

if context.is_cluster_node():
    nodes = deployment.start_command()
    data = context.get_settings()

    install_programs("Restart", nodes)

    rolling.upgrade_or_restart_nodes(
        name="Restart: one node after the other",
        nodes=[node.name for node in nodes],
        upgrade=False,
        restart=True,
        reboot=decisions.normalize_reboot_option(data.reboot),
        dry=data.dry,
        _if=context.is_first_node,
    )
