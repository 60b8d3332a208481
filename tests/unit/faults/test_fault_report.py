"""The failure report, its charts, and the summary of a benchmark's runs."""

import json

from tests.faults import measure, report
from tests.faults.catalogue import FAULTS, NOT_SHOWN, SHORT
from tests.faults.fault_series import plan_fault_order, save_result, summarize_runs


def make_run(fault, gap=2.0, failover="fast", **overrides):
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
        **overrides,
    }


def render_report(*runs, at_the_end=()):
    return report.render_page([{"failover": "fast", "runs": list(runs), "at_the_end": list(at_the_end)}], "2 cores")


def list_fault_rows(text):
    return [line for line in text.splitlines() if line.startswith(("| [", "| **", "| power", "| x"))]


def test_failure_report_shows_one_row_per_scenario_with_its_worst_measurements():
    text = render_report(*(make_run("power-cut-active", gap, return_error_percent=gap / 10) for gap in (3.0, 4.1, 5.5)))
    (line,) = list_fault_rows(text)
    assert "| 3 | 5.5 | 6.5 | 4.5 | 7 | 0.6% | 0 | 0.04 | 0.00 | 12.3 | - |" in line
    assert "(failures/power-cut-active.svg)" in line


def test_failure_report_has_one_table_for_each_value_of_the_failover_setting_in_a_fixed_order():
    text = render_report(make_run("reboot-active", failover="document"), make_run("reboot-active"))
    assert text.index("## failover = document") < text.index("## failover = fast")
    assert "(failures/reboot-active-document.svg)" in text


def test_failure_report_lists_the_scenarios_in_the_order_they_are_defined_not_the_order_they_ran():
    names = [
        line.split("]")[0][3:]
        for line in list_fault_rows(render_report(make_run("reboot-active"), make_run("power-cut-active")))
    ]
    assert names == ["power-cut-active", "reboot-active"]


def test_failure_report_shows_the_manual_step_needed_to_recover_from_a_failure():
    assert "bootstrap Galera as the status says" in render_report(make_run("power-cut-all-one-stays-away"))


def test_failure_report_escapes_markdown_in_table_cells():
    assert report.escape_cell("a|b\n<c>") == "a\\|b &lt;c>"
    assert "| x\\|y |" in render_report({"fault": "x|y", "failover": "fast", "outcome": "not begun: no\nVIP"})


def test_failure_report_lists_unrecovered_runs_and_audit_findings():
    text = render_report(
        make_run("reboot-active", outcome="not whole: nodoha: []", audit=["nodoha lacks 2 acknowledged writes"])
    )
    assert "**1 not healthy**" in text
    assert "- **reboot-active**: nodoha lacks 2 acknowledged writes" in text
    assert "The audit found nothing" in render_report(make_run("reboot-active"))
    assert "After all faults: files differ" in render_report(make_run("reboot-active"), at_the_end=["files differ"])


def test_failure_report_lists_the_failures_that_the_test_cluster_cannot_simulate():
    assert all(
        f"**{fault}**: {reason}." in render_report(make_run("reboot-active")) for fault, reason in NOT_SHOWN.items()
    )


def test_writing_the_failure_report_also_saves_the_data_of_each_scenarios_worst_run(tmp_path):
    vip_spans = {"nodoha": [[-5, 0.1]], "nodoha2": [[2.4, 30]]}
    runs = [make_run("reboot-active", 1.0), make_run("reboot-active", 3.0, held_s=vip_spans)]
    report.write_report([{"runs": runs}], tmp_path, tmp_path)
    assert (tmp_path / "tested-failures.md").read_text().startswith("# Tested failures")
    stored = json.loads((tmp_path / "reboot-active.json").read_text())
    assert (stored["fault"], stored["failover"], stored["held_s"]) == ("reboot-active", "fast", vip_spans)


