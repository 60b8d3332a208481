"""A node that hangs or crawls, while a client reads, writes and uploads: ``script/bench faulty``.

Each run prints a JSON object. With a fault of one node, the cluster must evict that node, name it in the status, and
let it in again. With the harmless kinds, it must evict nobody.
"""

import argparse
import itertools
import json
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import partial
from typing import Any

from lab import disk, disk_faults, limits, visitor
from lab.layout import NODES
from tests.faults import measure, scenarios
from tests.faults.audit import FOLDER
from tests.faults.comparison import run_benchmark
from tests.faults.failover import browse, find_nodes
from tests.faults.fault_actions import run_lab_command, wait
from tests.faults.fault_run import run_audit
from tests.faults.node_commands import BY_NAME, map_nodes, query_node, start_task
from tests.faults.node_recorder import record_nodes
from tests.faults.site import Site
from tests.lab import nodes, orders
from webha_node.failover import eviction

RECOVERY_SECONDS = 420
STATUS_START_SECONDS = 15  # after the fault; an earlier status would take the shared CPUs from the failover
_READ_FINDING = f"cat {eviction.MARKER_PATH} {eviction.SUSPECT_PATH} 2>/dev/null"
Injector = Callable[[str], AbstractContextManager[None]]


@contextmanager
def starve_node(name: str) -> Iterator[None]:
    limits.limit_cpu(BY_NAME[name], scenarios.SLOW_CPU_SHARE)
    try:
        yield
    finally:
        limits.limit_cpu(BY_NAME[name], None)


def stall_disk(name: str, **options: Any) -> AbstractContextManager[None]:
    return disk_faults.hold_fault(BY_NAME[name], **options)


@contextmanager
def stall_all_disks(_name: str, **options: Any) -> Iterator[None]:
    with ExitStack() as stack:
        for name in nodes.ADDRESSES:
            stack.enter_context(stall_disk(name, **options))
        yield


@contextmanager
def stall_briefly(name: str, times: int = 20) -> Iterator[None]:
    for turn in range(times):
        with stall_disk(name, freezes=bool(turn % 2)):
            time.sleep(4)
        time.sleep(3)
    yield


@contextmanager
def stall_without_spare(name: str) -> Iterator[None]:
    """Hang a disk while another passive node is off."""
    spare = next(other for other in nodes.ADDRESSES if other not in (name, nodes.find_active_node()))
    run_lab_command("cut", spare)
    time.sleep(10)
    try:
        with stall_disk(name):
            yield
        time.sleep(30)
    finally:
        run_lab_command("boot", spare)


@contextmanager
def work_on_slow_disks(name: str) -> Iterator[None]:
    """Limit all disks to 100 IOPS while a brick heals, Drupal rebuilds its caches, and the sites are backed up."""
    active, folder = nodes.find_active_node(), f"{FOLDER}/healed"
    nodes.on(name, "systemctl stop webha-docroot.timer webha-docroot.service; pkill -x glusterfsd")
    nodes.on(
        active, f"mkdir {folder}; for i in $(seq 300); do head -c 200k /dev/urandom > {folder}/$i; done", timeout=300
    )
    with stall_all_disks(name, iops=100):
        nodes.on(name, "gluster volume start fs_ha force; systemctl start webha-docroot.timer")
        for task in (("drush", "--data", "run=cache:rebuild", "--data", "site=main"), ("backup",)):
            process = start_task(*task, "-y")
            output = process.communicate()[0]
            assert process.returncode == 0, output
        yield
    nodes.on(active, f"rm -r {folder}", timeout=300)


FAULTS: dict[str, Injector] = {
    "disk-throttled": stall_disk,
    "disk-frozen": partial(stall_disk, freezes=True),
    "disk-2-iops": partial(stall_disk, iops=2),
    "cpu-3-percent": starve_node,
}
HARMLESS: dict[str, Injector] = {
    "brief-stalls": stall_briefly,
    "shared-stall": stall_all_disks,
    "shared-freeze": partial(stall_all_disks, freezes=True),
    "shared-100-iops": work_on_slow_disks,
    "stall-without-spare": stall_without_spare,
}


def list_evictions(since: float) -> list[str]:
    """Return the guards' log lines about evictions since a Unix time."""
    command = f"journalctl -q -o cat -u webha-guard --since @{since:.0f} | grep -E ' is (evicted|let in)'"
    logs = map_nodes(nodes.ADDRESSES, lambda name: query_node(name, command))
    return sorted({line for log in logs.values() for line in log.splitlines() if "have decided so" not in line})


def forget_evictions() -> None:
    """Make the next eviction count as the first, so that the node returns after the shortest delay."""
    decision = json.dumps({"serial": int(time.time())})
    map_nodes(nodes.ADDRESSES, lambda name: query_node(name, f"echo '{decision}' > {eviction.DECISION_PATH}"))


