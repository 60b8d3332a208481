"""A customer who keeps placing orders in the WordPress site shop. With WooCommerce, they are real orders."""

import threading
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from shlex import quote

from tests.lab import nodes
from tests.lab.hosted_sites import HOSTS, read_status
from webha_node.system.sites import get_site_root

PAGE = "place-order.php"
_CODE = """<?php
require $_SERVER['DOCUMENT_ROOT'] . '/wp-load.php';
if (isset($_GET['number'])) {
    for ($end = microtime(true) + (float) $_GET['seconds']; microtime(true) < $end;) usleep(50000); // the payment
    $id = function_exists('wc_create_order') ? wc_create_order()->get_id() : 0;
    $post = ['post_type' => 'test_order', 'post_status' => 'private', 'post_title' => $_GET['number'], 'menu_order' => $id];
    echo wp_insert_post($post) ? 'paid' : 'failed';
} elseif (isset($_GET['list'])) {
    echo implode(' ', $wpdb->get_col("SELECT post_title FROM $wpdb->posts WHERE post_type = 'test_order'"));
}
"""  # noqa: E501 (PHP)


def request_page(query: str, *options: str) -> str:
    """Request the order page from outside the nodes."""
    target = ("--connect-to", f"::{nodes.VIP}:", f"http://{HOSTS['shop']}/{PAGE}?{query}")
    return nodes.lab("run", "curl", "-s", "-m", "120", "-X", "POST", *options, *target, check=False)


def list_orders() -> set[str]:
    return set(request_page("list", "-f").split())


@contextmanager
def publish_order_page() -> Iterator[None]:
    """Put the page on the volume, where it outlasts updates and failovers."""
    path = f"{get_site_root(nodes.DOCROOT, 'shop')}/{PAGE}"
    nodes.on("nodoha", f"umask 022; printf %s {quote(_CODE)} > {path}")
    link = f"test -e /var/lib/webha/site@shop/www/{PAGE} && echo linked || :"
    try:
        nodes.wait_until(lambda: all(nodes.everywhere(link).values()), 90, "all nodes serve the order page")
        assert read_status("shop", PAGE) == 200
        yield
    finally:
        nodes.on("nodoha", f"rm -f {path}")


class Customers:
    """The numbers of the orders that the shop has confirmed, and the answers to all others."""

    def __init__(self) -> None:
        self.confirmed: list[str] = []
        self.failures: list[str] = []
        self.stop = threading.Event()

    def order_until_stopped(self, seconds: float) -> None:
        for _ in range(10_000):
            number = uuid.uuid4().hex
            answer = request_page(f"number={number}&seconds={seconds}", "-w", " %{http_code}")
            if answer == "paid 200":
                self.confirmed.append(number)
            else:
                self.failures.append(answer[-100:])
            if self.stop.wait(0.1):
                return


@contextmanager
def place_orders(*durations: float) -> Iterator[Customers]:
    """Keep one customer ordering for each of ``durations``, the seconds that their payments take."""
    customers = Customers()
    threads = [threading.Thread(target=customers.order_until_stopped, args=(seconds,)) for seconds in durations]
    for thread in threads:
        thread.start()
    try:
        nodes.wait_until(lambda: bool(customers.confirmed), 60, "an order is confirmed", 0.1)
        yield customers
    finally:
        customers.stop.set()
        for thread in threads:
            thread.join()
