"""The firewall's units."""

from webha.firewall.state import NFTABLES_DROP_IN, RULES_FILE, SSH_UNIT, UNIT
from webha.ground.manifest import UNIT_DIR, build_program_command
from webha.ground.render import render
from webha.machine.operations import File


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
