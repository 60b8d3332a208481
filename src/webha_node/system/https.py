"""Requests that never fall back to plain HTTP."""

import urllib.request
from http.client import HTTPResponse
from typing import NoReturn, cast
from urllib.error import URLError

TIMEOUT_SECONDS = 30


class _PlainRequestRefuser(urllib.request.BaseHandler):
    def http_request(self, request: urllib.request.Request) -> NoReturn:
        raise URLError(f"{request.host} would be reached without HTTPS")

    ftp_request = file_request = http_request


def open_url(url: str) -> HTTPResponse:
    """Open an HTTPS URL. Raises OSError, also for a redirect to another scheme."""
    return cast("HTTPResponse", urllib.request.build_opener(_PlainRequestRefuser).open(url, timeout=TIMEOUT_SECONDS))
