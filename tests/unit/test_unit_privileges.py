"""Every program that runs as root in one of this project's systemd units declares its privileges."""

import re

import pytest

from webha.programs import rights
from webha_node import PROGRAMS

from .prepared import get_cached_plan
from .stubs import NAMES, ROOT

# The units in templates/apache and templates/proxy run PHP-FPM, nft and HAProxy, and none of this project's programs.
UNITS = [
    path
    for path in (ROOT / "templates").rglob("*.service.j2")
    if not re.search("User=|run_as", path.read_text()) and path.parent.name not in ("apache", "proxy")
]
# These run inside Debian's own units and programs (mariadb.service, apt-daily-upgrade.service, apt) or, like upkeep, as
# an administrator's command would. "release" runs in a transient unit, whose sandbox webha_node.site.fetch sets.
WITHOUT_A_UNIT = {
    "paths",
    "compress",
    "console",
    "copy",
    "logs",
    "traffic",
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
    "capacity",
    "checks",
    "bricks",  # started with systemd-run
}


@pytest.fixture(scope="module")
def units():
    """Return the first node's rendered units, by template."""
    texts = {}
    for node, template, _, text in get_cached_plan("deploy.py", backup_target="/srv/backup").rendered:
        if node == NAMES[0]:
            texts.setdefault(template, []).append(text)
    return texts


def test_every_webha_program_run_as_a_systemd_unit_declares_its_linux_capabilities():
    for name in set(PROGRAMS) - WITHOUT_A_UNIT:
        assert rights.get_program_rights(name).capabilities
    with pytest.raises(KeyError):
        rights.get_program_rights("departure")


@pytest.mark.parametrize("path", UNITS, ids=[path.name for path in UNITS])
def test_systemd_unit_gets_only_the_capabilities_and_socket_families_of_its_program(units, path):
    for text in units[str(path.relative_to(ROOT / "templates"))]:
        program = re.search(r"node\.pyz (\S+)", text)
        expected = rights.get_program_rights(program[1]) if program else rights.FIREWALL_RIGHTS
        assert f"\nCapabilityBoundingSet={' '.join(expected.capabilities)}\n" in text
        assert f"\nRestrictAddressFamilies={' '.join(expected.families)}\n" in text
        assert "\nNoNewPrivileges=yes\n" in text
        assert ("\nProtectSystem=full\n" in text) == (not expected.shared)


def test_only_mount_boot_and_shutdown_units_run_without_protectsystem(units):
    """They mount for the whole machine, or run at boot or shutdown, when a mount namespace may be unavailable."""
    shared = {
        template for template, texts in units.items() for text in texts if "NoNew" in text and "ProtectS" not in text
    }
    assert {template.rpartition("/")[2] for template in shared} == {
        "webha-docroot.service.j2",
        "webha-firewall.service.j2",
        "webha-handover.service.j2",
        "webha-inspection.service.j2",  # it must start on a read-only disk, to report that
        "webha-ssh.service.j2",
    }
