"""A client with its own cookies, which requests the site by name from one server."""

import gzip
import http.client
import ssl
import time
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from http.cookies import SimpleCookie
from urllib.parse import urlencode

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
_STREAMED_SECONDS = 1.0  # the probe pauses for twice as long


@dataclass(frozen=True)
class Request:
    """One request. ``{name}`` in the path and in header values stands for a variable of the client."""

    path: str
    method: str = "GET"
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    is_chunked: bool = False

    def __str__(self) -> str:
        headers = "".join(f" [{name}: {value[:24]}]" for name, value in self.headers.items())
        return f"{self.method} {self.path[:80]}{headers}{' chunked' * self.is_chunked}"


@dataclass(frozen=True)
class Response:
    """An answer with a decompressed body. Header names are in lower case, and repeated headers are joined."""

    status: int
    headers: Mapping[str, str]
    body: bytes
    is_streamed: bool  # the first bytes came long before the last

    @property
    def text(self) -> str:
        return self.body.decode(errors="replace")


def build_form(path: str, fields: Mapping[str, str]) -> Request:
    return Request(path, "POST", FORM, urlencode(fields).encode())


def build_upload(path: str, fields: Mapping[str, str], name: str, filename: str, content: bytes) -> Request:
    parts = [(f'name="{key}"', value.encode()) for key, value in fields.items()]
    parts.append((f'name="{name}"; filename="{filename}"\r\nContent-Type: application/octet-stream', content))
    body = b"".join(
        f"--cut\r\nContent-Disposition: form-data; {head}\r\n\r\n".encode() + data + b"\r\n" for head, data in parts
    )
    return Request(path, "POST", {"Content-Type": "multipart/form-data; boundary=cut"}, body + b"--cut--\r\n")


@dataclass
class Client:
    """A visitor if it has no ``cookies``; otherwise it keeps those that it gets."""

    address: str
    host: str
    is_secure: bool = False
    cookies: dict[str, str] | None = None
    variables: dict[str, str] = field(default_factory=dict)

    def send(self, request: Request) -> Response:
        headers = {"Host": self.host} | {name: self._fill(value) for name, value in request.headers.items()}
        if self.cookies:
            headers.setdefault("Cookie", "; ".join(f"{name}={value}" for name, value in self.cookies.items()))
        connection = (
            http.client.HTTPSConnection(self.address, timeout=120, context=ssl._create_unverified_context())  # noqa: S323 (the lab's certificates)
            if self.is_secure
            else http.client.HTTPConnection(self.address, timeout=120)
        )
        with closing(connection):
            body = iter([request.body]) if request.is_chunked else request.body
            connection.request(request.method, self._fill(request.path), body, headers)
            answer = connection.getresponse()
            content, first_time = answer.read(1), time.monotonic()
            content += answer.read()
            is_streamed = time.monotonic() - first_time > _STREAMED_SECONDS
        self._keep_cookies(answer.headers.get_all("Set-Cookie", ()))
        if answer.headers["Content-Encoding"] == "gzip" and content and answer.status != http.client.PARTIAL_CONTENT:
            content = gzip.decompress(content)
        joined = {name.lower(): ", ".join(answer.headers.get_all(name)) for name in answer.headers}
        return Response(answer.status, joined, content, is_streamed)

    def _fill(self, text: str) -> str:
        for name, value in self.variables.items():
            text = text.replace(f"{{{name}}}", value)
        return text

    def _keep_cookies(self, lines: list[str]) -> None:
        for line in lines if self.cookies is not None else ():
            for name, cookie in SimpleCookie(line.partition(";")[0]).items():
                self.cookies[name] = cookie.value
