"""Every problem has a code in the manual, and an alert unless the manual says why not."""

import re
from dataclasses import replace

from webha.settings.schema import Settings
from webha.status.decisions import LAYERS, build_report
from webha.status.inspection import build_plan
from webha_node.monitor import backup_problems, inspection, inspector, node_checks
from webha_node.monitor.alerts.events import ALERT_DELAY_SECONDS
from webha_node.monitor.codes import KINDS
from webha_node.monitor.state import create_problem

from ..stubs import NAMES, ROOT
from .healthy_stack import EXPECTED, build_nodes_with


def list_codes(package: str, constructors: str) -> set[str]:
    text = "".join(path.read_text() for path in (ROOT / "src" / package).rglob("*.py"))
    return set(re.findall(rf'\b(?:{constructors})\(\s*"([^"]+)"', text))


ALERT_CODES = {
    *ALERT_DELAY_SECONDS,
    *backup_problems.CODES,
    *inspection.CODES,
    *list_codes("webha_node", "create_problem"),
    *(code for check in node_checks.CHECKS for code in check.codes),
}
TABLES, _, REASONS = (ROOT / "docs/problem-codes.md").read_text().partition("## Problems without an alert")
ROWS = re.findall(r"^\| `([a-z-]+)` \| (\w+) \| .+ \| (.+) \|$", TABLES, re.MULTILINE)


def test_manual_lists_every_code_of_the_status_and_the_alerts():
    assert ALERT_CODES | list_codes("webha", "build_problem|Diagnosis") <= KINDS.keys()
    assert {code: severity for code, severity, _ in ROWS} == {code: kind.severity for code, kind in KINDS.items()}


def test_every_code_belongs_to_a_layer_of_the_status():
    assert {kind.layer for kind in KINDS.values()} == set(LAYERS)


def test_nodes_alert_on_every_error_and_warning_unless_the_manual_gives_a_reason():
    for code, severity, alert in ROWS:
        if alert == "no":
            assert severity in ("note", "info"), code
        elif alert.startswith("[no]"):
            assert f"`{code}`" in REASONS
        else:
            assert set(re.findall("`(.+?)`", alert) or [code]) <= ALERT_CODES, code


def test_inspection_has_a_check_and_a_message_for_each_of_its_alerts():
    plan = build_plan(Settings({"vip": "10.0.0.250", "backup_target": "/srv/backup"}))
    assert {code for code, _, _ in inspector.list_checks(plan, "/gluster")} == set(inspection.CODES)
    assert all(KINDS[code].title for code in inspection.CODES)


def build_report_with(problems):
    return build_report({name: replace(node, problems=problems) for name, node in build_nodes_with().items()}, EXPECTED)


def test_status_shows_a_nodes_own_problems_in_the_layers_of_their_codes():
    report = build_report_with((create_problem("brick-differs", "a", "b"), create_problem("table-lock", "c", "d")))
    assert report.layers["gluster"].problems == ("a: run b",)
    assert report.layers["galera"].problems == tuple(f"{name}: c: run d" for name in NAMES)


def test_nodes_with_older_or_damaged_programs_are_healthy_with_a_note():
    report = build_report_with(None)
    assert report.healthy
    assert [(note.code, note.nodes) for note in report.shown["hosts"]] == [("checks-skipped", NAMES)]
