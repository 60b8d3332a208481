"""Failover benchmarks on the deployed lab: ``script/bench failover KIND``. Prints one JSON object.

``pause`` finds the longest freeze of the active node that evicts no member and leaves the address where it is.
``gaps`` repeats faults of the catalogue, each repaired after 15 s. ``visitors`` cuts a node's power while a client
with a browser's patience requests a cached page, an aggregated style sheet and a write; it needs a real Drupal.
``returns`` counts the client restarts after short network cuts. ``soak`` applies pauses, packet loss and CPU load in
turn.
"""

import argparse
import html
import http.client
import itertools
import re
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import median
from threading import Event, Thread
from typing import Any

from lab import node, visitor
from lab.layout import LabError
from tests.faults import fault_run, node_commands, scenarios
from tests.faults.catalogue import FAULTS
from tests.faults.comparison import run_benchmark
from tests.faults.fault_actions import run_lab_command
from tests.faults.measure import Request
from tests.faults.node_commands import BY_NAME, query_node
from tests.faults.node_recorder import enter_network_namespace
from tests.faults.report import describe_machine, print_result
from tests.faults.site import Site, detect_application
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, page, use_own_disks, wait_for_healthy_cluster

BROWSER_TIMEOUT_SECONDS = 30.0
PAUSE_STEP_SECONDS = 0.25
# Each line of its output changes when a node is evicted, the address moves or a daemon restarts.
_INCIDENTS = """
echo corosync $(grep -c 'Members left' /run/webha-corosync.log)
echo galera $(mariadb -NBe "SHOW STATUS LIKE 'wsrep_cluster_conf_id'")
echo gluster $(cat /var/log/glusterfs/var-www*.log | grep -c 'disconnected from')
echo address $(journalctl -q -u pacemaker -u webha-guard | grep -Ec 'Result of (start|stop) operation|released')
echo daemons $(cat /run/apache2/apache2.pid /run/php/*.pid; pgrep -x mariadbd)
"""
_LOAD_CPU = "for i in $(seq $((2 * $(nproc)))); do timeout 60 sha256sum /dev/zero & done; wait"
CLIENT_PIDS = "pgrep -f '^/usr/sbin/glusterfs '"
_TIME_WRITES = f"""python3 -c '
import os, time
for _ in range(9):
    begin = time.monotonic()
    with open("{DOCROOT}/.webha-faults/timed", "w") as file:
        file.write("x"); file.flush(); os.fsync(file.fileno())
    print(time.monotonic() - begin)'"""


def read_incidents() -> set[str]:
    answers = node_commands.map_nodes(ADDRESSES, lambda name: query_node(name, _INCIDENTS))
    return {f"{name}: {line}" for name, answer in answers.items() for line in answer.splitlines()}


def find_nodes() -> tuple[str, str]:
    """Return the active node and a passive one."""
    wait_for_healthy_cluster(300)
    active = scenarios.find_active_node()
    if active is None:
        raise LabError("no single node has the virtual IP")
    return active, next(name for name in reversed(ADDRESSES) if name != active)


def freeze_node(name: str, seconds: float) -> None:
    cgroup = node.get_machine_cgroup(BY_NAME[name])
    cgroup.freeze(timeout=0)  # waiting for the kernel's confirmation could lengthen the pause by a second
    try:
        time.sleep(seconds)
    finally:
        node.resume_node(BY_NAME[name])


def measure_tolerated_pause(site: Site, arguments: argparse.Namespace) -> dict[str, Any]:
    active, tolerated, before = find_nodes()[0], None, read_incidents()
    with site.client():
        for seconds in itertools.count(arguments.start, PAUSE_STEP_SECONDS):
            for _ in range(arguments.times):
                freeze_node(active, seconds)
                time.sleep(3)
                if incidents := read_incidents() - before:
                    return {"tolerated_s": tolerated, "failed_at_s": seconds, "incidents": sorted(incidents)}
            tolerated = seconds
    raise AssertionError("the count has no end")


