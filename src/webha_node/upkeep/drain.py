"""Move the virtual IP away from this node at a moment when no request is in progress.

A connection breaks when its address moves, and the client then gets an error. The address is therefore moved when
Apache is idle. For the last half second, new connections are dropped. The client's kernel retries after one second, and
then reaches the new active node (tcp(7), tcp_syn_retries).
"""

import http.client
import re
from collections.abc import Generator
from contextlib import contextmanager

from webha_node.system import vip
from webha_node.system.commands import run, wait_until
from webha_node.upkeep.values import UpkeepError, Values
from webha_node.web import object_cache
from webha_node.web.apache import reload_apache

JOB_TIMEOUT_SECONDS = 30.0  # to wait for the jobs that the move would stop (templates/vip/cache-agent.sh.j2)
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
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
    try:
        connection.request("GET", "/server-status?auto")
        text = connection.getresponse().read().decode(errors="replace")
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()
    return count_busy_workers(text, states)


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


def drain_virtual_ip(values: Values, final_seconds: float = FINAL_DRAIN_SECONDS) -> None:
    if not vip.is_vip_local(values.vip):
        return
    print(f"{values.vip} moves to another node", flush=True)
    if not wait_until(lambda: not object_cache.has_running_jobs(), JOB_TIMEOUT_SECONDS, 0.5):
        print(f"cron, wp or drush is still running after {JOB_TIMEOUT_SECONDS:.0f} s, and is stopped", flush=True)
    can_reload = run("apache2ctl", "-t").returncode == 0  # a reload with a broken configuration stops Apache
    if not wait_until_idle(values.health_port, IDLE_TIMEOUT_SECONDS):
        print(f"requests are still running after {IDLE_TIMEOUT_SECONDS:.0f} s, and may be aborted", flush=True)
    with block_new_connections(values.vip, values.vip6, BLOCK_SECONDS + int(final_seconds)):
        if can_reload:
            reload_apache()  # closes keep-alive connections, which would keep sending requests
        wait_until_idle(values.health_port, final_seconds, _ALL_BUSY_STATES)
        has_moved = vip.hand_over_vip(values.vip, FINAL_DRAIN_SECONDS + 3)
    if not has_moved and not vip.hand_over_vip(values.vip, VIP_MOVE_TIMEOUT_SECONDS):
        raise UpkeepError(
            f"the virtual IP {values.vip} does not leave this node: no other one takes it over (crm_mon -1rf)"
        )
    vip.wait_for_balancer(values.grace)
