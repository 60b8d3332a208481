"""Set up the firewall on the nodes.

By default it allows only web traffic to the virtual IP, SSH, and traffic between the nodes. The how-to leaves all ports
open.
"""

from webha.firewall import operations
from webha.firewall.decisions import openings
from webha.firewall.state import DROP_IN, RULES, SSH_UNIT, UNIT
from webha.ground import ports
from webha.ground.manifest import UNITS, program
from webha.ground.render import render
from webha.machine import operations as node
from webha.machine import packages
from webha.programs import rights
from webha.programs.values import files
from webha.run import context, ending

if context.on_a_node():
    nodes = context.nodes()
    data = context.settings()

    if data.firewall:
        node.packages(name="Firewall: packages", names=packages.of_layers(data)["firewall"])

        operations.closed(
            name="Firewall: rules, closed by default",
            openings=openings(
                ports.table(data.corosync_port, data.https, metrics=data.metrics),
                nodes,
                data.vip,
                web_sources=data.web_sources,
                database_sources=data.database_sources,
                metrics_sources=data.metrics_sources,
                further=data.firewall_open,
            ),
            vip=data.vip,
            ssh_sources=data.ssh_sources,
        )

        node.placed(
            name="Firewall: systemd unit and drop-in",
            files=[
                *files(nodes),
                node.File(
                    f"{UNITS}/{SSH_UNIT}",
                    render(
                        "firewall/webha-ssh.service.j2",
                        rules=RULES,
                        program=program("ssh-ports"),
                        rights=rights.of("ssh-ports"),
                    ),
                    at_boot=True,
                ),
                node.File(
                    f"{UNITS}/{UNIT}",
                    render("firewall/webha-firewall.service.j2", rules=RULES, rights=rights.RULES),
                    at_boot=True,
                ),
                node.File(DROP_IN, render("firewall/nftables.service.conf.j2", rules=RULES)),
            ],
        )

        node.unit(name="Firewall: enabled at boot", unit=UNIT)

        node.unit(name="Firewall: follows sshd's port", unit=SSH_UNIT)
    else:
        operations.opened(name="Firewall: rules removed")

        ending.say_at_end(
            "firewall = False: everybody on the nodes' network reaches the database, the volume and the cluster, and can run PHP on the site."
        )