def measure_gaps(site: Site, arguments: argparse.Namespace) -> dict[str, Any]:
    keys = ("outcome", "read_gap_s", "write_gap_s", "two_owners_s", "missing", "audit", "began", "held_s")
    found: dict[str, Any] = {}
    for name in arguments.faults:
        for _ in range(arguments.times):
            run = fault_run.run_fault(
                replace(FAULTS[name], lasting=min(FAULTS[name].lasting, 15)),
                site,
                node_commands.detect_failover_profile(),
            )
            found.setdefault(name, []).append({key: run[key] for key in keys})
            print(name, found[name][-1], file=sys.stderr, flush=True)
    return found


def request_path(kind: str, path: str, source: str) -> Request:
    begin, status = time.monotonic(), 0
    connection = http.client.HTTPConnection(VIP, timeout=BROWSER_TIMEOUT_SECONDS, source_address=(source, 0))
    try:
        with closing(connection):
            connection.request("GET", path)
            answer = connection.getresponse()
            status = answer.status if answer.read() else 0
    except OSError, http.client.HTTPException:
        pass
    return Request(kind, 0, begin, time.monotonic(), status, "")


@contextmanager
def browse(paths: dict[str, Callable[[], str]]) -> Iterator[list[Request]]:
    """Request each kind of path five times a second. The list is filled when the last answer has come."""
    requests: list[Request] = []
    futures, stop = [], Event()
    sources = itertools.cycle(visitor.CROWD_ADDRESSES)
    enter = partial(enter_network_namespace, Path("/run/netns", visitor.VISITOR_NAMESPACE))
    with ThreadPoolExecutor(300, initializer=enter) as pool:

        def send() -> None:
            for kind, get_path in itertools.cycle(paths.items()):
                if stop.wait(0.2 / len(paths)):
                    return
                futures.append(pool.submit(request_path, kind, get_path(), next(sources)))

        sender = Thread(target=send)
        sender.start()
        try:
            yield requests
        finally:
            stop.set()
            sender.join()
    requests += (future.result() for future in futures)


def measure_visitors(site: Site, arguments: argparse.Namespace) -> dict[str, Any]:
    style_sheet = re.search(r'href="(/sites/default/files/css/[^"]+)"', page())
    if style_sheet is None:
        raise LabError("the front page has no aggregated style sheet: deploy a real Drupal (WEBHA_DRUPAL_ARCHIVE)")
    numbers = itertools.count(site.next_number)
    paths = {
        "page": lambda: "/",
        "style": lambda: html.unescape(style_sheet[1]),
        "write": lambda: f"/webha-probe.php?write={next(numbers)}",
    }
    found: dict[str, Any] = {}
    for role, turn in itertools.product(("passive", "active"), range(arguments.times)):
        name = find_nodes()[role == "passive"]
        with browse(paths) as requests:
            time.sleep(6 + 1.5 * turn)  # at another age of the cached page each time
            run_lab_command("cut", name)
            cut_at = time.monotonic()
            time.sleep(12)
        failed = [request for request in requests if not request.good]
        slowest = {
            f"slowest_{kind}_s": round(
                max(request.end - request.begin for request in requests if request.kind == kind and request.good), 2
            )
            for kind in paths
        }
        later = [
            (request.kind, request.status, round(request.begin - cut_at, 2))
            for request in failed
            if request.begin > cut_at
        ]
        run = {"requests": len(requests), "failed_in_flight": len(failed) - len(later), "failed_later": later}
        found.setdefault(role, []).append(run | slowest)
        print(role, found[role][-1], file=sys.stderr, flush=True)
        run_lab_command("boot", name)
    wait_for_healthy_cluster(300)
    return found


