"""The firewall's rules and units for the settings of a run."""

from collections.abc import Sequence

from webha.firewall.decisions import build_allow_rules
from webha.firewall.state import NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT, AllowRule
from webha.ground.inventory import Node
from webha.ground.manifest import UNIT_DIR, build_program_command
from webha.ground.ports import Port
from webha.ground.render import render
from webha.machine.operations import File
from webha.settings.schema import Settings


def build_configured_rules(data: Settings, nodes: Sequence[Node], ports: Sequence[Port]) -> tuple[AllowRule, ...]:
    """Return the allow rules for the layers' ``ports`` and for the owner's own."""
    return build_allow_rules(
        ports,
        nodes,
        data.active_address,
        web_sources=data.web_sources,
        database_sources=data.database_sources,
        metrics_sources=data.metrics_sources,
        extra_rules=data.firewall_open,
        vip6=data.vip6,
        is_vip_private=data.active_interface is None,
    )


def build_unit_files(ssh_rights: object, firewall_rights: object) -> list[File]:
    """Return the unit that follows sshd's port, the one that loads the rules, and the drop-in for Debian's."""
    ssh_unit = render(
        "firewall/webha-ssh.service.j2", rules=RULES_FILE, program=build_program_command("ssh-ports"), rights=ssh_rights
    )
    firewall_unit = render("firewall/webha-firewall.service.j2", rules=RULES_FILE, rights=firewall_rights)
    return [
        File(f"{UNIT_DIR}/{SSH_UNIT}", ssh_unit, at_boot=True),
        File(f"{UNIT_DIR}/{UNIT}", firewall_unit, at_boot=True),
        File(NFTABLES_DROP_IN, render("firewall/nftables.service.conf.j2", rules=RULES_FILE)),
    ]
