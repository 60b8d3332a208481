"""Move the virtual IP away from this node at a moment when no request is in progress.

A connection breaks when its address moves, and the client then gets an error. The address is therefore moved when
Apache is idle, after the site's jobs and long requests have finished. While the last requests finish, new connections
are dropped. The client's kernel retries after a second or more, and then reaches the new active node (tcp(7)).
"""

import http.client
import os
import re
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from webha_node.system import vip
from webha_node.system.commands import run, wait_until
from webha_node.system.files import write_atomically
from webha_node.system.reachability import fetch_http
from webha_node.upkeep.values import UpkeepError, Values
from webha_node.web import fpm
from webha_node.web.apache import reload_apache
from webha_node.web.processes import has_running_jobs

JOB_TIMEOUT_SECONDS = 900.0  # to wait for the jobs and long requests that the move would end
PHP_DRAIN_SECONDS = 30  # to wait for PHP's last requests while new connections are dropped
DRAIN_PID_FILE = Path("/run/webha/draining")  # no cron job starts while this process runs
IDLE_TIMEOUT_SECONDS = 20.0  # to wait for requests to finish while new ones are still accepted
FINAL_DRAIN_SECONDS = 0.5  # to wait for requests to finish while new connections are dropped
REMOUNT_DRAIN_SECONDS = 3.0  # the same before a remount, because the restarted bricks slow the pages down
BLOCK_SECONDS = 5  # covers the move itself
VIP_MOVE_TIMEOUT_SECONDS = 20.0  # for the address to leave this node
NFT_TABLE = "webha_drain"
# The set element expires by itself, so visitors are let in again even if this program dies.
_NFT_RULES = """
table {family} {table} {{
    set leaving {{ type {address_type}; flags timeout; }}
    chain input {{
        type filter hook input priority -10; policy accept;
        {family} daddr @leaving tcp dport {{ 80, 443 }} tcp flags & (syn | ack) == syn drop
    }}
}}
add element {family} {table} leaving {{ {vip} timeout {seconds}s }}
"""
# mod_status scoreboard states: sending a reply (W), finishing (G), logging (L) and closing (C). Reading (R) counts only
# while new connections are dropped, because a browser's spare connection stays in that state for a long time.
_RESPONDING_STATES, _ALL_BUSY_STATES = "WGLC", "RWGLC"


def count_active_requests(port: int, states: str = _RESPONDING_STATES) -> int:
    """Return how many requests Apache is handling besides this query, or 0 if it does not answer."""
    try:
        _, body = fetch_http("127.0.0.1", port, "/server-status?auto", seconds=2)
    except (OSError, http.client.HTTPException):
        return 0
    return count_busy_workers(body.decode(errors="replace"), states)


def count_busy_workers(text: str, states: str = _RESPONDING_STATES) -> int:
    """Count the workers in the given states on mod_status's scoreboard, minus the one that served it."""
    scoreboard = re.search(r"^Scoreboard: (.*)$", text, re.MULTILINE)
    return max(0, sum(scoreboard[1].count(state) for state in states) - 1) if scoreboard else 0


def wait_until_idle(port: int, seconds: float, states: str = _RESPONDING_STATES) -> bool:
    """Wait for a moment when Apache is handling no request; return False on timeout."""
    return wait_until(lambda: not count_active_requests(port, states), seconds, 0.02)


@contextmanager
def block_new_connections(vip: str, vip6: str | None = None, seconds: int = BLOCK_SECONDS) -> Generator[None]:
    """Drop new HTTP and HTTPS connections to the virtual IPs while the context is active.

    Nothing is blocked if nft is not installed.
    """
    blocked = [("ip", "ipv4_addr", vip), *([("ip6", "ipv6_addr", vip6)] if vip6 else [])]
    for family, address_type, address in blocked:
        fields = {"family": family, "address_type": address_type, "vip": address, "seconds": seconds}
        run("nft", _NFT_RULES.format(table=NFT_TABLE, **fields))
    try:
        yield
    finally:
        for family, _, _ in blocked:
            run("nft", "delete", "table", family, NFT_TABLE)


def drain_before_remount(values: Values) -> str:
    drain_virtual_ip(values, REMOUNT_DRAIN_SECONDS)
    return ""


def _wait_for_running_work() -> set[str]:
    """Wait for cron, wp, drush and the requests that PHP runs now. Return those requests that have not finished."""
    requests = set(fpm.list_connections()) - {"0"}  # a waiting connection has no ID yet

    def is_finished() -> bool:
        requests.intersection_update(fpm.list_connections())
        return not requests and not has_running_jobs()

    if not wait_until(is_finished, 2, 0.1):
        print("waiting for the site's running jobs and requests", flush=True)
        if not wait_until(is_finished, JOB_TIMEOUT_SECONDS, 0.2):
            print(f"those that still run after {JOB_TIMEOUT_SECONDS / 60:.0f} minutes are ended", flush=True)
    return requests


def drain_virtual_ip(values: Values, final_seconds: float = FINAL_DRAIN_SECONDS) -> None:
    if not vip.is_vip_local(values.vip):
        return
    print(f"{values.vip} moves to another node", flush=True)
    write_atomically(DRAIN_PID_FILE, str(os.getpid()), 0o644)
    try:
        _move_address(values, final_seconds, _wait_for_running_work())
    finally:
        DRAIN_PID_FILE.unlink(missing_ok=True)


def _move_address(values: Values, final_seconds: float, endless_requests: set[str]) -> None:
    can_reload = run("apache2ctl", "-t").returncode == 0  # a reload with a broken configuration stops Apache
    wait_until_idle(values.health_port, IDLE_TIMEOUT_SECONDS)
    with block_new_connections(values.vip, values.vip6, BLOCK_SECONDS + PHP_DRAIN_SECONDS + int(final_seconds)):
        if can_reload:
            reload_apache()  # closes keep-alive connections, which would keep sending requests
        wait_until(lambda: endless_requests.issuperset(fpm.list_connections()), PHP_DRAIN_SECONDS, 0.02)
        wait_until_idle(values.health_port, final_seconds, _ALL_BUSY_STATES)
        has_moved = vip.hand_over_vip(values.vip, FINAL_DRAIN_SECONDS + 3)
    if not has_moved and not vip.hand_over_vip(values.vip, VIP_MOVE_TIMEOUT_SECONDS):
        raise UpkeepError(
            f"the virtual IP {values.vip} does not leave this node: no other one takes it over (crm_mon -1rf)"
        )
    vip.wait_for_balancer(values.grace)
