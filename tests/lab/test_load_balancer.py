"""No virtual IP: Debian's HAProxy in front of nodes with /32 addresses on a routed network."""

from collections.abc import Iterator

import pytest

from lab import topology, visitor
from lab.layout import VIP, run_command
from tests.lab import nodes
from tests.lab.client import Client
from tests.lab.states import Machines
from tests.lab.topologies import deploy_in_topology

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]


@pytest.fixture(scope="module", autouse=True)
def routed_network(machines: Machines) -> Iterator[None]:
    with deploy_in_topology(topology.ROUTED, machines):
        yield


def read_health_urls(namespace: str = "webha-lab") -> dict[str, str]:
    request = "curl -s -o /dev/null -m 3 -w '%{http_code}' http://$0:8082/ || :"
    return {
        name: run_command("ip", "netns", "exec", namespace, "sh", "-c", request, address)
        for name, address in nodes.ADDRESSES.items()
    }


def test_second_deploy_behind_a_load_balancer_changes_nothing_and_status_is_healthy() -> None:
    assert "Received 0 response" in nodes.on("nodoha", "arping -c 1 -w 1 -I eth0 10.0.0.134 || :")
    run = nodes.converge("deploy.py")
    assert run.converged
    assert f"active node {nodes.find_active_node()}" in run.text
    assert nodes.pyinfra("tasks/status.py").code == 0


def test_health_url_returns_200_only_on_the_active_node_and_only_to_the_load_balancer() -> None:
    active = nodes.find_active_node()
    expected = {name: "200" if name == active else "503" for name in nodes.ADDRESSES}
    nodes.wait_until(lambda: read_health_urls() == expected, 30, "the end of any handover")
    visitor.connect_guest(visitor.STRANGER)
    try:
        assert set(read_health_urls(visitor.STRANGER.namespace).values()) == {"000"}
    finally:
        visitor.remove_guest(visitor.STRANGER)


def test_cron_runs_only_on_the_active_node_behind_a_load_balancer() -> None:
    condition = "systemctl cat webha-cron.service | sed -n 's/^ExecCondition=//p' | sh -e && echo runs || :"
    assert [name for name, answer in nodes.everywhere(condition).items() if answer] == [nodes.find_active_node()]


def test_virtual_ip_on_a_routed_network_is_refused_with_advice_to_use_a_load_balancer() -> None:
    message = nodes.expect_refusal("tasks/guards.py", "--data", "vip=10.0.0.240")
    assert "so ARP cannot move 10.0.0.240: set vip = None and use a load balancer" in message


def test_maintenance_of_the_active_node_behind_a_load_balancer_fails_no_request() -> None:
    active = nodes.find_active_node()
    with Client() as client:
        nodes.converge("tasks/maintenance.py", "--data", f"node={active}")
        assert nodes.find_active_node() != active
        nodes.converge("tasks/back.py", "--data", f"node={active}")
    assert client.failed == 0


def test_apache_behind_a_load_balancer_logs_the_client_ip_and_still_answers_nodes_directly() -> None:
    active = nodes.find_active_node()
    nodes.lab("run", "curl", "-s", "-o", "/dev/null", "--interface", VIP, f"http://{VIP}/?visitor")
    assert nodes.on(active, "grep -F '?visitor' /var/log/apache2/access.log").split()[0] == VIP
    request = f"curl -s -o /dev/null -w '%{{http_code}}' -H 'Host: {VIP}' http://{nodes.ADDRESSES[active]}/"
    assert set(nodes.everywhere(request).values()) == {"200"}


def test_rebooting_the_active_node_waits_for_the_load_balancer_to_drain_it() -> None:
    nodes.converge("tasks/vip.py", "--data", "balancer_grace_seconds=25")
    active = nodes.find_active_node()
    with Client() as client:
        nodes.on(active, "systemd-run -q --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot")
        nodes.wait_until(lambda: read_health_urls()[active] == "404", 30, "the handover", 0.2)
        grace = nodes.wait_until(lambda: read_health_urls()[active] != "404", 90, "the end of the grace time", 0.2)
    assert (grace > 15, client.failed) == (True, 0)
    nodes.wait_for_healthy_cluster()
