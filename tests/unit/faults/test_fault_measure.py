"""The figures that the fault benchmark derives from a client's requests."""

import pytest

from tests.faults.measure import (
    Request,
    compute_covered_time,
    compute_dual_serving_time,
    compute_longest_gap,
    compute_overlap,
    count_per_second,
    find_detection_time,
    subtract_spans,
    summarize_requests,
)


def make_request(begin, end=None, kind="read", status=200, number=0):
    return Request(kind, number, begin, begin + 0.01 if end is None else end, status, "nodoha")


STEADY = [make_request(second / 10) for second in range(100)]


def test_measured_downtime_is_just_the_request_interval_if_every_request_succeeds():
    assert compute_longest_gap(STEADY, 0, 10) == pytest.approx(0.1)


def test_outage_is_measured_between_successful_responses_only():
    failing = [make_request(second / 10, status=500 if 20 <= second < 50 else 200) for second in range(100)]
    assert compute_longest_gap(failing, 0, 10) == pytest.approx(3.1)


def test_outage_ends_when_a_slow_response_arrives_not_when_it_was_requested():
    assert compute_longest_gap([make_request(0), make_request(1, end=6)], 0, 6.5) == pytest.approx(5.99)


def test_outage_without_recovery_lasts_until_the_end_of_the_measurement():
    assert compute_longest_gap(STEADY[:20], 0, 60) == pytest.approx(60 - 1.91)


def test_responses_before_the_simulated_failure_do_not_shorten_the_measured_outage():
    assert compute_longest_gap(STEADY[:20], 5, 9) == 4


def test_traffic_summary_reports_read_and_write_outages_separately():
    writes = [make_request(read.begin, kind="write", status=0 if 3 < read.begin < 7 else 200) for read in STEADY]
    figures = summarize_requests([*STEADY, *writes], 0, 10)
    assert figures["gap_s"] == figures["read_gap_s"] == 0.1
    assert figures["write_gap_s"] == 4.0
    assert figures["errors"] == 39
    assert figures["requests"] == 200
    assert figures["acknowledged_writes"] == 61


def test_latency_percentile_is_none_without_a_successful_response():
    assert summarize_requests([make_request(1, status=0)], 0, 10)["p99_ms"] is None


def make_responses(*pairs):
    return [Request("read", 0, begin, begin + 0.01, 200, node) for begin, node in pairs]


def test_measured_time_with_several_vip_holders_is_not_counted_twice_if_three_nodes_overlap():
    assert compute_overlap({"a": [(0, 5)], "b": [(4, 9)], "c": [(8, 8.5)]}) == pytest.approx(1.5)
    assert compute_overlap({"a": [(0, 5)], "b": [(1, 2)], "c": [(1, 2)]}) == 1


def test_nodes_that_hold_the_vip_one_after_another_do_not_count_as_holding_it_at_once():
    assert compute_overlap({"a": [(0, 5), (6, 7)], "b": [(5, 6)]}) == 0
    assert compute_overlap({}) == 0


def test_paused_node_does_not_count_as_a_vip_owner_while_paused():
    assert subtract_spans([(0, 10)], [(2, 8)]) == [(0, 2), (8, 10)]
    assert subtract_spans([(0, 10)], []) == [(0, 10)]
    assert subtract_spans([(3, 4)], [(2, 8)]) == []
    assert compute_overlap({"old": subtract_spans([(0, 10)], [(2, 9)]), "new": [(4, 20)]}) == 1


def test_union_of_time_spans_counts_overlaps_once():
    assert compute_covered_time([(0, 2), (1, 3), (5, 6)]) == 4


def test_clean_failover_does_not_count_as_two_nodes_serving_at_once():
    assert compute_dual_serving_time(make_responses((0, "a"), (0.05, "a"), (3, "b"), (3.05, "b"))) == 0
    assert compute_dual_serving_time(make_responses((0, "a"), (3, "b"), (9, "a"))) == 0, "and back"


def test_alternating_responses_from_two_nodes_count_as_both_serving_at_once():
    alternating = make_responses(*((second / 10, "ab"[second % 2]) for second in range(100)))
    assert compute_dual_serving_time(alternating) == pytest.approx(9.9 - 0.11, abs=0.2)


def test_slow_response_from_the_old_node_does_not_count_as_two_nodes_serving_at_once():
    slow = [make_request(0), Request("read", 0, 0.1, 4, 200, "nodoha"), Request("read", 0, 1, 1.1, 200, "nodoha2")]
    assert compute_dual_serving_time(slow) == 0, "it was asked for before the other one answered"


def test_traffic_chart_plots_successes_when_answered_and_errors_when_the_request_was_sent():
    requests = [make_request(9.5), make_request(10.2, end=12.5), make_request(10.3, end=15.3, status=0)]
    assert count_per_second(requests, zero=10, start=9, stop=13) == {
        "from": -1,
        "good": [1, 0, 0, 1],
        "errors": [0, 1, 0, 0],
    }


def test_failure_detection_time_is_measured_up_to_corosyncs_first_log_entry_about_the_failure():
    notice = "nodoha corosync[812]:   [TOTEM ] A processor failed, forming new configuration: token timed out (1650ms)"
    journal = f"[   90.500000] {notice}\n[  101.700000] {notice}\n[  140.000000] {notice}\n"
    assert find_detection_time(journal, 100) == 1.7
    assert find_detection_time(journal, 150) is None
    assert find_detection_time("", 100) is None
