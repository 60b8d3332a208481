"""Time guest checkouts on the cluster, without load and while a crawler overloads PHP."""

import json
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from math import ceil
from statistics import mean, median

from lab.layout import LabError
from lab.visitor import Guest, connect_guest, remove_guest
from tests.lab.nodes import ROOT, on
from tests.real_visitors.client import Client
from tests.real_visitors.content import Page
from tests.real_visitors.flood import CRAWLER_ADDRESSES, CRAWLER_NETWORK, build_unique_path
from tests.real_visitors.replay import log
from tests.real_visitors.results import Result
from tests.real_visitors.servers import Server
from tests.real_visitors.trace import BOT, DESKTOP

OVERLOAD, CAPACITY_CLIENTS, CAPACITY_PAGES, RAMP_SECONDS = 5, 4, 40, 5
TURNS, QUIET_CHECKOUTS = 4, 10  # the checkouts without load in each turn
_CUSTOMER_ADDRESSES = tuple(f"10.0.0.{number}" for number in range(80, 120))
_GATEWAY = "10.0.0.69"
_GUEST = Guest("crawler", f"{_GATEWAY}/24", "02:00:0a:00:00:45", (*_CUSTOMER_ADDRESSES, *CRAWLER_ADDRESSES))
_BILLING = {"first_name": "Ada", "last_name": "Guest", "address_1": "1 Main Street", "city": "San Francisco"}
_BILLING |= {"state": "CA", "postcode": "94103", "country": "US", "email": "guest@example.org"}


@contextmanager
def connect_crawler(node: str) -> Iterator[None]:
    """Connect a host with 1,000 addresses to the lab. The nodes' subnet is too small, so the node needs a route."""
    try:
        connect_guest(_GUEST)
        on(node, f"ip route replace {CRAWLER_NETWORK} via {_GATEWAY}")
        yield
    finally:
        on(node, f"ip route del {CRAWLER_NETWORK}", check=False)
        remove_guest(_GUEST)


def measure_capacity(origin: str) -> float:
    """Return the number of uncached pages a second."""

    def request_page(address: str) -> int:
        return Client(_GUEST.namespace, address, origin).request(build_unique_path(), BOT).status

    with ThreadPoolExecutor(CAPACITY_CLIENTS) as pool:
        list(pool.map(request_page, CRAWLER_ADDRESSES[:CAPACITY_CLIENTS]))  # fills PHP's code cache
        started_at = time.monotonic()
        statuses = set(pool.map(request_page, CRAWLER_ADDRESSES[:CAPACITY_PAGES]))
    if statuses != {200}:
        raise LabError(f"the shop answered {sorted(statuses)} without load, expected 200")
    return CAPACITY_PAGES / (time.monotonic() - started_at)


def check_out(client: Client, product: Page) -> float | None:
    """Add a product to a new cart and order it, as the shop's scripts do. Return the seconds, or None on failure."""
    started_at = time.monotonic()
    answer = client.request("/?wc-ajax=add_to_cart", DESKTOP, "-d", f"product_id={product.post_id}&quantity=1")
    if answer.status == 200:
        answer = client.request("/wp-json/wc/store/v1/cart", DESKTOP)
    if answer.status == 200:
        order = json.dumps({"billing_address": _BILLING, "payment_method": "cod"})
        headers = DESKTOP | {"Nonce": answer.get_header("Nonce"), "Content-Type": "application/json"}
        answer = client.request("/wp-json/wc/store/v1/checkout", headers, "-d", order)
    if answer.status == 200 and '"payment_status":"success"' in answer.body:
        return time.monotonic() - started_at
    log(f"a checkout failed with status {answer.status}: {answer.body[:120]!r}")
    return None


def time_checkouts(origin: str, products: Sequence[Page], count: int, seconds: float) -> list[float | None]:
    """Run checkouts one after another, until there have been ``count`` or the time is up."""
    deadline, outcomes = time.monotonic() + seconds, list[float | None]()
    while (number := len(outcomes)) < count and time.monotonic() < deadline:
        client = Client(_GUEST.namespace, _CUSTOMER_ADDRESSES[number % len(_CUSTOMER_ADDRESSES)], origin)
        outcomes.append(check_out(client, products[number % len(products)]))
    return outcomes


def summarize_checkouts(outcomes: Sequence[float | None]) -> Result:
    times = [outcome for outcome in outcomes if outcome is not None]
    result = {"checkouts": len(outcomes), "succeeded": round(len(times) / len(outcomes), 3)}
    return result | ({"mean_s": round(mean(times), 2), "median_s": round(median(times), 2)} if times else {})


@contextmanager
def run_crawler(host: str, rate: float, seconds: float, statuses: Counter[str]) -> Iterator[None]:
    """Overload the site during the block, and add the crawler's answers to ``statuses``."""
    # The crawler normally ends when its input is closed. The extra time is for the last checkout.
    arguments = [host, str(rate), str(RAMP_SECONDS + seconds + 180)]
    command = ["ip", "netns", "exec", _GUEST.namespace, sys.executable, "-m", "tests.real_visitors.flood"]
    with subprocess.Popen([*command, *arguments], cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as flood:
        time.sleep(RAMP_SECONDS)
        yield
        statuses.update(json.loads(flood.communicate()[0]))


def measure_checkouts(cluster: Server, pages: Sequence[Page], count: int, seconds: float) -> Result:
    """Compare checkouts without load and under the crawler, by turns. There are at most ``count`` under the crawler."""
    origin, products = f"https://{cluster.host}", [page for page in pages if page.is_product]
    quiet, loaded, statuses = list[float | None](), list[float | None](), Counter[str]()
    with connect_crawler(cluster.node):
        capacity = measure_capacity(origin)
        log(f"the capacity is {capacity:.1f} pages a second")
        time_checkouts(origin, products, 1, 60)  # fills PHP's code cache
        for _ in range(TURNS):
            cluster.wait_until_idle(60)
            quiet += time_checkouts(origin, products, min(count, QUIET_CHECKOUTS), 120)
            if None in quiet:
                raise LabError("checkouts fail even without load")
            with run_crawler(cluster.host, OVERLOAD * capacity, seconds / TURNS, statuses):
                loaded += time_checkouts(origin, products, ceil(count / TURNS), seconds / TURNS)
    without_load, under_load = summarize_checkouts(quiet), summarize_checkouts(loaded)
    averages = [name for name in ("mean_s", "median_s") if name in under_load]
    return {
        "capacity_per_s": round(capacity, 1),
        "crawler": {"rate_per_s": round(OVERLOAD * capacity, 1), "statuses": statuses},
        "without_load": without_load,
        "under_load": under_load,
        "slowdown": {name: round(under_load[name] / without_load[name], 2) for name in averages},
    }
