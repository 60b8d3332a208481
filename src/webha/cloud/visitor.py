"""A visitor's request from the control machine: ``python -m webha.cloud.visitor URL [ADDRESS...]``.

It prints an :class:`Outcome`. The addresses are other floating IPs, whose SSH port shows that they can be reached.
"""

import socket
import ssl
import sys
from contextlib import suppress
from enum import StrEnum, auto
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit

TIMEOUT_SECONDS = 15


class Outcome(StrEnum):
    SERVED = auto()
    SILENT = auto()  # although this machine reaches the network of the floating IPs
    UNREACHABLE = auto()  # nothing shows that this machine reaches that network


def is_served(url: str) -> bool:
    """Return True if Apache answers, and not a proxy on the way. The site's certificate may not name the address."""
    parts, context = urlsplit(url), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = (
        HTTPSConnection(parts.netloc, timeout=TIMEOUT_SECONDS, context=context)
        if parts.scheme == "https"
        else HTTPConnection(parts.netloc, timeout=TIMEOUT_SECONDS)
    )
    with suppress(OSError, HTTPException):
        connection.request("GET", "/")
        with connection.getresponse() as response:
            return response.getheader("Server", "").startswith("Apache")
    return False


def visit(url: str, *neighbours: str) -> Outcome:
    if is_served(url):
        return Outcome.SERVED
    for neighbour in neighbours:
        with suppress(OSError), socket.socket(type=socket.SOCK_DGRAM) as route:
            route.connect((urlsplit(url).netloc, 9))  # sends nothing, but fails without a route
            socket.create_connection((neighbour, 22), 3).close()
            return Outcome.SILENT
    return Outcome.UNREACHABLE


if __name__ == "__main__":
    print(visit(*sys.argv[1:]))
