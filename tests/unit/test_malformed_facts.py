"""Given malformed output, a fact returns a value or fails with a message. It never crashes or reports absence."""

import re
from contextlib import suppress

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from pyinfra.api.exceptions import FactProcessError

from .captured_facts import CAPTURED, CONVERGED, FACTS, read_capture

limited_examples = settings(
    max_examples=200, deadline=None, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
ERRORS = (
    *(
        "sh: 1: gluster: not found",
        "bash: mariadb: orden no encontrada",
        "Permiso denegado",
        "timeout: no se pudo ejecutar la orden",
    ),
    "System has not been booted with systemd as init system (PID 1). Can't operate.",
    *(
        "ERROR 1698 (28000): Access denied for user 'root'@'localhost'",
        "dpkg-query: Fehler: Datenbank gesperrt",
        "Último acceso: hoy",
    ),
    *(
        "@@webha-begin unit",
        "@@webha-end unit 0",
        "@@webha-end x y",
        "@@webha-begin ",
        "|@@webha-begin os",
        "@@webha-end clock",
    ),
    *(
        "\x00\x01\x1b[31m\ufffd",
        "",
        " ",
        "=",
        "\t",
        ": ",
        "<?xml version='1.0'?>",
        "<cib>",
        "{}",
        "null",
        "-1",
        "9" * 400,
        "nan",
        "a b c d e",
        "%",
    ),
)
SEEDS = [(suite, name) for suite in CONVERGED for name in FACTS if (CAPTURED / suite / f"{name}.txt").exists()]


@st.composite
def corrupted_outputs(draw):
    """Draw a fact and its captured output, with lines removed, doubled, replaced, truncated, inserted or joined."""
    suite, name = draw(st.sampled_from(SEEDS))
    lines = read_capture(suite, name).splitlines()
    for _ in range(draw(st.integers(1, 4))):
        start, stop = sorted((draw(st.integers(0, len(lines))), draw(st.integers(0, len(lines)))))
        stop = min(stop, start + draw(st.sampled_from([1, 1, 2, 30])))
        noise = draw(st.sampled_from(ERRORS) | st.text(max_size=8))
        change = draw(st.sampled_from(["gone", "doubled", "replaced", "between", "cut", "glued"]))
        if change == "cut":
            lines[start:] = [line[:2] for line in lines[start : start + 1]]
        else:
            lines[start:stop] = {
                "gone": [],
                "doubled": lines[start:stop] * 2,
                "replaced": [noise],
                "between": [noise, *lines[start:stop]],
                "glued": [" ".join(lines[start:stop])],
            }[change]
    return name, lines


@limited_examples
@given(corrupted_outputs())
def test_corrupted_command_output_never_crashes_the_parser_of_a_pyinfra_fact(example):
    name, lines = example
    with suppress(FactProcessError):
        FACTS[name][0]().process(lines)


SECTIONS = [
    (name, section)
    for name in FACTS
    if ("trixie", name) in SEEDS and name not in ("status", "belongings")  # their parts can be unknown individually
    for section in re.findall(r"^@@webha-begin (.+)$", read_capture("trixie", name), re.MULTILINE)
]


def parse_with_exit_status(name, section, status, output):
    frame = rf"^@@webha-begin {re.escape(section)}\n.*?^@@webha-end {re.escape(section)} \d+$"
    new = f"@@webha-begin {section}\n{output}\n@@webha-end {section} {status}"
    broken, count = re.subn(frame, lambda _: new, read_capture("trixie", name), flags=re.DOTALL | re.MULTILINE)
    assert count == 1
    return FACTS[name][0]().process(broken.splitlines())


@pytest.mark.parametrize(("name", "section"), SECTIONS)
def test_pyinfra_fact_raises_an_error_if_one_of_its_commands_has_an_unexpected_exit_status(name, section):
    for status in {1, 2, 4, 124, 126, 127, 137} - set(FACTS[name][0].statuses.get(section, ())):
        for output in ("", "sh: 1: orden no encontrada"):
            with pytest.raises(FactProcessError, match=re.escape(section)):
                parse_with_exit_status(name, section, status, output)


@pytest.mark.parametrize(
    ("name", "section", "unknown"),
    [
        ("apache", "status", {"loaded_at": None}),
        ("apache", "unit", {"handed": None}),
        ("cluster", "status", {"status": None}),
        ("drupal", "code", {"code": None}),
        ("drupal", "release", {"code": None}),
        ("drupal", "status", {"primary": False, "tables": None}),
        ("drupal", "tables", {"tables": None}),
        ("gluster", "pool", {"pool": None}),
        ("gluster", "volumes", {"volumes": None}),
        ("gluster", "sealed", {"sealed": None}),
        ("gluster", "reachable", {"reachable": False}),
        ("galera", "status", {"status": {}}),
        ("galera", "keeper", {"keeper": None}),
    ],
)
@pytest.mark.parametrize("status", [1, 124, 127])
def test_failed_optional_command_in_a_node_query_makes_only_the_values_it_supplies_unknown(
    name, section, unknown, status
):
    value = parse_with_exit_status(name, section, status, "sh: 1: orden no encontrada")
    assert {key: getattr(value, key) for key in unknown} == unknown


@pytest.mark.parametrize(
    ("name", "section"),
    [
        ("cluster", "units"),
        ("connections", "connections"),
        ("daemon", "unit"),
        ("devices", "devices"),
        ("exporters", "marks"),
        ("exporters", "units"),
        ("firewall", "sockets"),
        ("galera", "unit"),
        ("gluster", "glusterd"),
        ("units", "units"),
    ],
)
def test_node_queries_ignore_a_stray_warning_printed_after_complete_command_output(name, section):
    output, end = read_capture("trixie", name), f"@@webha-end {section} "
    with_message = output.replace(end, f"Failed to open a file of no interest\n{end}")
    assert FACTS[name][0]().process(with_message.splitlines()) == FACTS[name][0]().process(output.splitlines())


def test_systemd_unit_query_fails_if_systemctl_prints_a_message_instead_of_units():
    with pytest.raises(FactProcessError, match="no answer from systemd"):
        parse_with_exit_status("units", "units", 0, "Running in chroot, ignoring command 'show'")


def test_site_query_fails_on_a_mariadb_error_instead_of_reporting_that_no_site_exists():
    """Otherwise a reset would leave the site in place, and a deploy would install it again."""
    for section in ("database", "made", "user"):
        with pytest.raises(FactProcessError, match=section):
            parse_with_exit_status("drupal", section, 1, "ERROR 1044 (42000): Acceso denegado")
