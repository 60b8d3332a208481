"""Planned work while a client reads and writes up to twenty times a second: no write is lost and no request fails."""

import itertools
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

import pytest

from lab import visitor
from lab.patience import get_timeout_factor, scale_timeout
from tests.faults import measure
from tests.faults.audit import audit
from tests.faults.site import RATE, Site
from tests.lab import newer
from tests.lab.nodes import (
    ADDRESSES,
    VIP,
    Run,
    converge,
    everywhere,
    expect_refusal,
    find_active_node,
    lab,
    on,
    pyinfra,
    start,
    wait_for_healthy_cluster,
    wait_until,
)
from webha.cluster.state import parse_cib_summary

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release, pytest.mark.long, pytest.mark.very_long]

READ_STANDBY = "crm_attribute --node {} --name standby --lifetime forever --query --quiet 2>/dev/null || :"
MAX_GAP_SECONDS = 3.0  # seconds: a lost connection attempt costs one, or two on a busy machine
READ_UPKEEP_STATE = "systemctl is-active webha-upkeep || :"
LIST_APACHE_PIDS = "pgrep -x apache2 || :"


@contextmanager
def under_client_load(failed: float = 0, gap: float = MAX_GAP_SECONDS) -> Iterator[None]:
    """Send requests to the site during the block, then print and check the results.

    ``failed`` is the fraction of requests that may fail.
    """
    site = Site(RATE / get_timeout_factor())  # a slow machine cannot carry three nodes at the full rate
    visitor.connect_guest()
    try:
        site.prepare()
        with site.client() as requests:
            yield
        summary = measure.summarize_requests(requests, requests[0].begin, requests[-1].begin)
        audit_result = audit(site.acknowledged)
        print(f"the visitor: {summary}, lost: {audit_result.missing}")
        assert sum(audit_result.missing.values()) == 0
        assert summary["acknowledged_writes"] > 0
        assert summary["errors"] <= failed * summary["requests"], [request for request in requests if not request.good]
        assert summary["gap_s"] < gap
    finally:
        site.clear()
        visitor.remove_guest()


def list_restart_order(run: Run) -> list[str]:
    """Return the nodes in the order in which a rolling change took them out of service."""
    lines = [
        line.split(":")[0].strip() for line in run.text.splitlines() if "waiting: " in line or "restarting " in line
    ]
    return list(dict.fromkeys(name for name in lines if name in ADDRESSES))


def test_active_node_enters_and_leaves_maintenance_without_a_failed_request() -> None:
    wait_for_healthy_cluster()
    node = find_active_node()
    other = next(name for name in ADDRESSES if name != node)
    with under_client_load():
        run = converge("tasks/maintenance.py", "--data", f"node={node}", "--data", "reason=a new disk")
        assert run.changed[f"Maintenance: take {node} out of service"]
        assert find_active_node() != node
        assert on(node, "pgrep -x apache2 || :") == ""
        assert pyinfra("tasks/maintenance.py", "-y", "--data", f"node={node}").converged
        report = pyinfra("tasks/status.py").text
        assert f"{node} is out of service for planned work since " in report
        assert " (a new disk)" in report
        assert f"{node} is out of service: bring it back first" in expect_refusal(
            "tasks/maintenance.py", "--data", f"node={other}"
        )
        on(node, "systemctl stop mariadb")
        converge("tasks/back.py", "--data", f"node={node}")
        assert on(node, READ_STANDBY.format(node)) == ""
        wait_for_healthy_cluster(30)
    assert pyinfra("tasks/back.py", "-y", "--data", f"node={node}").converged
    assert VIP in on(find_active_node(), "ip -4 -o address show")


READ_START_TIMES = "systemctl show -p ActiveEnterTimestampMonotonic --value mariadb corosync pacemaker glusterd | xargs"


