"""Detaching Pacemaker: in maintenance mode its daemons stop while the services keep running. A crash is no detach."""

import time

import pytest

from tests.lab.nodes import (
    ADDRESSES,
    VIP,
    everywhere,
    find_active_node,
    find_health_problem,
    lab,
    on,
    wait_for_healthy_cluster,
    wait_until,
)
from tests.lab.test_protection import Client

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]

COUNT_VIP = f"ip -4 -o address show | grep -cF ' {VIP}/' || :"


def set_maintenance_mode(node: str, value: str) -> None:
    on(node, f"crm_attribute -q -n maintenance-mode -v {value}")
    wait_until(
        lambda: set(everywhere(
f"grep -c 'maintenance-mode. value=.{value}' /var/lib/pacemaker/cib/cib.xml || :"
).values()) == {"1"},
        20, f"maintenance-mode={value} on every disk",
    )  # fmt: skip


@pytest.fixture(autouse=True)
def healthy_cluster_afterwards() -> None:
    yield
    everywhere("systemctl start corosync pacemaker")
    wait_until(
        lambda: on("nodoha", "crm_attribute -q -n maintenance-mode -v false && echo yes", check=False) == "yes",
        60,
        "maintenance over",
    )
    wait_for_healthy_cluster(180)


def test_site_stays_up_while_pacemaker_and_corosync_restart_everywhere_in_maintenance_mode() -> None:
    start_time = on("nodoha", "date +%s")
    node = find_active_node()
    set_maintenance_mode(node, "true")
    with Client() as client:
        for name in ADDRESSES:
            on(name, "systemctl stop pacemaker corosync")
        time.sleep(10)
        assert on(node, COUNT_VIP) == "1"
        for name in ADDRESSES:
            on(name, "systemctl start corosync pacemaker")
        wait_until(lambda: find_health_problem() == "", 120, "all online again")
        set_maintenance_mode(node, "false")
        time.sleep(5)
    assert client.sent > 100
    assert client.failed == 0
    assert find_active_node() == node
    journals = everywhere(f"journalctl -u webha-guard --since @{start_time} -o cat --no-pager")
    assert "connections to it destroyed" not in "".join(journals.values()), journals


def test_node_releases_the_virtual_ip_if_corosync_is_killed_in_maintenance_mode() -> None:
    node = find_active_node()
    set_maintenance_mode(node, "true")
    on(node, "systemctl mask -q --runtime corosync; systemctl kill -s KILL pacemaker; pkill -9 -x corosync")
    try:
        assert wait_until(lambda: on(node, COUNT_VIP) == "0", 15, "the address is let go of") < 12
    finally:
        on(node, "systemctl unmask -q --runtime corosync; systemctl stop pacemaker; systemctl start corosync pacemaker")


def test_node_with_pacemaker_stopped_releases_the_virtual_ip_when_another_node_takes_it() -> None:
    active = find_active_node()
    other = next(name for name in ADDRESSES if name != active)
    set_maintenance_mode(other, "true")
    on(active, "systemctl stop pacemaker corosync")
    time.sleep(9)
    assert on(active, COUNT_VIP) == "1"
    on(other, "crm_attribute -q -n maintenance-mode -v false")
    # A detached node releases the address only after the new active node answers for it, so both have it briefly.
    wait_until(lambda: on(active, COUNT_VIP) == "0", 30, "the detached node releases the address")
    assert find_active_node() != active
    assert lab("run", "curl", "-s", "-m", "20", "-o", "/dev/null", "-w", "%{http_code}", f"http://{VIP}/") == "200"
