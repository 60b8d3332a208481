"""Send one HTTPS request with curl, from one of the lab's network namespaces."""

import re
import subprocess
import time
from collections.abc import Mapping
from dataclasses import dataclass

from tests.lab.nodes import VIP


@dataclass(frozen=True)
class Answer:
    """A response. Its status is 0 if it did not arrive completely."""

    status: int
    body: str
    started_at: float  # by the monotonic clock
    first_byte_seconds: float = 0  # without the TLS handshake
    head: str = ""

    def get_header(self, name: str) -> str:
        match = re.search(rf"^{name}: (.*)", self.head, re.IGNORECASE | re.MULTILINE)
        return match[1] if match else ""


class Client:
    """A visitor with its own source address, who keeps the cookies that the server sets."""

    def __init__(self, namespace: str, address: str, origin: str, port: int = 443) -> None:
        self._origin, self._cookies = origin, dict[str, str]()
        self._command = ["nsenter", f"--net=/run/netns/{namespace}", "curl", "-sik", "--compressed", "--noproxy", "*"]
        self._command += ["-m", "60", "--interface", address, "--connect-to", f"::{VIP}:{port}"]
        self._command += ["-w", "\n%{http_code} %{time_pretransfer} %{time_starttransfer}"]

    def request(self, path: str, headers: Mapping[str, str], *options: str, cookies: Mapping[str, str] = {}) -> Answer:
        """Request the path. ``options`` are curl's, and ``cookies`` are sent in addition to the server's."""
        cookie = "; ".join(f"{name}={value}" for name, value in {**cookies, **self._cookies}.items())
        words = [word for name, value in {**headers, "Cookie": cookie}.items() for word in ("-H", f"{name}: {value}")]
        started_at = time.monotonic()
        command = [*self._command, *words, *options, self._origin + path]
        result = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
        if result.returncode:
            return Answer(0, result.stderr, started_at)
        response, _, figures = result.stdout.rpartition("\n")
        head, _, body = response.partition("\n\n")
        status, sent, received = figures.split()
        self._cookies |= re.findall(r"^set-cookie: ([^=]+)=([^;\n]*)", head, re.IGNORECASE | re.MULTILINE)
        return Answer(int(status), body, started_at, float(received) - float(sent), head)
