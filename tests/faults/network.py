"""Measure the running cluster on an imperfect network. The last line of the output is one JSON object."""

import argparse
import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from itertools import count
from pathlib import Path
from statistics import median
from typing import Any

from lab import paths, visitor
from lab.layout import LabError
from tests.faults import measure, node_commands
from tests.faults.catalogue import FAULTS
from tests.faults.cluster_folder import ClusterFolder, add_folder_arguments
from tests.faults.comparison import compare_medians, measure_in_turn, run_benchmark
from tests.faults.fault_run import run_fault
from tests.faults.report import describe_machine, print_result
from tests.faults.site import Site
from tests.faults.site_client import SiteClient
from tests.faults.write_cost import CostBenchmark
from tests.lab import nodes
from tests.page_views import content
from webha_node.values import NODE_ARCHIVE
from webha_node.web.apache import CACHE_BYPASS_COOKIE

DELAYS, DUMP_ROWS = (0, 2, 10), 50_000
REQUESTS_PER_SECOND = 4  # every second one changes two files in the same folder, and those changes take turns
_ORDER = {
    "payment_method": "cod",
    "billing_address": dict.fromkeys(("first_name", "last_name", "address_1", "city"), "Example")
    | {"country": "DE", "postcode": "10115", "email": "customer@example.org"},
}
# The import's own loader, on a database that belongs to no site.
_LOAD_DUMP = f"""PYTHONPATH={NODE_ARCHIVE} python3 - <<'END'
import time
from webha_node.sql import database, dump, transactions
database.run_sql("CREATE OR REPLACE DATABASE webha_rows; CREATE TABLE webha_rows.t (id INT PRIMARY KEY, v TEXT)")
rows = (b"INSERT INTO t VALUES (%d, '%0200d');\\n" % (number, number) for number in range({DUMP_ROWS}))
started_at, client = time.monotonic(), ["mariadb", "webha_rows"]
assert not database.load_dump(dump.rewrite_dump(rows), client, set_transactions=transactions.group_inserts)
print(time.monotonic() - started_at)
assert int(database.run_sql("SELECT COUNT(*) FROM webha_rows.t; DROP DATABASE webha_rows")) == {DUMP_ROWS}
END"""
_EVENTS = "journalctl -q --since @{:.0f} | grep -E 'A processor failed|suspecting node|writes wait for' || :"
Result = dict[str, Any]


@contextmanager
def impair_network(conditions: paths.Conditions) -> Iterator[None]:
    try:
        paths.set_conditions(conditions)
        yield
    finally:
        paths.clear_conditions()


@contextmanager
def install_probe() -> Iterator[Site]:
    """Provide the client of the fault benchmarks."""
    probe = Site(REQUESTS_PER_SECOND)
    visitor.connect_guest()
    try:
        probe.prepare()
        yield probe
    finally:
        visitor.remove_guest()
        probe.clear()


def _time_under(conditions: paths.Conditions, time_action: Callable[[], float]) -> float:
    with impair_network(conditions):
        return round(1000 * time_action(), 3)


def time_checkout(client: SiteClient) -> float:
    """Put a product into the cart, and time the request that places the order."""
    store = "?rest_route=/wc/store/v1"
    product = json.loads(client.request(f"{store}/products&per_page=1"))[0]["id"]
    nonce = ("-H", client.request(f"{store}/cart", "-o", "/dev/null", "-w", "Nonce: %header{nonce}"))
    client.time_requests(f"{store}/cart/add-item", 1, *nonce, "--json", json.dumps({"id": product, "quantity": 1}))
    return client.time_requests(f"{store}/checkout", 1, *nonce, "--json", json.dumps(_ORDER))


def time_image(node: str, host: str, path: str) -> float:
    request = (
        f"curl -sfk --connect-to ::{nodes.VIP} -o /dev/null -w '%{{time_total}}\\n' 'https://{host}{path}#[1-500]'"
    )
    return median(map(float, nodes.on(node, request).split()))


