"""The page of failures, its pictures, and what the bench makes of its runs."""

import json

from tests.faults import measure, report
from tests.faults.catalogue import FAULTS, NOT_SHOWN, SHORT
from tests.faults.course import order, save, summarised


def outcome(fault, gap=2.0, failover="fast", **more):
    return {
        "fault": fault,
        "failover": failover,
        "outcome": "whole",
        "gap_s": gap,
        "read_gap_s": gap,
        "write_gap_s": gap + 1,
        "errors": 7,
        "whole_after_mend_s": 12.3,
        "mended_after_s": 20.0,
        "missing": {"nodoha": 0, "nodoha2": 0, "nodoha3": 0},
        "two_owners_s": 0.04,
        "two_served_s": 0.0,
        "audit": [],
        "series": {"from": -5, "good": [20] * 5 + [0] * 3 + [20] * 22, "errors": [0] * 5 + [20] * 3 + [0] * 22},
        **more,
    }


def page(*runs, at_the_end=()):
    return report.page([{"failover": "fast", "runs": list(runs), "at_the_end": list(at_the_end)}], "2 cores")


def lines(text):
    return [line for line in text.splitlines() if line.startswith(("| [", "| **", "| power", "| x"))]


def test_failure_report_shows_each_faults_worst_figures_in_one_row():
    text = page(*(outcome("power-cut-active", gap, return_error_percent=gap / 10) for gap in (3.0, 4.1, 5.5)))
    (line,) = lines(text)
    assert "| 3 | 5.5 | 6.5 | 4.5 | 7 | 0.6% | 0 | 0.04 | 0.00 | 12.3 | - |" in line
    assert "(failures/power-cut-active.svg)" in line


def test_failure_report_has_one_table_per_failover_profile_in_readme_order():
    text = page(outcome("reboot-active", failover="document"), outcome("reboot-active"))
    assert text.index("## failover = document") < text.index("## failover = fast")
    assert "(failures/reboot-active-document.svg)" in text


def test_failure_report_rows_follow_the_order_of_the_fault_catalogue():
    names = [line.split("]")[0][3:] for line in lines(page(outcome("reboot-active"), outcome("power-cut-active")))]
    assert names == ["power-cut-active", "reboot-active"]


def test_failure_report_shows_the_manual_step_that_a_fault_needs():
    assert "bootstrap Galera as the status says" in page(outcome("power-cut-all-one-stays-away"))


def test_failure_report_escapes_markdown_in_table_cells():
    assert report.cell("a|b\n<c>") == "a\\|b &lt;c>"
    assert "| x\\|y |" in page({"fault": "x|y", "failover": "fast", "outcome": "not begun: no\nVIP"})


def test_failure_report_lists_unrecovered_runs_and_audit_findings():
    text = page(outcome("reboot-active", outcome="not whole: nodoha: []", audit=["nodoha lacks 2 acknowledged writes"]))
    assert "**1 not healthy**" in text
    assert "- **reboot-active**: nodoha lacks 2 acknowledged writes" in text
    assert "The audit found nothing" in page(outcome("reboot-active"))
    assert "After all faults: files differ" in page(outcome("reboot-active"), at_the_end=["files differ"])


def test_failure_report_lists_the_faults_that_the_lab_cannot_simulate():
    assert all(f"**{what}**: {why}." in page(outcome("reboot-active")) for what, why in NOT_SHOWN.items())


def test_failure_report_is_written_with_the_worst_run_of_each_fault(tmp_path):
    held = {"nodoha": [[-5, 0.1]], "nodoha2": [[2.4, 30]]}
    runs = [outcome("reboot-active", 1.0), outcome("reboot-active", 3.0, held_s=held)]
    report.write([{"runs": runs}], tmp_path, tmp_path)
    assert (tmp_path / "failures.md").read_text().startswith("# Failures")
    kept = json.loads((tmp_path / "reboot-active.json").read_text())
    assert (kept["fault"], kept["failover"], kept["held_s"]) == ("reboot-active", "fast", held)