def count_client_restarts(_site: Site, arguments: argparse.Namespace) -> dict[str, Any]:
    restarts, seconds = 0, []
    for _ in range(arguments.times):
        passive = find_nodes()[1]
        list_clients = partial(
            node_commands.map_nodes, set(ADDRESSES) - {passive}, lambda name: query_node(name, CLIENT_PIDS)
        )
        before = list_clients()
        run_lab_command("isolate", passive)
        time.sleep(15)
        run_lab_command("rejoin", passive)
        seconds.append(round(wait_for_healthy_cluster(300)))
        restarts += list_clients() != before
        print(f"healthy after {seconds[-1]} s; {restarts} restarts so far", file=sys.stderr, flush=True)
    return {"returns": arguments.times, "with_a_restart_on_a_healthy_node": restarts, "healthy_after_s": seconds}


def soak_cluster(site: Site, arguments: argparse.Namespace) -> dict[str, Any]:
    active, before, rounds = find_nodes()[0], read_incidents(), round(arguments.minutes / 3)
    phases = {0.0: "pauses"}  # by their start
    with site.client() as requests:
        for _ in range(rounds):
            phases[time.monotonic()] = "pauses"
            for name in itertools.islice(itertools.cycle((active, *ADDRESSES)), 6):
                freeze_node(name, 3)
                time.sleep(7)
            phases[time.monotonic()] = "packet loss"
            run_lab_command("drop", active, "all", "--percent", "2")
            run_lab_command("drop", "all", active, "--percent", "2")
            time.sleep(60)
            run_lab_command("undrop", active)
            phases[time.monotonic()] = "CPU load"
            node_commands.map_nodes(ADDRESSES, lambda name: query_node(name, _LOAD_CPU, 90))
            print(sorted(read_incidents() - before), file=sys.stderr, flush=True)
    return {
        "minutes": 3 * rounds,
        "incidents": sorted(read_incidents() - before),
        "requests": len(requests),
        "errors": sum(not request.good for request in requests),
        "by_phase": summarize_phases(requests, phases),
    }


def summarize_phases(requests: list[Request], phases: dict[float, str]) -> dict[str, Any]:
    """Return the requests' count and times for each phase, kind and HTTP status. 0 is the client's timeout."""
    durations: dict[str, list[float]] = {}
    for request in requests:
        phase = phases[max(start for start in phases if start <= request.begin)]
        durations.setdefault(f"{phase}, {request.kind}, {request.status}", []).append(request.end - request.begin)
    return {
        key: {"count": len(seconds), "median_s": round(median(seconds), 2), "slowest_s": round(max(seconds), 2)}
        for key, seconds in sorted(durations.items())
    }


def time_file_write(name: str) -> float:
    return round(median(map(float, query_node(name, _TIME_WRITES, 300).split())), 3)


BENCHMARKS = {
    "pause": measure_tolerated_pause,
    "gaps": measure_gaps,
    "visitors": measure_visitors,
    "returns": count_client_restarts,
    "soak": soak_cluster,
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench failover", description=__doc__)
    parser.add_argument("kind", choices=BENCHMARKS)
    parser.add_argument("faults", nargs="*", default=["power-cut-active"], metavar="FAULT", help="for gaps")
    parser.add_argument("--times", type=int, default=3, help="runs of each")
    parser.add_argument("--start", type=float, default=1.0, metavar="SECONDS", help="the first pause")
    parser.add_argument("--minutes", type=int, default=21, help="the length of the soak")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_intermixed_args()
    if unknown := sorted(set(arguments.faults) - set(FAULTS)):
        parser.error(f"no fault {', '.join(unknown)}; see script/bench faults --list")
    setting, site = (
        {
            "machine": describe_machine(),
            "site": detect_application(),
            "failover": node_commands.detect_failover_profile(),
        },
        Site(),
    )
    use_own_disks()
    visitor.connect_guest()
    try:
        site.prepare()
        with site.client() as requests:
            time.sleep(3)
        if not any(request.good for request in requests):
            raise LabError("the probe page fails without any fault: see the site's PHP log")
        print_result(setting | {arguments.kind: BENCHMARKS[arguments.kind](site, arguments)}, arguments.json)
    finally:
        site.clear()
        visitor.remove_guest()


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