def measure_distance(cluster: ClusterFolder, arguments: argparse.Namespace) -> Result:
    """Time a shop's requests, an upload and two imports at each delay, by turns."""
    shop = next((site for site in cluster.sites if site.app == "wordpress"), None)
    if shop is None:
        raise LabError("this needs a WordPress site whose code has WooCommerce")
    node, result = nodes.find_active_node(), {}
    with tempfile.TemporaryDirectory() as folder:
        guest, customer = (SiteClient(shop, Path(folder, name)) for name in ("guest", "customer"))
        page, costs = content.read_page(guest, content.create_listing(node, shop)), CostBenchmark(cluster, Path(folder))
        actions: dict[str, Callable[[], float]] = {
            "image": partial(time_image, node, shop.host, page.images[0]),
            "cached page": partial(guest.time_requests, page.path[1:], 100),
            "uncached page": partial(guest.time_requests, page.path[1:], 5, "-b", CACHE_BYPASS_COOKIE),
            "logged-in page": costs.time_logged_in_page,
            "checkout": partial(time_checkout, customer),
            "upload": partial(costs.time_upload, 100_000, 7),
            "dump": lambda: float(nodes.on(node, _LOAD_DUMP)),
            "import of uploads": costs.time_import,
        }
        costs.prepare()
        try:
            for name, action in actions.items():
                print(f"bench: {name}", file=sys.stderr)
                runs = {f"{delay} ms": partial(_time_under, paths.Conditions(delay), action) for delay in DELAYS}
                times = 1 if action == costs.time_import else arguments.times
                result[name] = compare_medians(measure_in_turn(runs, times, "ms"), "0 ms")
        finally:
            costs.clear()
    return result


def measure_failover(_cluster: ClusterFolder, _arguments: argparse.Namespace) -> Result:
    """Cut the active node's power at each delay, with jitter, and audit the data."""
    nodes.use_own_disks()
    result = {}
    with install_probe() as probe:
        for delay in DELAYS:
            with impair_network(paths.Conditions(delay, jitter=0.3 * delay)):
                run = run_fault(FAULTS["power-cut-active"], probe, node_commands.detect_failover_profile())
            shown = ("outcome", "read_gap_s", "write_gap_s", "acknowledged_writes", "missing", "duplicates", "audit")
            result[f"{delay} ms"] = {key: run[key] for key in shown}
            print(f"bench: {delay} ms: {result[f'{delay} ms']}", file=sys.stderr)
    return result


def measure_soak(_cluster: ClusterFolder, arguments: argparse.Namespace) -> Result:
    """Keep the cluster under load at the supported distance. Every alert begins as a problem in a node's state file."""
    problems = set()
    with install_probe() as probe, impair_network(paths.Conditions(DELAYS[-1], jitter=5)):
        started_at, read_events = time.monotonic(), _EVENTS.format(time.time())
        with probe.client() as requests:
            while time.monotonic() < started_at + 60 * arguments.minutes:
                time.sleep(5)
                for state in nodes.everywhere("cat /run/webha-watch/state.json").values():
                    problems |= {problem["text"] for problem in json.loads(state)["problems"]}
        return measure.summarize_requests(requests, started_at, time.monotonic()) | {
            "serving_nodes": sorted({request.node for request in requests if request.good}),
            "problems": sorted(problems),
            "events": nodes.everywhere(read_events),
        }


def measure_control(cluster: ClusterFolder, arguments: argparse.Namespace) -> Result:
    """Time a deploy that changes one early setting, with and without 80 ms to the control machine."""
    ports, settings = count(20_000 + int(time.time()) % 10_000), cluster.path / "group_data/all.py"
    original = settings.read_text()

    def time_deploy() -> float:
        settings.write_text(f'{original}\nfirewall_open = ["tcp {next(ports)}"]\n')
        started_at = time.monotonic()
        cluster.run("deploy")
        return time.monotonic() - started_at

    runs = {
        f"{delay} ms": partial(_time_under, paths.Conditions(control_delay=delay), time_deploy) for delay in (0, 80)
    }
    try:
        return compare_medians(measure_in_turn(runs, arguments.times, "ms"), "0 ms")
    finally:
        settings.write_text(original)
        cluster.run("deploy")


PARTS = {"distance": measure_distance, "failover": measure_failover, "soak": measure_soak, "control": measure_control}


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench network", description=__doc__)
    add_folder_arguments(parser)
    parser.add_argument("part", choices=PARTS)
    parser.add_argument("--times", type=int, choices=range(1, 100), metavar="N", default=3)
    parser.add_argument("--minutes", type=float, default=20, help="the length of the soak")
    arguments = parser.parse_args()
    result = PARTS[arguments.part](ClusterFolder(arguments.folder, arguments.checkout), arguments)
    print_result({"machine": describe_machine(), **result}, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