def test_rolling_restart_restarts_all_services_node_by_node_with_the_active_node_last() -> None:
    wait_for_healthy_cluster()
    before, last = everywhere(READ_START_TIMES), find_active_node()
    with under_client_load():
        run = converge("tasks/restart.py")
        wait_for_healthy_cluster(30)
    assert list_restart_order(run)[-1] == last, run.text
    assert len(list_restart_order(run)) == len(ADDRESSES)
    for name, after in everywhere(READ_START_TIMES).items():
        pairs = zip(before[name].split(), after.split(), strict=True)
        assert all(int(old_time) < int(new_time) for old_time, new_time in pairs), name


def list_out_of_service() -> set[str]:
    """Return the nodes that are marked as out of service for planned work."""
    outputs = (on(name, "timeout 10 cibadmin --query 2> /dev/null || :") for name in ADDRESSES)
    return {*parse_cib_summary(next(filter(None, outputs), "")).notes}  # Pacemaker may be restarting on one


def wait_for_turn(number: int) -> str:
    """Wait until ``number`` nodes have been taken out of service, and return the last one."""
    seen: list[str] = []

    def has_reached_turn() -> bool:
        seen.extend(list_out_of_service() - {*seen})
        return len(seen) >= number

    wait_until(has_reached_turn, 900, f"node {number} is out of service", 0.3)
    return seen[-1]


def start_and_kill(*task: str, when: Callable[[], object]) -> None:
    """Start a run, and kill it as soon as ``when`` returns."""
    run = start(*task, "-y", "--data", "takeover=True")
    when()
    os.killpg(run.pid, signal.SIGKILL)
    run.communicate()


@pytest.mark.parametrize(("verb", "turns"), [("restart", (1, 2, 3)), ("upgrade", (1, 1, 1))])
def test_rolling_restart_or_upgrade_killed_at_any_node_is_finished_by_the_next_run(
    verb: str, turns: tuple[int, ...]
) -> None:
    """An upgrade skips the nodes that are already upgraded."""
    wait_for_healthy_cluster()
    suffix = newer.offer_packages() if verb == "upgrade" else None
    with under_client_load():
        for number in turns:
            start_and_kill(f"tasks/{verb}.py", when=partial(wait_for_turn, number))
            assert "holds the cluster's lock since" in expect_refusal(f"tasks/{verb}.py")
        converge(f"tasks/{verb}.py", "--data", "takeover=True")
        wait_for_healthy_cluster(30)
    assert list_out_of_service() == set()
    if suffix:
        assert newer.list_upgraded_nodes(suffix) == [*ADDRESSES]


def test_killed_run_to_enter_or_leave_maintenance_is_finished_by_the_next_run() -> None:
    wait_for_healthy_cluster()
    node = find_active_node()
    node_option = ("--data", f"node={node}")

    def make_waiter(command: str, *expected: str) -> Callable[[], None]:
        return lambda: wait_until(
            lambda: on(node, command).split()[:1] == [*expected], 120, f"{command}: {expected}", 0.2
        )

    leave_stages = (
        make_waiter(READ_UPKEEP_STATE, "active"),
        make_waiter(READ_STANDBY.format(node), "on"),
        make_waiter(LIST_APACHE_PIDS),
    )
    return_stages = (
        make_waiter(READ_UPKEEP_STATE, "active"),
        make_waiter(READ_STANDBY.format(node)),
        lambda: wait_until(lambda: on(node, LIST_APACHE_PIDS), 120, "Apache"),
    )
    with under_client_load():
        for leave, back in zip(leave_stages, return_stages, strict=True):
            start_and_kill("tasks/maintenance.py", *node_option, when=leave)
            converge("tasks/maintenance.py", *node_option, "--data", "takeover=True")
            assert (list_out_of_service(), on(node, LIST_APACHE_PIDS)) == ({node}, "")
            start_and_kill("tasks/back.py", *node_option, when=back)
            converge("tasks/back.py", *node_option, "--data", "takeover=True")
            assert list_out_of_service() == set()
            wait_for_healthy_cluster(30)


