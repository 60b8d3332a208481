"""Requests that verify the server against the machine's trusted roots."""

import ssl
import urllib.request
from http.client import HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import NoReturn, cast
from urllib.error import URLError

TIMEOUT_SECONDS = 30
MACOS_ROOTS = Path("/etc/ssl/cert.pem")  # python.org's Python for macOS has no roots, and does not read this file
_NO_ROOTS_MESSAGE = (
    "this Python has no trusted root certificates. On macOS, run 'Install Certificates.command' in Python's folder "
    "under /Applications. Elsewhere, install ca-certificates or set SSL_CERT_FILE"
)


class _HttpsHandler(urllib.request.HTTPSHandler):
    def https_open(self, req: urllib.request.Request) -> HTTPResponse:
        context, folder = ssl.create_default_context(), ssl.get_default_verify_paths().capath
        # OpenSSL reads the certificates in a folder only on demand, so it does not count them.
        if not context.cert_store_stats()["x509"] and not (folder and any(Path(folder).iterdir())):
            if not MACOS_ROOTS.is_file():
                raise URLError(_NO_ROOTS_MESSAGE)
            context.load_verify_locations(MACOS_ROOTS)
        return self.do_open(HTTPSConnection, req, context=context)


class _PlainRequestRefuser(urllib.request.BaseHandler):
    def http_request(self, request: urllib.request.Request) -> NoReturn:
        raise URLError(f"{request.host} would be reached without HTTPS")

    ftp_request = file_request = http_request


def open_url(url: str) -> HTTPResponse:
    """Open an HTTPS URL. Raises OSError, also for a redirect to another scheme."""
    opener = urllib.request.build_opener(_HttpsHandler, _PlainRequestRefuser)
    return cast("HTTPResponse", opener.open(url, timeout=TIMEOUT_SECONDS))


def open_download(url: str, timeout: float) -> HTTPResponse:
    """Open an HTTP or HTTPS URL. Raises OSError."""
    return cast("HTTPResponse", urllib.request.build_opener(_HttpsHandler).open(url, timeout=timeout))
