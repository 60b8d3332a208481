"""Planned work while a client reads and writes twenty times a second: nothing acknowledged is lost, and nobody sees
an error.
"""

import itertools
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial

import pytest

from lab import visitor
from lab.patience import scale_timeout
from tests.faults import measure
from tests.faults.audit import audit
from tests.faults.site import Site
from tests.lab import newer
from tests.lab.nodes import (
    ADDRESSES,
    VIP,
    Run,
    converge,
    eventually,
    everywhere,
    holder,
    lab,
    on,
    pyinfra,
    refused,
    start,
    whole,
)
from webha.cluster.state import parse_cib_summary

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release, pytest.mark.long]

STANDBY = "crm_attribute --node {} --name standby --lifetime forever --query --quiet 2>/dev/null || :"
GAP = 3.0  # seconds: one lost attempt to connect costs one, on a busy machine two
WORKS = "systemctl is-active webha-upkeep || :"
SERVES = "pgrep -x apache2 || :"


@contextmanager
def visited(failed: float = 0, gap: float = GAP) -> Iterator[None]:
    """Have the site visited meanwhile; say what the visitor saw.

    ``failed``: the share of requests that may get no answer.
    """
    site = Site()
    visitor.connect_guest()
    try:
        site.prepare()
        with site.client() as requests:
            yield
        seen = measure.summary(requests, requests[0].begin, requests[-1].begin)
        found = audit(site.acknowledged)
        print(f"the visitor: {seen}, lost: {found.missing}")
        assert sum(found.missing.values()) == 0
        assert seen["acknowledged_writes"] > 0
        assert seen["errors"] <= failed * seen["requests"], [one for one in requests if not one.good]
        assert seen["gap_s"] < gap
    finally:
        site.clear()
        visitor.remove_guest()


def order(run: Run) -> list[str]:
    """Return the nodes in the order in which a rolling change took them out of service."""
    lines = [
        line.split(":")[0].strip() for line in run.text.splitlines() if "waiting: " in line or "restarting " in line
    ]
    return list(dict.fromkeys(one for one in lines if one in ADDRESSES))


def test_active_node_enters_and_leaves_maintenance_without_a_failed_request() -> None:
    whole()
    node = holder()
    other = next(name for name in ADDRESSES if name != node)
    with visited():
        run = converge("tasks/maintenance.py", "--data", f"node={node}", "--data", "reason=a new disk")
        assert run.changed[f"Maintenance: {node} is out of service"]
        assert holder() != node
        assert on(node, "pgrep -x apache2 || :") == ""
        assert pyinfra("tasks/maintenance.py", "-y", "--data", f"node={node}").converged
        told = pyinfra("tasks/status.py").text
        assert f"{node} is out of service for planned work since " in told
        assert "a new disk" in told
        assert f"{node} is out of service: bring it back first" in refused(
            "tasks/maintenance.py", "--data", f"node={other}"
        )
        on(node, "systemctl stop mariadb")
        converge("tasks/back.py", "--data", f"node={node}")
        assert on(node, STANDBY.format(node)) == ""
        whole(30)
    assert pyinfra("tasks/back.py", "-y", "--data", f"node={node}").converged
    assert VIP in on(holder(), "ip -4 -o address show")


STARTED = "systemctl show -p ActiveEnterTimestampMonotonic --value mariadb corosync pacemaker glusterd | xargs"


def test_rolling_restart_restarts_all_services_node_by_node_with_the_active_node_last() -> None:
    whole()
    before, last = everywhere(STARTED), holder()
    with visited():
        run = converge("tasks/restart.py")
        whole(30)
    assert order(run)[-1] == last, run.text
    assert len(order(run)) == len(ADDRESSES)
    for name, after in everywhere(STARTED).items():
        pairs = zip(before[name].split(), after.split(), strict=True)
        assert all(int(one) < int(other) for one, other in pairs), name


def out_of_service() -> set[str]:
    """Return the nodes that are noted as out of service for planned work."""
    said = (on(name, "timeout 10 cibadmin --query 2> /dev/null || :") for name in ADDRESSES)
    return {*parse_cib_summary(next(filter(None, said), "")).notes}  # Pacemaker may be restarting on one


def its_turn(number: int) -> str:
    """Wait until so many nodes have had their turn, or have it; return the last one."""
    seen: list[str] = []

    def look() -> bool:
        seen.extend(out_of_service() - {*seen})
        return len(seen) >= number

    eventually(look, 900, f"node {number} is out of service", 0.3)
    return seen[-1]


def killed(*task: str, when: Callable[[], object]) -> None:
    """Begin, and kill the run without a warning ``when`` that returns."""
    run = start(*task, "-y", "--data", "takeover=True")
    when()
    os.killpg(run.pid, signal.SIGKILL)
    run.communicate()


@pytest.mark.parametrize(("verb", "turns"), [("restart", (1, 2, 3)), ("upgrade", (1, 1, 1))])
def test_rolling_restart_or_upgrade_killed_at_any_node_is_finished_by_the_next_run(
    verb: str, turns: tuple[int, ...]
) -> None:
    """An upgrade does not begin again with those that have it."""
    whole()
    suffix = newer.offer_packages() if verb == "upgrade" else None
    with visited():
        for number in turns:
            killed(f"tasks/{verb}.py", when=partial(its_turn, number))
            assert "holds the cluster's lock since" in refused(f"tasks/{verb}.py")
        converge(f"tasks/{verb}.py", "--data", "takeover=True")
        whole(30)
    assert out_of_service() == set()
    if suffix:
        assert newer.list_upgraded_nodes(suffix) == [*ADDRESSES]