def _observe_fault(name: str, struck: float) -> dict[str, Any]:
    """Run the status, and note when it first names the node and a fault, and what its report says."""
    time.sleep(max(0.0, struck + STATUS_START_SECONDS - time.monotonic()))
    observer = next(other for other in nodes.ADDRESSES if other != name)
    wait(lambda: query_node(observer, _READ_FINDING, 10).startswith(f"{name}\n"), 90, f"{name} to be named", 0.5)
    with start_task("status") as process:
        lines = [(time.monotonic() - struck, line.strip()) for line in process.stdout or ()]
    findings = [(round(seconds, 1), line) for seconds, line in lines if re.search(f"{name}[^.]*, because ", line)]
    return {
        "status_named_after_s": findings[0][0] if findings else None,
        "status_ended_after_s": round(lines[-1][0], 1),
        "status": [line for _, line in findings if line.startswith("cause")],
    }


def _list_write_gaps(requests: list[measure.Request], struck: float) -> dict[int, float]:
    """Return the length of each gap between acknowledged writes of more than five seconds, by its start."""
    ends = sorted(request.end - struck for request in requests if request.kind == "write" and request.good)
    return {round(start): round(end - start, 1) for start, end in itertools.pairwise(ends) if end - start > 5}


def run_fault(site: Site, kind: str, role: str, seconds: float) -> dict[str, Any]:
    """Keep a fault on the active or a passive node for ``seconds``, and wait until the cluster is healthy."""
    name, began = find_nodes()[role == "passive"], time.time()
    result: dict[str, Any] = {"fault": kind, "role": role, "node": name}
    forget_evictions()
    disk.sync_disks(*NODES)
    with record_nodes() as recorders, site.client() as requests, browse({"page": lambda: "/"}) as pages:
        time.sleep(3)
        struck = time.monotonic()
        with (FAULTS | HARMLESS)[kind](name):
            result |= _observe_fault(name, struck) if kind in FAULTS else {}
            time.sleep(max(0.0, struck + seconds - time.monotonic()))
        lifted = time.monotonic()
        wait(lambda: not (nodes.find_health_problem() or nodes.find_gluster_problem()), RECOVERY_SECONDS, "health", 2)
        stopped = time.monotonic()
    late_pages = [page.begin - struck for page in pages if not page.good or page.end - page.begin > 2]
    failed_pages = sorted(round(page.begin - struck, 1) for page in pages if not page.good)
    findings = run_audit(site, [])
    return result | {
        **measure.summarize_requests(requests, struck, stopped),
        "writes_during_fault": sum(
            request.kind == "write" and request.good and struck + 1 < request.begin and request.end < lifted
            for request in requests
        ),
        "write_gaps_at_s": _list_write_gaps(requests, struck),
        "pages_failed": len(failed_pages),
        "pages_failed_from_to_s": failed_pages[:1] + failed_pages[-1:],
        "pages_late_from_to_s": [round(late_pages[index], 1) for index in (0, -1)] if late_pages else [],
        "two_owners_s": round(measure.compute_overlap({node: found.held for node, found in recorders.items()}), 2),
        "healthy_after_s": round(stopped - lifted),
        "evictions": list_evictions(began),
        "missing": {key: count for key, count in findings["missing"].items() if count},
        "audit": findings["audit"],
    }


def run_fault_with_shop(site: Site, kind: str, role: str, seconds: float) -> dict[str, Any]:
    """Run a fault while a customer also places orders in the site shop."""
    with orders.place_orders(2) as customers:
        result = run_fault(site, kind, role, seconds)
    lost = set(customers.confirmed) - orders.list_orders()
    return result | {
        "orders": len(customers.confirmed),
        "orders_failed": len(customers.failures),
        "orders_lost": len(lost),
    }


@contextmanager
def prepare_site(rate: float) -> Iterator[Site]:
    """Give the nodes their own disks, and add the client's page to the first site."""
    nodes.use_own_disks()
    visitor.connect_guest()
    site = Site(rate)
    try:
        site.prepare()
        yield site
    finally:
        site.clear()
        visitor.remove_guest()


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench faulty", description=__doc__)
    parser.add_argument("kinds", nargs="+", choices=(*FAULTS, *HARMLESS), metavar="KIND", help="%(choices)s")
    parser.add_argument("--role", choices=("active", "passive"), help="default: both")
    parser.add_argument("--seconds", type=float, default=180, help="the length of the fault")
    parser.add_argument("--times", type=int, default=5, help="runs of each")
    parser.add_argument("--rate", type=float, default=10, help="the client's requests per second")
    parser.add_argument("--shop", action="store_true", help="also place orders in the WordPress site shop")
    arguments = parser.parse_args()
    roles = [arguments.role] if arguments.role else ["passive", "active"]
    run = run_fault_with_shop if arguments.shop else run_fault
    with prepare_site(arguments.rate) as site, orders.publish_order_page() if arguments.shop else nullcontext():
        for _, kind, role in itertools.product(range(arguments.times), arguments.kinds, roles):
            print(json.dumps(run(site, kind, role, arguments.seconds)), flush=True)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
