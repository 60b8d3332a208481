"""The faults that matter most, once each, with a client that reads and writes meanwhile (tests/faults has them all)."""

from collections.abc import Iterator
from typing import Any

import pytest

from lab import visitor
from lab.patience import get_timeout_factor, scale_timeout
from tests.faults.catalogue import FAULTS, SHORT
from tests.faults.site import Site
from tests.faults.trial import repair, run
from tests.lab.nodes import Run, converge, everywhere, unhealthy

# Three nodes, the client and the tests share two busy cores: what is aimed at is for machines of one's own, and a test
# that fails once in twenty runs for want of processor time is worth nothing. docs/failures.md has the measured numbers.
BUSY = 4.0
SAME_TIME = 0.5
RATE = 5.0  # requests a second, on the usual machine
POWER_CUT = "power-cut-active"

pytestmark = pytest.mark.needs("deployed")


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """The page that the client asks for."""
    visitor.connect_guest()
    page = Site(
        max(1.0, RATE / get_timeout_factor() ** 2)
    )  # on a slow machine the idle cluster takes most of what there is
    page.prepare()
    yield page
    page.clear()
    visitor.remove_guest()


def struck(name: str, site: Site, failover: str) -> dict[str, Any]:
    """Put the cluster through the fault; it becomes whole by itself, and no acknowledged write is lost."""
    seen = run(FAULTS[name], site, failover)
    if seen["outcome"] != "whole":
        repair(failover)
    assert seen["outcome"] == "whole"
    assert {key: count for key, count in seen["missing"].items() if count} == {}
    assert seen["audit"] == []
    return seen


@pytest.mark.core
@pytest.mark.any_release
def test_site_is_served_again_before_the_powered_off_active_node_returns(site: Site) -> None:
    seen = struck(POWER_CUT, site, "document")
    assert seen["gap_s"] < seen["mended_after_s"]


@pytest.fixture(scope="module")
def fast() -> Run:
    """The run that gives the cluster the faster timers."""
    return converge("deploy.py", "--data", "failover=fast")


@pytest.mark.spoils
@pytest.mark.any_release
def test_switching_to_the_fast_failover_profile_changes_only_the_cluster_timers(fast: Run) -> None:
    assert "Gluster: replicated volume" in fast.changed
    assert not any(name.startswith(("Hosts", "Apache", "Drupal")) for name in fast.changed), fast.changed
    assert set(everywhere("corosync-cmapctl -g runtime.config.totem.consensus").values()) == {
        "runtime.config.totem.consensus (u32) = 1200"
    }
    assert unhealthy() == ""
    again = converge("deploy.py", "--data", "failover=fast")
    assert again.converged, again.changed


@pytest.mark.spoils
@pytest.mark.long
@pytest.mark.usefixtures("fast")
@pytest.mark.parametrize("name", SHORT)
def test_outage_after_a_fault_stays_within_the_documented_limit_and_loses_no_write(name: str, site: Site) -> None:
    bound = FAULTS[name].bound
    assert bound is not None
    seen = struck(name, site, "fast")
    assert seen["gap_s"] <= scale_timeout(bound + BUSY)
    assert seen["two_owners_s"] <= scale_timeout(SAME_TIME)
