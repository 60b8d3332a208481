"""Time guest checkouts on the cluster, without load and while a crawler overloads PHP."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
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

OVERLOAD, CAPACITY_CLIENTS, CAPACITY_PAGES, BASELINE_CHECKOUTS, RAMP_SECONDS = 5, 4, 40, 15, 5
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


def time_checkouts(origin: str, products: Sequence[Page], count: int, seconds: float) -> Result:
    """Run checkouts one after another, until there have been ``count`` or the time is up."""
    deadline, outcomes = time.monotonic() + seconds, list[float | None]()
    while (number := len(outcomes)) < count and time.monotonic() < deadline:
        client = Client(_GUEST.namespace, _CUSTOMER_ADDRESSES[number % len(_CUSTOMER_ADDRESSES)], origin)
        outcomes.append(check_out(client, products[number % len(products)]))
    times = [outcome for outcome in outcomes if outcome is not None]
    result = {"checkouts": len(outcomes), "succeeded": round(len(times) / len(outcomes), 3)}
    return result | ({"mean_s": round(mean(times), 2), "median_s": round(median(times), 2)} if times else {})


def measure_checkouts(cluster: Server, pages: Sequence[Page], count: int, seconds: float) -> Result:
    """Compare the checkouts without load with at most ``count`` checkouts, or ``seconds``, under the crawler."""
    origin, products = f"https://{cluster.host}", [page for page in pages if page.is_product]
    with connect_crawler(cluster.node):
        capacity = measure_capacity(origin)
        log(f"the capacity is {capacity:.1f} pages a second")
        cluster.wait_until_idle(60)
        time_checkouts(origin, products, 1, 60)  # fills PHP's code cache
        quiet = time_checkouts(origin, products, min(count, BASELINE_CHECKOUTS), 120)
        log(f"without load: {quiet}")
        if quiet["succeeded"] < 1:
            raise LabError("checkouts fail even without load")
        # The crawler normally ends when its input is closed. The extra time is for the last checkout.
        arguments = [cluster.host, str(OVERLOAD * capacity), str(RAMP_SECONDS + seconds + 180)]
        command = ["ip", "netns", "exec", _GUEST.namespace, sys.executable, "-m", "tests.real_visitors.flood"]
        with subprocess.Popen([*command, *arguments], cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as flood:
            time.sleep(RAMP_SECONDS)
            loaded = time_checkouts(origin, products, count, seconds)
            statuses = json.loads(flood.communicate()[0])
    return {
        "capacity_per_s": round(capacity, 1),
        "crawler": {"rate_per_s": round(OVERLOAD * capacity, 1), "statuses": statuses},
        "without_load": quiet,
        "under_load": loaded,
        "slowdown": {name: round(loaded[name] / quiet[name], 2) for name in ("mean_s", "median_s") if name in loaded},
    }