def test_failure_charts_in_the_docs_match_the_stored_results():
    """If this fails, run script/pictures."""
    digests = {
        file: f'data-results="{report.compute_digest(results)}"' for file, results in report.list_pictures().items()
    }
    assert [file.name for file, results in digests.items() if results not in file.read_text()] == []
    assert {file.name for file in (report.DOCS / "failures").iterdir()} == {file.name for file in digests} - {
        "gaps.svg"
    }


def test_outage_times_are_parsed_from_the_readme_table():
    table = "| failure | a | b | c |\n|---|---|---|---|\n| power cut | 5.1 / 5.3 s | 8.7 / 9.2 s | 3.5 / 3.6 s |\n"
    assert report.parse_readme_gaps(table) == {"power cut": [[5.1, 5.3], [8.7, 9.2], [3.5, 3.6]]}
    assert len(report.parse_readme_gaps((report.DOCS.parent / "README.md").read_text())) >= 5


def test_failure_scenarios_total_under_20_minutes_and_the_six_quick_ones_have_an_outage_limit():
    assert len(SHORT) == 6
    assert all(FAULTS[name].bound is not None for name in SHORT)
    assert all(fault.hands == "" or fault.mend for fault in FAULTS.values())
    assert sum(fault.lasting for fault in FAULTS.values()) < 20 * 60


def test_random_order_of_failure_scenarios_is_reproducible_from_its_seed():
    assert plan_fault_order(list(FAULTS), 1, 30, 7) == plan_fault_order(list(FAULTS), 1, 30, 7)
    assert plan_fault_order(list(FAULTS), 1, 30, 7) != plan_fault_order(list(FAULTS), 1, 30, 8)
    assert plan_fault_order(["a", "b"], 2, 0, 0) == ["a", "a", "b", "b"]


def test_benchmark_summary_counts_a_run_that_never_started_but_leaves_it_out_of_the_outage_times():
    summary = summarize_runs([make_run("a", 1.0), make_run("a", 3.0), {"fault": "a", "outcome": "not begun: x"}])["a"]
    assert (summary["times"], summary["whole"], summary["gap_median_s"], summary["gap_worst_s"]) == (3, 2, 2.0, 3.0)
    assert summarize_runs([{"fault": "b", "outcome": "not begun: x"}])["b"]["gap_worst_s"] is None


def test_saving_a_benchmark_result_replaces_the_file_and_leaves_no_temporary_file(tmp_path):
    for count in (1, 2):
        save_result(tmp_path / "result.json", {"runs": list(range(count))})
    assert json.loads((tmp_path / "result.json").read_text()) == {"runs": [0, 1]}
    assert [path.name for path in tmp_path.iterdir()] == ["result.json"]


def test_failure_report_shows_results_for_real_drupal_in_a_table_before_those_for_the_dummy_site():
    real = {"failover": "fast", "site": "Drupal 10.1.6", "runs": [make_run("reboot-active")]}
    text = report.render_page([{"failover": "fast", "runs": [make_run("reboot-active")]}, real], "2 cores")
    assert text.index("## failover = fast, Drupal 10.1.6") < text.index("## failover = fast, the tests' stand-in")
    assert "(failures/reboot-active-Drupal-10.1.6.svg)" in text
    assert "(failures/reboot-active.svg)" in text


def test_failure_report_states_the_benchmarks_duration_only_if_all_scenarios_were_run():
    full_run = {"failover": "fast", "minutes": 48.3, "runs": [make_run(name) for name in FAULTS]}
    partial_run = {"failover": "fast", "minutes": 3.2, "runs": [make_run("reboot-active")] * 40}
    text = report.render_page([full_run, partial_run], "2 cores")
    assert f"{len(FAULTS)} consecutive runs took 48 minutes." in text
    assert "3 minutes" not in text


def test_error_percentage_counts_only_requests_sent_within_the_time_window():
    statuses = {1.0: 0, 10.0: 200, 11.0: 503, 12.0: 200, 13.0: 200, 30.0: 0}
    requests = [measure.Request("read", 0, begin, begin + 1, status, "") for begin, status in statuses.items()]
    assert measure.compute_error_percent(requests, 10, 20) == 25
    assert measure.compute_error_percent(requests, 40, 50) is None
