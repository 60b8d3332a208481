"""When a certificate is ordered, for which names, and when a delay becomes an alert."""

import json

import pytest

from webha_node.acme import report
from webha_node.acme.bundle import Bundle
from webha_node.acme.dehydrated import list_refused_names, summarize_failure
from webha_node.acme.schedule import OrderState, choose_names

DAY, CA = 86400, "https://ca.example.org/dir"


def build_bundle(*names, days=90):
    return Bundle("", CA, 0.0, frozenset(names), days * DAY, days * DAY)


@pytest.mark.parametrize(
    ("current", "reachable", "day", "expected"),
    [
        (None, [], 0, []),
        (None, ["a"], 0, ["a"]),
        (build_bundle("a"), ["a"], 1, []),
        (build_bundle("a"), ["a", "b"], 1, ["a", "b"]),
        (build_bundle("a", "b"), ["a", "b"], 59, []),
        (build_bundle("a", "b"), ["a", "b"], 60, ["a", "b"]),
        (build_bundle("a", "b", days=45), ["a", "b"], 30, ["a", "b"]),
        (build_bundle("a", "b"), ["a"], 74, []),
        (build_bundle("a", "b"), ["a"], 75, ["a"]),
    ],
)
def test_certificate_is_ordered_for_reachable_domains_when_missing_incomplete_or_due_for_renewal(
    current, reachable, day, expected
):
    assert choose_names(current, ["a", "b"], reachable, CA, day * DAY) == expected


@pytest.mark.parametrize(("usable", "expected"), [(["a", "c"], ["a", "c"]), (["b", "c"], [])], ids=["alias", "main"])
def test_certificate_order_for_a_new_domain_is_postponed_if_the_main_domain_fails_but_not_if_an_alias_does(
    usable, expected
):
    assert choose_names(build_bundle("a", "b"), ["a", "b", "c"], usable, CA, DAY) == expected


@pytest.mark.parametrize(("now", "force"), [(60, False), (10 * DAY, True)], ids=["new certificate", "forced"])
def test_recent_or_force_renewed_certificate_is_not_replaced_by_one_that_adds_a_domain_but_loses_an_alias(now, force):
    assert choose_names(build_bundle("a", "b"), ["a", "b", "c"], ["a", "c"], CA, now, force=force) == []


def test_failing_domain_alias_does_not_block_switching_to_another_ca():
    assert choose_names(build_bundle("a", "b"), ["a", "b"], ["a"], "https://other.example.org/dir", DAY) == ["a"]


def test_certificate_from_another_ca_is_replaced_immediately():
    assert choose_names(build_bundle("a"), ["a"], ["a"], "https://other.example.org/dir", DAY) == ["a"]


def test_failed_certificate_order_is_retried_fewer_than_five_times_per_hour():
    state, attempts = OrderState(), []
    for now in range(DAY, 3 * DAY, 10):
        if state.can_order("request", now):
            attempts.append(now)
            state = OrderState("request", now, state.failures + 1)
    assert max(sum(start <= other < start + 3600 for other in attempts) for start in attempts) == 4
    assert state.can_order("changed settings", attempts[-1] + 60)


@pytest.mark.parametrize(("days", "quiet_day", "alert_day"), [(90, 62, 64), (45, 31, 32)])
def test_overdue_renewal_is_reported_long_before_the_certificate_expires(days, quiet_day, alert_day):
    current, state = build_bundle("a", days=days), OrderState(waiting="the CA is not reachable")
    assert report.build_report(current, state, quiet_day * DAY).problem == ""
    assert "was not renewed: the CA is not reachable" in report.build_report(current, state, alert_day * DAY).problem


def test_acme_status_reports_repeated_failed_orders_as_a_problem_but_not_an_initial_wait_for_dns():
    assert report.build_report(None, OrderState(waiting="waiting for DNS"), DAY).problem == ""
    assert report.build_report(None, OrderState(failures=3, error="refused"), DAY).problem == "3 orders failed: refused"


@pytest.mark.parametrize("text", ["", "[]", "{}", json.dumps({"at": 0, "summary": "", "problem": "", "lifetime": 0})])
def test_missing_corrupt_or_stale_acme_status_file_is_reported_as_the_service_not_running(text):
    assert "webha-acme is not running" in report.parse_report(text, DAY).problem


def test_acme_failure_summary_prefers_the_error_detail_of_the_ca_to_that_of_the_client():
    assert summarize_failure('ERROR: Challenge is invalid!\n["error","detail"]\t"404 at a"\n') == "404 at a"
    assert summarize_failure('["error"]\t{"detail":"404 at a","status":403}\n') == "404 at a"
    assert summarize_failure("ERROR: Problem connecting to server\n") == "Problem connecting to server"


@pytest.mark.parametrize(
    ("detail", "refused"),
    [
        (r"Error finalizing order :: Rechecking CAA for \"www.example.org\" failed.", ["www.example.org"]),
        ("CAA record for example.org.", ["example.org"]),
        ("The service is down for maintenance. See https://status.example.org", []),
    ],
)
def test_domain_counts_as_refused_by_the_ca_only_if_the_cas_error_message_names_it(detail, refused):
    output = f'Processing example.org with alternative names: www.example.org\n  "detail": "{detail}",\n'
    assert list_refused_names(output, ["example.org", "www.example.org"]) == refused