def test_failure_charts_in_the_docs_match_the_stored_results():
    """If not: script/pictures."""
    drawn = {file: f'data-results="{report.digest(results)}"' for file, results in report.pictures().items()}
    assert [file.name for file, results in drawn.items() if results not in file.read_text()] == []
    assert {file.name for file in (report.DOCS / "failures").iterdir()} == {file.name for file in drawn} - {"gaps.svg"}


def test_outage_times_are_parsed_from_the_readme_table():
    table = "| failure | a | b | c |\n|---|---|---|---|\n| power cut | 5.1 / 5.3 s | 8.7 / 9.2 s | 3.5 / 3.6 s |\n"
    assert report.gaps(table) == {"power cut": [[5.1, 5.3], [8.7, 9.2], [3.5, 3.6]]}
    assert len(report.gaps((report.DOCS.parent / "README.md").read_text())) >= 5


def test_fault_catalogue_has_six_bounded_quick_faults_and_under_20_minutes_of_fault_time():
    assert len(SHORT) == 6
    assert all(FAULTS[name].bound is not None for name in SHORT)
    assert all(one.hands == "" or one.mend for one in FAULTS.values())
    assert sum(one.lasting for one in FAULTS.values()) < 20 * 60


def test_random_fault_order_is_reproducible_from_its_seed():
    assert order(list(FAULTS), 1, 30, 7) == order(list(FAULTS), 1, 30, 7)
    assert order(list(FAULTS), 1, 30, 7) != order(list(FAULTS), 1, 30, 8)
    assert order(["a", "b"], 2, 0, 0) == ["a", "a", "b", "b"]


def test_benchmark_summary_counts_runs_whose_fault_never_started():
    said = summarised([outcome("a", 1.0), outcome("a", 3.0), {"fault": "a", "outcome": "not begun: x"}])["a"]
    assert (said["times"], said["whole"], said["gap_median_s"], said["gap_worst_s"]) == (3, 2, 2.0, 3.0)
    assert summarised([{"fault": "b", "outcome": "not begun: x"}])["b"]["gap_worst_s"] is None


def test_saving_a_benchmark_result_replaces_the_file_and_leaves_no_temporary_file(tmp_path):
    for count in (1, 2):
        save(tmp_path / "result.json", {"runs": list(range(count))})
    assert json.loads((tmp_path / "result.json").read_text()) == {"runs": [0, 1]}
    assert [one.name for one in tmp_path.iterdir()] == ["result.json"]


def test_failure_report_lists_real_drupal_before_the_stand_in_site_in_separate_tables():
    real = {"failover": "fast", "site": "Drupal 10.1.6", "runs": [outcome("reboot-active")]}
    text = report.page([{"failover": "fast", "runs": [outcome("reboot-active")]}, real], "2 cores")
    assert text.index("## failover = fast, Drupal 10.1.6") < text.index("## failover = fast, the tests' stand-in")
    assert "(failures/reboot-active-Drupal-10.1.6.svg)" in text
    assert "(failures/reboot-active.svg)" in text


def test_failure_report_states_the_duration_only_for_a_run_of_all_faults():
    whole = {"failover": "fast", "minutes": 48.3, "runs": [outcome(name) for name in FAULTS]}
    few = {"failover": "fast", "minutes": 3.2, "runs": [outcome("reboot-active")] * 40}
    text = report.page([whole, few], "2 cores")
    assert f"{len(FAULTS)} consecutive runs took 48 minutes." in text
    assert "3 minutes" not in text


def test_error_percentage_counts_only_requests_sent_within_the_time_window():
    statuses = {1.0: 0, 10.0: 200, 11.0: 503, 12.0: 200, 13.0: 200, 30.0: 0}
    requests = [measure.Request("read", 0, begin, begin + 1, status, "") for begin, status in statuses.items()]
    assert measure.compute_error_percent(requests, 10, 20) == 25
    assert measure.compute_error_percent(requests, 40, 50) is None
