"""With default settings, a node that hangs or crawls leaves and returns by itself, and a shared stall evicts nobody.

``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py.
"""

import time
from collections.abc import Iterator
from typing import Any

import pytest

from lab import limits
from lab.layout import NODES
from lab.patience import get_timeout_factor
from tests.faults import faulty
from tests.faults.audit import FOLDER as FAULTS_FOLDER
from tests.faults.failover import find_nodes
from tests.faults.ledger import BRICK
from tests.faults.node_commands import query_node, status
from tests.faults.site import Site
from tests.lab import nodes
from tests.lab.test_eviction_commands import run_webha
from tests.lab.test_power_cuts import FOLDER
from webha_node.failover.eviction import READ_MARKER_COMMAND
from webha_node.system.disk_space import DATABASE_FREE_MB

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed")]
needs_throttle = pytest.mark.skipif(not limits.can_throttle_disk(NODES[0]), reason="needs blkio in cgroup v1")
FAULT_SECONDS = 30


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with faulty.prepare_site(max(1.0, 4 / get_timeout_factor() ** 2)) as page:
        yield page


def assert_no_loss(result: dict[str, Any]) -> None:
    assert result["acknowledged_writes"]
    assert (result["missing"], result["audit"]) == ({}, []), result


def assert_evicted_and_back(site: Site, kind: str, role: str, fault: str) -> None:
    result = faulty.run_fault(site, kind, role, FAULT_SECONDS)
    assert_no_loss(result)
    assert f"{result['node']} is evicted, because {fault}" in result["evictions"][0], result
    assert f"because {fault}" in result["status"][0], result
    assert result["writes_during_fault"], result


@pytest.mark.core
@pytest.mark.any_release
def test_active_node_with_a_frozen_disk_is_evicted_and_returns_without_losing_a_write(site: Site) -> None:
    assert_evicted_and_back(site, "disk-frozen", "active", "its disk hangs")


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "role", "fault"),
    [
        pytest.param("disk-throttled", "passive", "its disk hangs", marks=needs_throttle),
        pytest.param("disk-2-iops", "active", "its disk", marks=needs_throttle),
        ("cpu-3-percent", "passive", "it gets almost no CPU time"),
    ],
)
def test_faulty_node_is_evicted_and_returns_without_losing_a_write(
    site: Site, kind: str, role: str, fault: str
) -> None:
    assert_evicted_and_back(site, kind, role, fault)


@needs_throttle
@pytest.mark.long
@pytest.mark.parametrize("kind", ["brief-stalls", "shared-stall", "stall-without-spare"])
def test_stall_that_an_eviction_would_not_cure_evicts_nobody_and_loses_no_write(site: Site, kind: str) -> None:
    result = faulty.run_fault(site, kind, "passive", 60)
    assert_no_loss(result)
    assert result["evictions"] == []


def test_node_whose_database_stops_applying_writes_is_evicted(site: Site) -> None:
    active, passive = find_nodes()
    faulty.forget_evictions()
    lock = f"SET wsrep_on = 0; LOCK TABLE webha_faults.{site.table} READ; DO SLEEP(600)"
    with site.client():
        nodes.on(passive, f"systemd-run -q --collect -u webha-test-lock mariadb -e '{lock}'")
        try:
            nodes.wait_until(lambda: "its database" in query_node(active, READ_MARKER_COMMAND), 120, "the eviction")
        finally:
            nodes.on(passive, "systemctl stop webha-test-lock")
    nodes.wait_for_healthy_cluster(300)


def test_address_leaves_a_node_whose_readiness_service_hangs() -> None:
    active = find_nodes()[0]
    nodes.on(active, "systemctl kill -s STOP webha-ready")
    try:
        has_address = f"ip -o address show to {nodes.VIP}"
        nodes.wait_until(lambda: not nodes.on(active, has_address), 90, "the address moves")
    finally:
        nodes.on(active, "systemctl kill -s CONT webha-ready")
    nodes.wait_for_healthy_cluster()


@pytest.mark.long
@pytest.mark.usefixtures("site")
def test_healing_pauses_before_it_fills_a_database_disk_and_goes_on_when_there_is_space() -> None:
    active, passive = find_nodes()
    folder, filler = f"{FAULTS_FOLDER}/large", "/var/tmp/filler"  # noqa: S108 (on a node)
    read_free_mb = "df -BMB --output=avail /var/lib/mysql | tr -dc 0-9"
    nodes.on(passive, f"fallocate -l $(( $({read_free_mb}) - 700 ))MB {filler}; sleep 6")
    try:
        nodes.on(active, f"mkdir {folder}; for i in $(seq 70); do yes | head -c 10MB > {folder}/$i; done")
        nodes.wait_until(lambda: f"{passive} gets no new files" in " ".join(status()[1].split()), 180, "the pause", 5)
        time.sleep(35)  # longer than the time between two attempts to heal
        assert int(nodes.on(passive, read_free_mb)) > DATABASE_FREE_MB
        assert not nodes.find_health_problem()
        run_webha("maintenance", passive)  # as before enlarging the disk
    finally:
        nodes.on(passive, f"rm {filler}")
    run_webha("back", passive)
    nodes.wait_for_healthy_cluster(300)
    copy = folder.replace(nodes.DOCROOT, BRICK)
    assert set(nodes.everywhere(f"cat {copy}/* | wc -c").values()) == {"700000000"}
    nodes.on(active, f"rm -r {folder}")


def test_uploads_answer_503_while_the_volume_has_no_majority() -> None:
    active = find_nodes()[0]
    url = f"http://{nodes.VIP}/sites/default/files/missing.png"
    others = sorted(set(nodes.ADDRESSES) - {active})
    try:
        for name in others:
            nodes.on(name, "systemctl stop webha-docroot.timer webha-docroot.service; pkill -x glusterfsd")
        request = f"curl -s -m 20 -o /dev/null -w '%{{http_code}}' {url}"
        nodes.wait_until(lambda: nodes.on(active, request, check=False) == "503", 30, "the answer is 503")
    finally:
        for name in others:
            nodes.on(name, "gluster volume start fs_ha force; systemctl start webha-docroot.timer")
    nodes.wait_for_healthy_cluster(300)
