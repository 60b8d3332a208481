"""What a repair does with nodes that went back in time."""

from dataclasses import replace

import pytest

from webha.gluster.facts import Gluster
from webha.gluster.repair_plan import RepairPlan, plan_repair
from webha.settings.schema import Settings

from ..refusals.nodes import CONVERGED, answer
from ..stubs import NAMES

GOOD = Gluster().process(answer("gluster", CONVERGED).splitlines())
OUTDATED, RELEASED = replace(GOOD, outdated=True, mounted=None), replace(GOOD, released=True)
FIRST, SECOND, THIRD = NAMES


def plan(*states, **options):
    return plan_repair(dict(zip(NAMES, states, strict=False)), NAMES, Settings(options))


def test_single_outdated_brick_is_refilled_from_every_point_of_interruption():
    emptied, filling = replace(GOOD, refilling=True, replacing=True), replace(GOOD, refilling=True)
    assert plan(OUTDATED, GOOD, GOOD) == plan(emptied, GOOD, GOOD) == RepairPlan(SECOND, refilled=FIRST)
    assert plan(filling, GOOD, GOOD).is_filling
    dry_plan = plan(OUTDATED, GOOD, GOOD, dry=True)
    assert dry_plan == RepairPlan(SECOND, note=dry_plan.note)
    assert "A repair fills it again, and keeps the old files that differ" in dry_plan.note


@pytest.mark.parametrize("first", [OUTDATED, RELEASED])
def test_two_outdated_bricks_are_not_reset_and_need_the_owners_choice(first):
    with pytest.raises(ValueError, match=f"no two good bricks.*prefer={THIRD}"):
        plan(first, OUTDATED, GOOD)
    assert plan(first, OUTDATED, GOOD, prefer=THIRD) == RepairPlan(THIRD, released=(FIRST, SECOND))


@pytest.mark.parametrize(
    ("states", "options", "reason"),
    [
        ((OUTDATED, GOOD), {}, f"while {THIRD} is missing"),
        ((OUTDATED, GOOD, GOOD), {"prefer": FIRST}, "first refill it"),
        ((GOOD, GOOD, GOOD), {"prefer": "web9"}, "must be one of"),
        ((GOOD, None, GOOD), {}, "cannot read"),
    ],
)
def test_repair_is_refused_with_its_reason(states, options, reason):
    with pytest.raises(ValueError, match=reason):
        plan(*states, **options)
