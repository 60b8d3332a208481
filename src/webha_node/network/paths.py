"""Measure the paths from this node to the others: blocked ports, the largest packet, and the round-trip time."""

import errno
import re
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from webha_node.network import packets
from webha_node.network.packets import Syn, send_syns
from webha_node.system.commands import capture_stdout
from webha_node.system.reachability import GUARD_PORT

SLOW_MILLISECONDS = 15.0  # half as much again as the supported distance
GLUSTERD_CONF_PATH = Path("/etc/glusterfs/glusterd.vol")
# The listening ports come first, because their answers name the other node's MTU.
_LISTENING_PORTS, _OTHER_PORTS = (24007, 4567), (4568, 4444, GUARD_PORT)
_BRICK_PORT_OPTIONS = {"base-port": 49152, "max-port": 60999}
_SMALL_PACKET_BYTES = 576  # every network carries these
_SIZES_PER_ROUND = 32


@dataclass(frozen=True)
class PathReport:
    """The result of measuring the path to one node."""

    blocked_ports: Sequence[str] = ()
    milliseconds: float | None = None  # None if nothing was answered
    mtu: int = 0  # as configured
    carried_bytes: int | None = None  # the largest packet that arrives, if that is less than the MTU
    is_udp_received: bool = True  # concerns the opposite direction


def measure_paths(addresses: Mapping[str, str], render_port: int) -> dict[str, PathReport]:
    """Return the report for each of the named nodes. ``render_port`` is 0 if it is unused. Raises OSError."""
    ports = {port: str(port) for port in (*_LISTENING_PORTS, *_OTHER_PORTS, render_port) if port}
    first, last = read_brick_port_range()
    ports |= dict.fromkeys((first, last), f"{first}-{last}")
    with ThreadPoolExecutor() as pool:
        return dict(
            zip(addresses, pool.map(lambda address: measure_path(address, ports), addresses.values()), strict=True)
        )


def read_brick_port_range() -> list[int]:
    options = {}
    with suppress(OSError):
        options = dict(re.findall(r"(?m)^\s*option\s+(\S+)\s+(\d+)", GLUSTERD_CONF_PATH.read_text(errors="replace")))
    return [int(options.get(name, default)) for name, default in _BRICK_PORT_OPTIONS.items()]


def measure_path(address: str, ports: Mapping[int, str]) -> PathReport:
    """Measure one path. ``ports`` has the name that each port gets in the report."""
    try:
        answers = {syn.port: answer for syn, answer in send_syns(address, map(Syn, ports)).items()}
    except OSError as error:
        if error.errno not in (errno.ENETUNREACH, errno.EHOSTUNREACH, errno.EINVAL, errno.EACCES):  # ip-route(8), types
            raise
        answers = {}
    passing = [port for port in ports if port in answers and (answers[port].is_open or not _is_rejected(address, port))]
    blocked = tuple(dict.fromkeys(ports[port] for port in sorted(ports) if port not in passing))
    if not answers:
        return PathReport(blocked)
    port = next(port for port in ports if port in answers)
    seconds = min(answer.seconds for answer in answers.values())
    for _ in range(packets.ATTEMPTS):  # a busy node reads its answers late
        if 1000 * seconds > SLOW_MILLISECONDS:
            seconds = min([seconds, *(answer.seconds for answer in send_syns(address, [Syn(port)], 1).values())])
    announced = [answer.mtu for answer in answers.values() if answer.mtu]
    mtu = min([packets.read_route_mtu(address), *announced])
    carried = _find_largest_packet(address, port, mtu)
    mtu = min(mtu, packets.read_route_mtu(address))  # a router that reports its limit does no harm
    return PathReport(blocked, round(1000 * seconds, 1), mtu, carried if carried < mtu else None)


def _is_rejected(address: str, port: int) -> bool:
    """Return True if a port's reset comes from a firewall, which shows in an older connection that is still open."""
    if port not in _LISTENING_PORTS:
        return False
    if not capture_stdout("ss", "-Htn", "state", "established", "dst", f"{address}:{port}"):
        return False
    return not any(answer.is_open for answer in send_syns(address, [Syn(port)]).values())  # it may have just started


def _find_largest_packet(address: str, port: int, mtu: int) -> int:
    """Return the size of the largest packet that arrives, or ``mtu`` if a firewall drops every padded SYN."""
    if send_syns(address, [Syn(port, mtu)]) or not send_syns(address, [Syn(port, _SMALL_PACKET_BYTES)], 3):
        return mtu
    largest, gap = _SMALL_PACKET_BYTES, mtu - _SMALL_PACKET_BYTES
    while gap > 1 and largest < mtu:
        step = -(-gap // _SIZES_PER_ROUND)
        sizes = [*range(largest + step, min(largest + gap, mtu), step), mtu]
        answered = send_syns(address, (Syn(port, size) for size in sizes), 3)
        largest = max([largest, *(syn.size for syn in answered)])
        gap = step
    return largest
