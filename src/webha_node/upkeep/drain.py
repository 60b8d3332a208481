"""The virtual IP leaves this node when no request is under way here.

A connection ends with the address that it was made to, so whoever is being answered then gets an error. So the address goes at a moment without
requests; for the last half second new connections are let in by nobody: the kernel of who makes one tries again after a second, and
then finds the next holder (tcp(7), tcp_syn_retries).
"""

import http.client
import re
from collections.abc import Generator
from contextlib import contextmanager

from webha_node import address
from webha_node.commands import run, wait_until
from webha_node.site.serving import reload_apache
from webha_node.upkeep.values import UpkeepError, Values

CALM = 20.0  # seconds that requests under way are waited for, while new ones come in
LAST = 0.5  # the same while none do
LEAVES = 20.0  # until the address is elsewhere
TABLE = "webha_drain"
# The entry goes by itself: whatever becomes of this program, visitors are let in again.
_RULES = """
table ip {table} {{
    set leaving {{ type ipv4_addr; flags timeout; }}
    chain input {{
        type filter hook input priority -10; policy accept;
        ip daddr @leaving tcp dport {{ 80, 443 }} tcp flags & (syn | ack) == syn drop
    }}
}}
add element ip {table} leaving {{ {vip} timeout 5s }}
"""
# mod_status: sending a reply, finishing, logging, closing. While nobody new comes in also reading: a browser's spare connection reads for long.
_ANSWERED, _ALL = "WGLC", "RWGLC"


def busy(port: int, kinds: str = _ANSWERED) -> int:
    """Return how many requests Apache is at, but for this question; none where it does not say."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2)
    try:
        connection.request("GET", "/server-status?auto")
        text = connection.getresponse().read().decode(errors="replace")
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()
    return at_work(text, kinds)


def at_work(text: str, kinds: str = _ANSWERED) -> int:
    """Read mod_status' scoreboard."""
    board = re.search(r"^Scoreboard: (.*)$", text, re.MULTILINE)
    return max(0, sum(board[1].count(one) for one in kinds) - 1) if board else 0


def calm(port: int, seconds: float, kinds: str = _ANSWERED) -> bool:
    """Wait for a moment in which Apache is at no request; whether there was one."""
    return wait_until(lambda: not busy(port, kinds), seconds, 0.02)


@contextmanager
def closed(vip: str) -> Generator[None]:
    """Let no new connection to the address in. Without nft nothing is closed."""
    run("nft", _RULES.format(table=TABLE, vip=vip))
    try:
        yield
    finally:
        run("nft", "delete", "table", "ip", TABLE)


def leave(values: Values) -> None:
    if not address.held(values.vip):
        return
    print(f"{values.vip} goes to another node", flush=True)
    can_reload = run("apache2ctl", "-t").returncode == 0  # a reload with a broken configuration ends Apache
    if not calm(values.health_port, CALM):
        print(f"requests are still under way after {CALM:.0f} s; they end", flush=True)
    with closed(values.vip):
        if can_reload:
            reload_apache()  # ends keep-alive connections, which would go on sending requests
        calm(values.health_port, LAST, _ALL)
        gone = address.left(values.vip, LAST + 3)
    if not gone and not address.left(values.vip, LEAVES):
        raise UpkeepError(f"{values.vip} does not leave this node: no other one takes it over (crm_mon -1rf)")
