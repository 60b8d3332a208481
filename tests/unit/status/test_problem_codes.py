"""Every problem has a code in the manual, and an alert unless the table says why not."""

import re

from tests.problem_reference import REFERENCE_PAGE, render_reference_page
from webha.ground.problem_codes import KINDS, Severity
from webha.settings.schema import Settings
from webha.status.inspection import list_node_checks, list_site_checks
from webha_node.monitor import backup_problems, inspection
from webha_node.monitor.alerts.events import ALERT_DELAY_SECONDS

from ..stubs import ROOT


def list_codes(package: str, constructors: str) -> set[str]:
    text = "".join(path.read_text() for path in (ROOT / "src" / package).rglob("*.py"))
    return set(re.findall(rf'\b(?:{constructors})\(\s*"([^"]+)"', text))


ALERT_CODES = {*list_codes("webha_node", "Problem"), *ALERT_DELAY_SECONDS, *backup_problems.CODES, *inspection.MESSAGES}


def test_manual_lists_every_code_of_the_status_and_the_alerts():
    assert ALERT_CODES | list_codes("webha", "build_problem|Diagnosis") <= KINDS.keys()
    assert REFERENCE_PAGE.read_text() == render_reference_page(), "run python -m tests.problem_reference"


def test_nodes_alert_on_every_error_and_warning_unless_the_table_gives_a_reason():
    for code, kind in KINDS.items():
        if kind.severity in (Severity.ERROR, Severity.WARNING) and not kind.no_alert:
            assert set(kind.alerts or [code]) <= ALERT_CODES, code


def test_inspection_has_a_check_for_each_of_its_alerts():
    data = Settings({"vip": "10.0.0.250", "backup_target": "/srv/backup"})
    assert {check.code for check in (*list_node_checks(data), *list_site_checks(data))} == inspection.MESSAGES.keys()
