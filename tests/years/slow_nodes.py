"""A slow passive node is evicted with nobody acting, and a node that is merely busy is not."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

from lab.cgroup import Cgroup
from tests.faults import load
from tests.faults.audit import FOLDER
from tests.faults.failover import find_nodes, time_file_write
from tests.faults.fault_actions import run_lab_command
from tests.faults.faulty import list_evictions
from tests.faults.node_commands import query_node
from tests.lab.nodes import ADDRESSES, converge, on, wait_for_healthy_cluster, wait_until
from tests.years.cluster import OPTIONS, Cluster, log_progress
from webha_node.failover import slow_node
from webha_node.failover.eviction import READ_MARKER_COMMAND

BUSY_SECONDS = 90  # longer than the detection and the vote take


@contextmanager
def slow_down_brick(name: str) -> Iterator[None]:
    """Make each fsync of the node's brick take a second, as on a failing disk."""
    command = ["strace", "-qq", "-f", "-o", "/dev/null", "--trace=fsync", "--inject=fsync:delay_exit=1s"]
    for pid in Cgroup(f"{name}/machine").list_pids():
        with suppress(OSError):
            if Path(f"/proc/{pid}/comm").read_text() == "glusterfsd\n":
                command += ["-p", str(pid)]
    with subprocess.Popen(command) as tracer:
        try:
            yield
        finally:
            tracer.terminate()


def _wait_for_eviction(observer: str, node: str) -> None:
    wait_until(lambda: query_node(observer, READ_MARKER_COMMAND).split()[:1] == [node], 240, f"{node} to be evicted")


def _wait_for_normal_writes(active: str) -> None:
    write_row = "timeout 1 mariadb -e 'CREATE OR REPLACE TABLE webha_faults.timed (id INT PRIMARY KEY)' && echo done"
    wait_until(lambda: query_node(active, write_row) == "done", 120, "the database to accept writes")
    wait_until(lambda: time_file_write(active) < slow_node.SLOW_WRITE_SECONDS / 2, 120, "fast writes")


def evict_slow_node(cluster: Cluster, slow_down: Callable[[str], AbstractContextManager[None]]) -> dict[str, Any]:
    active, passive = find_nodes()
    with cluster.site.client(), slow_down(passive):
        started_at = time.time()
        _wait_for_eviction(active, passive)
        _wait_for_normal_writes(active)
        result = {"normal_after_s": round(time.time() - started_at), "write_s": time_file_write(active)}
        if "is evicted" not in str(cluster.recipients.got("url")):  # the alerts of repeated trials are merged
            cluster.wait_for_alert(f"{passive} is evicted", started_at)
    wait_for_healthy_cluster(420)
    return result | {"kept_writes": cluster.require_all_writes()}


def cut_power_during_eviction(cluster: Cluster) -> dict[str, Any]:
    """Evict a node whose SSH does not answer, and then cut the power of the active node."""
    active, passive = find_nodes()
    with cluster.site.client():
        on(passive, "systemd-run -q --on-active=40 systemctl start ssh; systemctl stop ssh")
        converge("tasks/evict.py", "--data", f"node={passive}", *OPTIONS)
        time.sleep(5)
        run_lab_command("cut", active)
        time.sleep(30)  # the last node lets the evicted one in again
        run_lab_command("boot", active)
        seconds = wait_for_healthy_cluster(300)
    return {"healthy_after_s": round(seconds), "kept_writes": cluster.require_all_writes()}


def overload_site(active: str, _passive: str) -> None:
    load.install_tools(active)
    log_progress(load.overload(active, BUSY_SECONDS - 20))


def slow_down_all_nodes(_active: str, _passive: str) -> None:
    with ExitStack() as stack:
        for name in ADDRESSES:
            stack.enter_context(slow_down_brick(name))
        time.sleep(BUSY_SECONDS)


def catch_up(active: str, passive: str) -> None:
    """Have a node heal thousands of files while it gets a full copy of the database."""
    on(passive, "systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; sync")
    run_lab_command("cut", passive)
    on(active, f"cd {FOLDER} && seq 8 | xargs -P 8 -I @ sh -c 'mkdir h@ && seq 500 | split -l 1 - h@/'")
    run_lab_command("boot", passive)
    log_progress(f"caught up after {wait_for_healthy_cluster(900):.0f} s")


def require_no_eviction(cluster: Cluster, work: Callable[[str, str], None]) -> dict[str, Any]:
    nodes, started_at = find_nodes(), time.time()
    with cluster.site.client():
        work(*nodes)
    assert list_evictions(started_at) == []
    return {"kept_writes": cluster.require_all_writes()}
