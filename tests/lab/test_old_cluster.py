"""A cluster that is left alone survives a slow node, expired certificates and full disks.

The trials in tests/years assert each step, and that no acknowledged write is lost.
"""

from collections.abc import Iterator

import pytest

from tests.faults.faulty import starve_node
from tests.faults.restore_points import TARGET
from tests.lab.nodes import on
from tests.years import expiry, full_disks, slow_nodes
from tests.years.cluster import Cluster, prepare_cluster

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long, pytest.mark.very_long]


@pytest.fixture(scope="module")
def cluster(machines) -> Iterator[Cluster]:
    # The repository on the volume must stay, because the trials run the status without backup_target.
    on("nodoha", f"rm -rf {TARGET}")
    with prepare_cluster() as prepared:
        yield prepared
    machines.spoil(failed=True)  # no other test should get the small disks


def test_starved_passive_node_is_evicted_automatically_and_returns_with_all_writes(cluster):
    assert slow_nodes.evict_slow_node(cluster, starve_node)["kept_writes"]


def test_one_rotation_repairs_a_cluster_that_lost_power_after_its_ca_expired(cluster):
    assert expiry.repair_after_expiry(cluster)["kept_writes"]


@pytest.mark.parametrize("fill", [full_disks.FILL_SPACE, full_disks.FILL_INODES], ids=["space", "inodes"])
def test_cluster_returns_by_itself_once_its_three_full_disks_are_freed(cluster, fill):
    assert full_disks.fill_and_free_disks(cluster, fill)["kept_writes"]