def test_ending_a_nodes_maintenance_is_refused_while_the_site_returns_500_only_on_that_node() -> None:
    """This can happen after an upgrade to a PHP version that cannot run the site's code."""
    wait_for_healthy_cluster()
    node = next(name for name in ADDRESSES if name != find_active_node())
    node_option = ("--data", f"node={node}")
    index_file = on(node, "readlink -f /var/lib/webha/site/*/index.php | head -n 1")
    with under_client_load():
        converge("tasks/maintenance.py", *node_option)
        on(node, f"cp -a {index_file} /var/tmp/index.php; echo '<?php http_response_code(500); exit;' > {index_file}")
        output = expect_refusal("tasks/back.py", *node_option)
        assert f"the site's page answers 500 on {node}, and 200 elsewhere" in output
        assert list_out_of_service() == {node}
        on(node, f"cat /var/tmp/index.php > {index_file}; rm /var/tmp/index.php")
        converge("tasks/back.py", *node_option)
        wait_for_healthy_cluster(30)


def test_rolling_restart_stops_if_another_node_fails_and_the_next_run_finishes_it() -> None:
    """With one node out of service and one lost, the third has no quorum until the first is back."""
    wait_for_healthy_cluster()
    with under_client_load(failed=1, gap=600):
        run = start("tasks/restart.py", "-y")
        first = wait_for_turn(1)
        lost = next(name for name in ADDRESSES if name not in (first, find_active_node()))
        lab("cut", lost)
        output = "".join(run.communicate(timeout=scale_timeout(1200)))
        assert run.returncode != 0, output
        assert lost in output
        assert "Traceback" not in output
        lab("boot", lost)
        wait_for_healthy_cluster(300)
        converge("tasks/restart.py")
        wait_for_healthy_cluster(30)
    assert list_out_of_service() == set()


@pytest.mark.spoils
def test_rolling_package_upgrade_updates_every_node_and_a_second_run_changes_nothing() -> None:
    wait_for_healthy_cluster()
    suffix = newer.offer_packages()
    report = pyinfra("tasks/upgrade.py", "--dry").text
    assert report.count("newer packages (") == len(ADDRESSES), report
    assert newer.list_upgraded_nodes(suffix) == []
    with under_client_load():
        converge("tasks/upgrade.py")
        wait_for_healthy_cluster(30)
    assert newer.list_upgraded_nodes(suffix) == [*ADDRESSES]
    assert set(
        everywhere(
            "[ ! -e /usr/sbin/policy-rc.d ] && grep -c 'r-xp.*deleted' /proc/$(pidof mariadbd)/maps || :"
        ).values()
    ) == {"0"}
    assert pyinfra("tasks/upgrade.py", "-y").converged


ACCEPT_LAB_PACKAGES = """
echo 'Unattended-Upgrade::Origins-Pattern { "origin=*"; };' > /etc/apt/apt.conf.d/99test
rm -f /var/lib/apt/periodic/upgrade-stamp
"""
# The Unix timestamps of dpkg's first and last log entries for the newer packages.
READ_UPGRADE_SPAN = (
    "grep -F {} /var/log/dpkg.log | sed -n '1p;$p' | cut -d' ' -f1,2 | xargs -d '\\n' -I @ date -d @ +%s"
)


@pytest.mark.spoils
def test_unattended_upgrades_started_on_all_nodes_at_once_run_one_node_at_a_time() -> None:
    wait_for_healthy_cluster()
    suffix = newer.offer_packages()
    everywhere(ACCEPT_LAB_PACKAGES)
    everywhere("systemctl start --no-block apt-daily-upgrade.service")
    wait_until(lambda: newer.list_upgraded_nodes(suffix) == [*ADDRESSES], 600, "every node is upgraded", 2)
    spans = sorted(
        [int(timestamp) for timestamp in output.split()]
        for output in everywhere(READ_UPGRADE_SPAN.format(suffix)).values()
    )
    assert all(before[1] < after[0] for before, after in itertools.pairwise(spans)), spans
    wait_until(
        lambda: set(everywhere("systemctl is-active apt-daily-upgrade || :").values()) == {"inactive"},
        120,
        "all are done",
    )
    wait_for_healthy_cluster()
