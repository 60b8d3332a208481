"""The status warns about services that run now but would not after a restart."""

from dataclasses import replace

import pytest

from webha.ground import probe
from webha.status import parsers
from webha.status.state import UnitStatus

from .healthy_stack import MEMBER, MOUNT, UNITS, B, build_nodes_with, find_problems_by_layer


@pytest.mark.parametrize(
    ("unit", "boot", "message"),
    [
        ("mariadb.service", "disabled", (
"mariadb.service will not start at the next boot: systemctl enable mariadb.service"
)),
        ("corosync.service", "enabled-runtime", "corosync.service will not start at the next boot: systemctl enable"),
        (MOUNT, "masked", (
f"{MOUNT} is masked, so nothing starts it: systemctl unmask {MOUNT}, then 'systemctl enable --now {MOUNT}'"
)),
        ("webha-cron.timer", "masked-runtime", "webha-cron.timer is masked, so nothing starts it: systemctl unmask"),
    ],
)  # fmt: skip
def test_status_reports_a_running_service_that_will_not_start_at_the_next_boot(unit, boot, message):
    (problem,) = find_problems_by_layer(build_nodes_with(B, daemons=UNITS | {unit: UNITS[unit]._replace(boot=boot)}))[
        "cluster"
    ]
    assert problem.startswith(f"{B}: {message}")


def test_status_suggests_unmasking_instead_of_starting_a_masked_unit():
    (problem,) = find_problems_by_layer(
        build_nodes_with(B, daemons=UNITS | {"webha-cron.timer": UnitStatus(False, "masked")})
    )["cluster"]
    assert "unmask" in problem


def test_status_reports_a_pending_mariadb_config_change_or_an_invalid_apache_config_on_disk():
    assert find_problems_by_layer(build_nodes_with(B, galera=replace(MEMBER, configured="another"))) == {
        "galera": [f"{B}: MariaDB was started with another configuration than the one on disk: run tasks/galera.py"]
    }
    (problem,) = find_problems_by_layer(
        build_nodes_with(B, refused="Syntax error on line 3 of /etc/apache2/x.conf: Invalid command 'Foo'")
    )["apache"]
    assert problem.startswith(
        f"{B}: Apache refuses the configuration on disk and would not start again here (Syntax error"
    )
    assert find_problems_by_layer(build_nodes_with(B, refused=None)) == {
        "apache": [f"{B}: unknown, whether Apache accepts the configuration on disk"]
    }


SERVER_NAME_WARNING = "AH00558: apache2: Could not reliably determine the server's fully qualified domain name\n"
SYNTAX_ERROR = (
    "AH00526: Syntax error on line 3 of /etc/apache2/conf-enabled/x.conf:\nInvalid command 'Foo', perhaps misspelled\n"
    "Action '-t' failed.\n"
)


@pytest.mark.parametrize(
    ("output", "code", "refused"),
    [
        (SERVER_NAME_WARNING + "Syntax OK", 0, ""),
        (SERVER_NAME_WARNING + SYNTAX_ERROR, 1, SYNTAX_ERROR.replace("\n", " ").partition(" Action")[0]),
        ("apache2: Syntax error on line 9 of /etc/apache2/apache2.conf: no such file", 1, (
"apache2: Syntax error on line 9 of /etc/apache2/apache2.conf: no such file"
)),
        ("sh: 1: apache2ctl: not found", 127, None),
        (SERVER_NAME_WARNING, 124, None),
        ("", 1, None),
    ],
)  # fmt: skip
def test_apache_config_test_parser_returns_apaches_own_error_text(output, code, refused):
    assert parsers.parse_apache_config_error(probe.Answer(output, code)) == refused
