"""Set up the firewall on the nodes.

By default it allows only web traffic to the virtual IP, SSH, and traffic between the nodes. The how-to leaves all ports
open.
"""

from webha.deployment import run as deployment
from webha.firewall import operations, setup
from webha.firewall.state import SSH_UNIT, UNIT
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.programs import rights
from webha.programs.values import build_program_files
from webha.run import context, summary
from webha.steps import firewall_rules

if context.is_cluster_node():
    nodes = deployment.start_step("firewall")
    data = context.get_settings()

    if data.firewall:
        machine.packages(name="Firewall: packages", names=get_packages_by_layer(data)["firewall"])

        firewall_rules.load_rules("Firewall: rules, closed by default", nodes, firewall_rules.find_former_vip())

        machine.managed_files(name="Nodes: programs and their settings", files=build_program_files(nodes))

        machine.managed_files(
            name="Firewall: systemd unit and drop-in",
            files=setup.build_unit_files(rights.get_program_rights("ssh-ports"), rights.FIREWALL_RIGHTS),
        )

        machine.unit(name="Firewall: enabled at boot", unit=UNIT)

        machine.unit(name="Firewall: follows sshd's port", unit=SSH_UNIT)
    else:
        operations.remove_firewall(name="Firewall: rules removed")

        summary.add_deploy_note(
            "firewall = False: everybody on the nodes' network reaches the database, the volume and the cluster, "
            "and can run PHP on the site."
        )
