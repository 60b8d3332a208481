"""A visitor's request from the control machine: ``python -m webha.cloud.visitor URL``.

It prints the response's Server header, or nothing if no response arrives.
"""

import ssl
import sys
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from urllib.parse import urlsplit

TIMEOUT_SECONDS = 15


def request_page(url: str) -> str:
    """Request a front page without a proxy. Any certificate will do, because the site's may not name the address."""
    parts, context = urlsplit(url), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = (
        HTTPSConnection(parts.netloc, timeout=TIMEOUT_SECONDS, context=context)
        if parts.scheme == "https"
        else HTTPConnection(parts.netloc, timeout=TIMEOUT_SECONDS)
    )
    connection.request("GET", "/")
    with connection.getresponse() as response:
        return response.getheader("Server", "")


if __name__ == "__main__":
    with suppress(OSError, HTTPException):
        print(request_page(sys.argv[1]))
