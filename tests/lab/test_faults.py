"""The most important faults, once each, while a client reads and writes. tests/faults has the full set."""

from collections.abc import Iterator
from typing import Any

import pytest

from lab import visitor
from lab.patience import get_timeout_factor, scale_timeout
from tests.faults.catalogue import FAULTS, SHORT
from tests.faults.fault_run import repair, run_fault
from tests.faults.site import Site
from tests.lab.nodes import Run, converge, everywhere, find_health_problem
from webha.settings.schema import Settings

# Three nodes, the client and the tests share two busy cores, but the targets are for dedicated machines. These margins
# keep the tests from failing for lack of CPU time. docs/tested-failures.md has the measured numbers.
LOAD_MARGIN_SECONDS = 4.0
MAX_VIP_OVERLAP_SECONDS = 0.5
RATE = 5.0  # requests per second on the reference machine
POWER_CUT = "power-cut-active"

pytestmark = pytest.mark.needs("deployed")


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """The page that the client requests."""
    visitor.connect_guest()
    page = Site(
        max(1.0, RATE / get_timeout_factor() ** 2)
    )  # on a slow machine, the idle cluster already uses most of the CPU time
    page.prepare()
    yield page
    page.clear()
    visitor.remove_guest()


def assert_survives_fault(name: str, site: Site, failover: str) -> dict[str, Any]:
    """Inject the fault, and assert that the cluster recovers by itself and loses no acknowledged write."""
    result = run_fault(FAULTS[name], site, failover)
    if result["outcome"] != "whole":
        repair(failover)
    assert result["outcome"] == "whole"
    assert {key: count for key, count in result["missing"].items() if count} == {}
    assert result["audit"] == []
    return result


@pytest.mark.core
@pytest.mark.any_release
def test_site_is_served_again_before_the_powered_off_active_node_returns(site: Site) -> None:
    result = assert_survives_fault(POWER_CUT, site, Settings.failover)
    assert result["gap_s"] < result["mended_after_s"]


@pytest.fixture(scope="module")
def fast_failover_deploy() -> Run:
    """The deploy that switches the cluster to the fast failover profile."""
    return converge("deploy.py", "--data", "failover=fast")


@pytest.mark.spoils
@pytest.mark.any_release
def test_fast_failover_setting_shortens_cluster_timeouts_and_leaves_apache_and_drupal_unchanged(
    fast_failover_deploy: Run,
) -> None:
    assert "Gluster: replicated volume" in fast_failover_deploy.changed
    assert not any(name.startswith(("Hosts", "Apache", "Drupal")) for name in fast_failover_deploy.changed), (
        fast_failover_deploy.changed
    )
    assert set(everywhere("corosync-cmapctl -g runtime.config.totem.consensus").values()) == {
        "runtime.config.totem.consensus (u32) = 1200"
    }
    assert find_health_problem() == ""
    rerun = converge("deploy.py", "--data", "failover=fast")
    assert rerun.converged, rerun.changed


@pytest.mark.spoils
@pytest.mark.long
@pytest.mark.usefixtures("fast_failover_deploy")
@pytest.mark.parametrize("name", SHORT)
def test_site_outage_after_a_simulated_failure_stays_within_the_documented_limit_and_loses_no_write(
    name: str, site: Site
) -> None:
    bound = FAULTS[name].bound
    assert bound is not None
    result = assert_survives_fault(name, site, "fast")
    assert result["gap_s"] <= scale_timeout(bound + LOAD_MARGIN_SECONDS)
    assert result["two_owners_s"] <= scale_timeout(MAX_VIP_OVERLAP_SECONDS)