def test_killed_run_to_enter_or_leave_maintenance_is_finished_by_the_next_run() -> None:
    whole()
    node = holder()
    asked = ("--data", f"node={node}")

    def is_(command: str, *said: str) -> Callable[[], None]:
        return lambda: eventually(lambda: on(node, command).split()[:1] == [*said], 120, f"{command}: {said}", 0.2)

    leaving = (is_(WORKS, "active"), is_(STANDBY.format(node), "on"), is_(SERVES))
    coming = (
        is_(WORKS, "active"),
        is_(STANDBY.format(node)),
        lambda: eventually(lambda: on(node, SERVES), 120, "Apache"),
    )
    with visited():
        for leave, back in zip(leaving, coming, strict=True):
            killed("tasks/maintenance.py", *asked, when=leave)
            converge("tasks/maintenance.py", *asked, "--data", "takeover=True")
            assert (out_of_service(), on(node, SERVES)) == ({node}, "")
            killed("tasks/back.py", *asked, when=back)
            converge("tasks/back.py", *asked, "--data", "takeover=True")
            assert out_of_service() == set()
            whole(30)


def test_node_stays_in_maintenance_while_the_site_returns_500_only_on_that_node() -> None:
    """As after an upgrade to a PHP that does not run the site's code."""
    whole()
    node = next(name for name in ADDRESSES if name != holder())
    asked = ("--data", f"node={node}")
    code = on(node, "readlink -f /var/lib/webha/site/*/index.php | head -n 1")
    with visited():
        converge("tasks/maintenance.py", *asked)
        on(node, f"cp -a {code} /var/tmp/index.php; echo '<?php http_response_code(500); exit;' > {code}")
        said = refused("tasks/back.py", *asked)
        assert f"the site's page answers 500 on {node}, and 200 elsewhere" in said
        assert out_of_service() == {node}
        on(node, f"cat /var/tmp/index.php > {code}; rm /var/tmp/index.php")
        converge("tasks/back.py", *asked)
        whole(30)


def test_rolling_restart_stops_if_another_node_fails_and_the_next_run_finishes_it() -> None:
    """One is out of service, one is lost: the last one has no majority until the first is back."""
    whole()
    with visited(failed=1, gap=600):
        run = start("tasks/restart.py", "-y")
        first = its_turn(1)
        lost = next(name for name in ADDRESSES if name not in (first, holder()))
        lab("cut", lost)
        said = "".join(run.communicate(timeout=scale_timeout(1200)))
        assert run.returncode != 0, said
        assert lost in said
        assert "Traceback" not in said
        lab("boot", lost)
        whole(300)
        converge("tasks/restart.py")
        whole(30)
    assert out_of_service() == set()


@pytest.mark.spoils
def test_rolling_package_upgrade_updates_every_node_and_a_second_run_changes_nothing() -> None:
    whole()
    suffix = newer.offer_packages()
    told = pyinfra("tasks/upgrade.py", "--dry").text
    assert told.count("newer packages (") == len(ADDRESSES), told
    assert newer.list_upgraded_nodes(suffix) == []
    with visited():
        converge("tasks/upgrade.py")
        whole(30)
    assert newer.list_upgraded_nodes(suffix) == [*ADDRESSES]
    assert set(
        everywhere(
            "[ ! -e /usr/sbin/policy-rc.d ] && grep -c 'r-xp.*deleted' /proc/$(pidof mariadbd)/maps || :"
        ).values()
    ) == {"0"}
    assert pyinfra("tasks/upgrade.py", "-y").converged


UNATTENDED = """
export DEBIAN_FRONTEND=noninteractive; apt-get -q -y install --no-install-recommends unattended-upgrades > /dev/null
cat > /etc/apt/apt.conf.d/99test <<'END'
APT::Periodic::Unattended-Upgrade "1";
Unattended-Upgrade::Origins-Pattern { "origin=*"; };
END
rm -f /var/lib/apt/periodic/upgrade-stamp
"""
# From the first to the last word that dpkg says of the newer packages, in seconds since 1970.
SPAN = "grep -F {} /var/log/dpkg.log | sed -n '1p;$p' | cut -d' ' -f1,2 | xargs -d '\\n' -I @ date -d @ +%s"


@pytest.mark.spoils
def test_unattended_upgrades_started_on_all_nodes_at_once_run_one_node_at_a_time() -> None:
    whole()
    suffix = newer.offer_packages()
    everywhere(UNATTENDED)
    everywhere("systemctl start --no-block apt-daily-upgrade.service")
    eventually(lambda: newer.list_upgraded_nodes(suffix) == [*ADDRESSES], 600, "every node is upgraded", 2)
    spans = sorted([int(one) for one in said.split()] for said in everywhere(SPAN.format(suffix)).values())
    assert all(before[1] < after[0] for before, after in itertools.pairwise(spans)), spans
    eventually(
        lambda: set(everywhere("systemctl is-active apt-daily-upgrade || :").values()) == {"inactive"},
        120,
        "all are done",
    )
    whole()
