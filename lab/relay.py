"""The process that delays or drops the frames which lab/paths.py diverts to its TAP device.

Frames keep their virtio header, so that the kernel need not split large TCP writes, and bulk transfers stay fast.
"""

import fcntl
import heapq
import itertools
import os
import random
import select
import struct
import time
from contextlib import suppress

from lab import paths

# From linux/if_tun.h and linux/virtio_net.h
_TUNSETIFF, _TUNSETOFFLOAD = 0x400454CA, 0x400454D0
_TAP_WITH_VIRTIO_HEADER, _CHECKSUMS_AND_TSO = 0x5002, 0x0F
_ETHERNET_START, _IP_START = 10, 24


def compute_packet_size(frame: bytes) -> int:
    """Return the size of the largest IP packet that this frame would become on a wire."""
    size, segment_size = len(frame) - _IP_START, int(struct.unpack_from("=H", frame, 4)[0])
    if not segment_size:
        return size
    ip_header = 4 * (frame[_IP_START] & 15)
    return min(size, ip_header + 4 * (frame[_IP_START + ip_header + 12] >> 4) + segment_size)


def relay_forever(tap: int, conditions: paths.Conditions) -> None:
    """Write each frame back when it is due. The frames of one path keep their order, as in a switch's queue."""
    path_by_macs = {
        bytes.fromhex(f"{paths.MACS[target]}{paths.MACS[source]}".replace(":", "")): path
        for (source, target), path in conditions.list_paths().items()
    }
    queue: list[tuple[float, int, bytes]] = []
    last_due, numbers = dict.fromkeys(path_by_macs, 0.0), itertools.count()
    while True:
        if select.select([tap], [], [], max(0, queue[0][0] - time.monotonic()) if queue else None)[0]:
            frame = os.read(tap, 70_000)
            macs = frame[_ETHERNET_START : _ETHERNET_START + 12]
            if (path := path_by_macs.get(macs)) and not 0 < path.mtu < compute_packet_size(frame):
                round_trip_ms = path.delay + random.uniform(-path.jitter, path.jitter)  # noqa: S311 (no secret)
                last_due[macs] = max(last_due[macs], time.monotonic() + round_trip_ms / 2000)
                heapq.heappush(queue, (last_due[macs], next(numbers), frame))
        while queue and queue[0][0] <= time.monotonic():
            with suppress(OSError):
                os.write(tap, heapq.heappop(queue)[2])


def main() -> None:
    with suppress(OSError):  # otherwise, load on the nodes adds to the delay
        os.nice(-20)
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH22x", paths.TAP.encode(), _TAP_WITH_VIRTIO_HEADER))
    fcntl.ioctl(tap, _TUNSETOFFLOAD, _CHECKSUMS_AND_TSO)
    relay_forever(tap, paths.read_conditions())


if __name__ == "__main__":
    main()
