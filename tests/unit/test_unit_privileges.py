"""Whatever of ours runs as root on a node has its rights written down, and nothing else has."""

import re

import pytest

from webha.programs import rights
from webha_node import PROGRAMS

from .prepared import planned
from .stubs import NAMES, ROOT

UNITS = [one for one in (ROOT / "templates").rglob("*.service.j2") if "User=" not in one.read_text()]
# The last three run in Debian's own units and programs: mariadb.service, before it stops, apt-daily-upgrade.service,
# and apt. What upkeep does a person does at root's prompt. "release" runs in a transient unit, whose sandbox
# webha_node.site.fetch sets.
WITHOUT_A_UNIT = {
    "release",
    "site",
    "alert",
    "acme-renewal",
    "upkeep",
    "departure",
    "upgrades",
    "upgrade-hook",
    "public-link",
    "join-check",
}


@pytest.fixture(scope="module")
def units():
    """By template: the units of the first node."""
    found = {}
    for node, template, _, text in planned("deploy.py", backup_target="/srv/backup").rendered:
        if node == NAMES[0]:
            found.setdefault(template, []).append(text)
    return found


def test_every_node_program_with_a_systemd_unit_declares_its_capabilities():
    for name in set(PROGRAMS) - WITHOUT_A_UNIT:
        assert rights.get_program_rights(name).capabilities
    with pytest.raises(KeyError):
        rights.get_program_rights("departure")


@pytest.mark.parametrize("path", UNITS, ids=[one.name for one in UNITS])
def test_systemd_unit_gets_only_the_capabilities_and_socket_families_of_its_program(units, path):
    for text in units[str(path.relative_to(ROOT / "templates"))]:
        program = re.search(r"node\.pyz (\S+)", text)
        wanted = rights.get_program_rights(program[1]) if program else rights.FIREWALL_RIGHTS
        assert f"\nCapabilityBoundingSet={' '.join(wanted.capabilities)}\n" in text
        assert f"\nRestrictAddressFamilies={' '.join(wanted.families)}\n" in text
        assert "\nNoNewPrivileges=yes\n" in text
        assert ("\nProtectSystem=full\n" in text) == (not wanted.shared)


def test_only_mount_boot_and_shutdown_units_run_without_protectsystem(units):
    """What mounts for all, or runs at a boot or a shutdown, when such a tree may not be made, lives in the
    machine's.
    """
    shared = {
        template for template, texts in units.items() for text in texts if "NoNew" in text and "ProtectS" not in text
    }
    assert {one.rpartition("/")[2] for one in shared} == {
        "webha-docroot.service.j2",
        "webha-firewall.service.j2",
        "webha-handover.service.j2",
        "webha-ssh.service.j2",
    }
