"""Set up the firewall on the nodes.

By default it allows only web traffic to the virtual IP, SSH, and traffic between the nodes. The how-to leaves all ports
open.
"""

from webha.firewall import operations
from webha.firewall.decisions import build_allow_rules
from webha.firewall.state import NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT
from webha.ground.manifest import UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.layers.lists import get_packages_by_layer, list_ports
from webha.machine import operations as machine
from webha.programs import rights
from webha.programs.values import build_program_files
from webha.run import context, summary

if context.is_cluster_node():
    nodes = context.start_run()
    data = context.get_settings()

    if data.firewall:
        machine.packages(name="Firewall: packages", names=get_packages_by_layer(data)["firewall"])

        operations.firewall_rules(
            name="Firewall: rules, closed by default",
            openings=build_allow_rules(
                list_ports(data),
                nodes,
                data.active_address,
                web_sources=data.web_sources,
                database_sources=data.database_sources,
                metrics_sources=data.metrics_sources,
                extra_rules=data.firewall_open,
                vip6=data.vip6,
                is_vip_private=data.active_interface is None,
            ),
            vip=data.active_address,
            ssh_sources=data.ssh_sources,
            private_sources=[node.address for node in nodes] if data.vip_interface else (),
        )

        machine.managed_files(
            name="Firewall: systemd unit and drop-in",
            files=[
                *build_program_files(nodes),
                machine.File(
                    f"{UNIT_DIR}/{SSH_UNIT}",
                    render(
                        "firewall/webha-ssh.service.j2",
                        rules=RULES_FILE,
                        program=build_program_command("ssh-ports"),
                        rights=rights.get_program_rights("ssh-ports"),
                    ),
                    at_boot=True,
                ),
                machine.File(
                    f"{UNIT_DIR}/{UNIT}",
                    render("firewall/webha-firewall.service.j2", rules=RULES_FILE, rights=rights.FIREWALL_RIGHTS),
                    at_boot=True,
                ),
                machine.File(NFTABLES_DROP_IN, render("firewall/nftables.service.conf.j2", rules=RULES_FILE)),
            ],
        )

        machine.unit(name="Firewall: enabled at boot", unit=UNIT)

        machine.unit(name="Firewall: follows sshd's port", unit=SSH_UNIT)
    else:
        operations.remove_firewall(name="Firewall: rules removed")

        summary.add_final_note(
            "firewall = False: everybody on the nodes' network reaches the database, the volume and the cluster, "
            "and can run PHP on the site."
        )
