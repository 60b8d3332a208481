"""An SNTP server (RFC 4330) that serves the host's time to VM nodes.

It is needed because QEMU's hardware clock has a resolution of one second.
"""

import socket
import struct
import time

from lab.layout import GATEWAY

_PORT, _PACKET_BYTES = 123, 48
_SECONDS_BEFORE_1970 = 2_208_988_800


def build_reply(request: bytes) -> bytes:
    """Return the reply of a stratum 1 server, in the client's protocol version."""
    now = struct.pack("!Q", int((time.time() + _SECONDS_BEFORE_1970) * 2**32) % 2**64)
    header = struct.pack("!BBBbII4s", request[0] & 0x38 | 4, 1, request[2], -10, 0, 0, b"LOCL")
    return header + now + request[40:48] + now + now  # reference, origin, receive and transmit time


def main() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((GATEWAY, _PORT))
        while True:
            request, client = server.recvfrom(1024)
            if len(request) >= _PACKET_BYTES:
                server.sendto(build_reply(request), client)


if __name__ == "__main__":
    main()
