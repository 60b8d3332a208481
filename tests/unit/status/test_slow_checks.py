"""The nodes repeat the slow checks now and then and after a change, and the status reuses their results."""

import os
import subprocess
import time
from dataclasses import replace

import pytest

from webha.ground.probe import Answer
from webha.site.local_files import NodeLocalPath
from webha.status import slow_checks
from webha.status.decisions import build_report
from webha.status.site_queries import list_sites_to_recheck
from webha.status.state import SiteStatus
from webha.status.text import format_report
from webha_node.monitor.inspection import is_inspection_due

from .healthy_stack import BACKUPS, EXPECTED, build_expected_stack, build_nodes_with

DAY = 86400


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that runs a check which would find the given file. A result from 100 s ago is stored."""
    monkeypatch.setattr("webha_node.monitor.inspection.RESULTS_DIR", tmp_path / "results")
    monkeypatch.setattr(slow_checks, "JOURNAL_FILE", tmp_path / "journal")

    def run_check(file: str, max_age: int = 3600, code: int = 0) -> tuple[str | None, int]:
        queries = slow_checks.reuse_results(
            EXPECTED.data.site, {"astray": f"printf 'code\t\t{file}'; exit {code}"}, max_age
        )
        result = subprocess.run(("sh", "-c", queries["astray"]), capture_output=True, text=True, check=False)
        status = slow_checks.add_results(SiteStatus(), {"astray": Answer(result.stdout, result.returncode)})
        return status.astray and status.astray[0].leads, status.scan_age // 100

    assert run_check("old") == ("old", 0)
    os.utime(tmp_path / "results/main.astray", (0, time.time() - 100))
    return run_check


def test_stored_result_is_reused_until_it_is_too_old(check):
    assert check("new") == ("old", 1)
    assert check("new", max_age=50) == ("new", 0)


def test_stored_result_is_not_reused_after_a_command_has_changed_something(check, tmp_path):
    (tmp_path / "journal").touch()
    assert check("new") == ("new", 0)


def test_failed_check_is_unknown_and_is_not_stored(check):
    assert check("new", max_age=0, code=1) == (None, 0)
    assert check("new") == ("old", 1)


@pytest.mark.parametrize(
    ("age", "has_problem", "recheck", "sites"),
    [(600, False, False, []), (600, True, False, ["main"]), (0, True, False, []), (600, False, True, ["main"])],
)
def test_status_repeats_the_checks_on_request_and_before_it_reports_a_stored_problem(age, has_problem, recheck, sites):
    expected = build_expected_stack(recheck=recheck)
    report = build_report(
        build_nodes_with(scan_age=age, astray=(NodeLocalPath("code", "", "a"),) * has_problem), expected
    )
    assert list_sites_to_recheck(report, expected.data) == sites
    assert ("tables and code 10 min" in format_report(report, 0)) == bool(age)


@pytest.mark.parametrize(
    ("changed_at", "now", "has_findings", "is_due"),
    [
        (0, 7100, False, False),
        (0, 7200, False, True),
        (3710, 3720, False, True),
        (0, 3800, True, False),
        (0, 4000, True, True),
        (DAY, 3800, False, False),
    ],
)
def test_inspection_is_due_each_hour_after_a_change_and_to_confirm_a_finding(changed_at, now, has_findings, is_due):
    assert is_inspection_due(3700, changed_at, now, has_findings=has_findings) == is_due


@pytest.mark.parametrize(
    ("last", "days", "code"),
    [
        (None, 0.5, "backup-none"),
        (None, 3, "backup-none"),
        (BACKUPS.last, 6, "backup-pending"),
        (BACKUPS.last, 9, "drill-old"),
    ],
)
def test_missing_backup_is_a_problem_and_the_first_drill_is_a_note_until_it_is_overdue(last, days, code):
    points = replace(BACKUPS, last=last, drill=None, scheduled_at=time.time() - days * DAY)
    report = build_report(build_nodes_with(points=points), EXPECTED)
    assert [finding.code for finding in report.layers["backup"].findings] == [code]
    assert report.healthy == (code == "backup-pending")


def test_note_that_needs_no_action_appears_only_in_the_verbose_status():
    report = build_report(build_nodes_with(table_copies=None), EXPECTED)
    assert "note" not in format_report(report, 0)
    assert "could not be compared" in format_report(report, 0, verbose=True)


@pytest.mark.parametrize(
    ("last", "days", "code"),
    [
        (None, 0.5, "backup-none"),
        (None, 3, "backup-none"),
        (BACKUPS.last, 6, "backup-pending"),
        (BACKUPS.last, 9, "drill-old"),
    ],
)
def test_first_drill_after_a_move_of_the_target_is_due_from_that_move(last, days, code):
    now = time.time()
    points = replace(BACKUPS, last=last, drill=None, scheduled_at=now - 100 * DAY, moved_at=now - days * DAY)
    report = build_report(build_nodes_with(points=points), EXPECTED)
    assert [finding.code for finding in report.layers["backup"].findings] == [code]
