"""What the bench of messages takes for right."""

import pytest

from tests.faults.catalogue import FAULTS
from tests.faults.told import ALL_OFF, MISSED_LATER, NEEDS_NOBODY, told_rightly

QUIET = {"outcome": "whole", "messages": [], "signs_of_life": 2, "no_sign_of_life_s": 60}


def test_alert_benchmark_names_only_faults_from_the_fault_catalogue():
    assert {*ALL_OFF, *NEEDS_NOBODY, *MISSED_LATER} <= set(FAULTS)


@pytest.mark.parametrize(
    ("name", "kinds", "silence", "right"),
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
def test_alert_benchmark_expects_one_alert_and_one_recovery_message_if_an_admin_is_needed(name, kinds, silence, right):
    seen = QUIET | {"messages": [{"kind": one} for one in kinds], "no_sign_of_life_s": silence}
    assert told_rightly(name, seen) is right


@pytest.mark.parametrize("void", [{"signs_of_life": 0}, {"outcome": "not begun: nodoha does not answer"}])
def test_alert_benchmark_rejects_a_run_without_heartbeats_or_without_an_injected_fault(void):
    assert not told_rightly("reboot-active", QUIET | void)
