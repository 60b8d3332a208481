"""Which alerts the alert benchmark expects."""

import pytest

from tests.faults.alerts import ALL_OFF, LONGER_ALERT_TIMEOUTS, NEEDS_NOBODY, has_expected_alerts
from tests.faults.catalogue import FAULTS

QUIET = {"outcome": "whole", "messages": [], "signs_of_life": 2, "no_sign_of_life_s": 60}


def test_alert_benchmark_refers_only_to_failure_scenarios_that_exist():
    assert {*ALL_OFF, *NEEDS_NOBODY, *LONGER_ALERT_TIMEOUTS} <= set(FAULTS)


@pytest.mark.parametrize(
    ("name", "kinds", "silence", "expected"),
    [
        ("power-cut-active", ["problem", "over"], 60, True),
        ("power-cut-active", [], 60, False),
        ("power-cut-active", ["problem", "problem"], 60, False),
        ("power-cut-active", ["problem", "problem", "over"], 60, False),
        ("reboot-active", [], 60, True),
        ("reboot-active", ["problem"], 60, False),
        ("power-cut-all", [], 190, True),
        ("power-cut-all", [], 60, False),
        ("vip-claimed-by-stranger", [], 60, False),
    ],
)
def test_alert_benchmark_expects_one_alert_and_one_recovery_message_for_a_failure_that_needs_an_admin(
    name, kinds, silence, expected
):
    result = QUIET | {"messages": [{"kind": kind} for kind in kinds], "no_sign_of_life_s": silence}
    assert has_expected_alerts(name, result) is expected


@pytest.mark.parametrize("overrides", [{"signs_of_life": 0}, {"outcome": "not begun: nodoha does not answer"}])
def test_alert_benchmark_fails_if_no_heartbeat_arrived_or_the_simulated_failure_never_started(overrides):
    assert not has_expected_alerts("reboot-active", QUIET | overrides)
