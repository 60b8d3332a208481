"""Test packets that another node's kernel answers, and that no daemon sees (decision 0051).

A TCP SYN gets a SYN-ACK from an open port and a reset from a closed one, also if it is padded (RFC 9293, 3.10.7). The
local kernel resets the half-open connection. A real connection would be logged, and would break a state transfer.
"""

import ctypes
import os
import select
import socket
import struct
import time
from collections.abc import Collection, Iterable
from contextlib import ExitStack, suppress
from typing import NamedTuple

HEADER_BYTES = 40  # IP and TCP, without options
ATTEMPTS, ATTEMPT_SECONDS = 8, 0.125
_SYN, _RST = 0x02, 0x04
_IP_MTU_DISCOVER, _IP_PMTUDISC_DO, _IP_MTU, _SO_ATTACH_FILTER = 10, 2, 14, 26  # ip(7) and socket(7)
# A raw socket gets a copy of all TCP traffic. This BPF program, "tcp[13] & (SYN | RST) != 0", keeps only the answers.
_ANSWER_FILTER = ((0xB1, 0, 0, 0), (0x50, 0, 0, 13), (0x45, 0, 1, _SYN | _RST), (0x06, 0, 0, 128), (0x06, 0, 0, 0))
_GREETING = b"pyinfra-webha checks this path"


class Syn(NamedTuple):
    port: int
    size: int = HEADER_BYTES  # of the IP packet


class Answer(NamedTuple):
    is_open: bool
    seconds: float
    mtu: int | None  # what an open port announces as its largest packet


def read_route_mtu(address: str) -> int:
    """Return the largest packet that the kernel would send to ``address``. A router's ICMP message lowers it."""
    with socket.socket(type=socket.SOCK_DGRAM) as route:
        route.connect((address, 9))  # sends nothing
        return route.getsockopt(socket.IPPROTO_IP, _IP_MTU)


def send_syns(address: str, syns: Iterable[Syn], attempts: int = ATTEMPTS) -> dict[Syn, Answer]:
    """Send each packet until it is answered, and return the answers. Raises OSError."""
    unanswered, answers = dict.fromkeys(syns), dict[Syn, Answer]()
    sent: dict[tuple[int, int], tuple[Syn, float]] = {}  # by remote and local port
    with ExitStack() as stack:
        raw = stack.enter_context(socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_TCP))
        _connect_raw_socket(raw, address)
        source = raw.getsockname()[0]
        for _ in range(attempts):
            for syn in unanswered:
                reservation = stack.enter_context(socket.socket())  # keeps other programs from using the local port
                reservation.bind((source, 0))
                local_port = reservation.getsockname()[1]
                segment = _build_segment(source, address, local_port, syn)
                sent[syn.port, local_port] = syn, time.monotonic()
                raw.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)  # discards an earlier packet's ICMP error
                with suppress(OSError):  # a local firewall may refuse it
                    raw.send(segment)
            deadline = time.monotonic() + ATTEMPT_SECONDS
            while unanswered and select.select([raw], [], [], max(0, deadline - time.monotonic()))[0]:
                with suppress(OSError, KeyError, struct.error):  # an ICMP error, or another program's connection
                    segment = _strip_ip_header(raw.recv(128))
                    syn, sent_at = sent[struct.unpack_from("!HH", segment)]
                    del unanswered[syn]
                    answers[syn] = _parse_answer(segment, time.monotonic() - sent_at)
    return answers


def _connect_raw_socket(raw: socket.socket, address: str) -> None:
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in _ANSWER_FILTER))
    raw.setsockopt(
        socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HP", len(_ANSWER_FILTER), ctypes.addressof(program))
    )
    raw.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_DO)
    raw.settimeout(0)
    raw.connect((address, 0))


def _build_segment(source: str, target: str, local_port: int, syn: Syn) -> bytes:
    header = struct.pack("!HH4sIBBH", local_port, syn.port, os.urandom(4), 0, 5 << 4, _SYN, 64240)
    length = syn.size - HEADER_BYTES // 2
    summed = (
        socket.inet_aton(source) + socket.inet_aton(target) + struct.pack("!HH", socket.IPPROTO_TCP, length) + header
    )
    checksum = -int.from_bytes(summed) % 0xFFFF  # RFC 1071; the zeros that follow add nothing
    return (header + checksum.to_bytes(2)).ljust(length, b"\0")


def _strip_ip_header(packet: bytes) -> bytes:
    return packet[4 * (packet[0] & 15) :]


def _parse_answer(segment: bytes, seconds: float) -> Answer:
    has_mss = segment[20:22] == b"\x02\x04"  # Linux sends this option first (tcp_options_write)
    return Answer(bool(segment[13] & _SYN), seconds, int.from_bytes(segment[22:24]) + HEADER_BYTES if has_mss else None)


def exchange_datagrams(source: str, addresses: Collection[str], port: int, seconds: float) -> set[str]:
    """Send UDP packets from and to ``port``, as Corosync does, and return the addresses from which some arrive.

    The other nodes must do the same meanwhile. A raw socket works beside Corosync, and gets what passes the firewall.
    """
    datagram = struct.pack("!HHHH", port, port, 8 + len(_GREETING), 0) + _GREETING
    heard, deadline = set[str](), time.monotonic() + seconds
    with socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_UDP) as raw:
        raw.bind((source, 0))
        while time.monotonic() < deadline:
            for address in addresses:
                with suppress(OSError):
                    raw.sendto(datagram, (address, 0))
            round_end = time.monotonic() + ATTEMPT_SECONDS
            while (remaining := round_end - time.monotonic()) > 0 and select.select([raw], [], [], remaining)[0]:
                packet, (sender, _) = raw.recvfrom(128)
                if _strip_ip_header(packet)[8:] == _GREETING:
                    heard.add(sender)
            if heard.issuperset(addresses):  # they all listen now, and get a few more packets
                deadline = min(deadline, time.monotonic() + ATTEMPTS * ATTEMPT_SECONDS)
    return heard
