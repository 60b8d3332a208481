"""A background client that requests the site continuously during a test."""

import threading
import time

from lab.patience import scale_timeout
from tests.lab.nodes import VIP, lab


class Client:
    """Requests the page about twenty times a second, and counts the requests with a 5xx status or no response."""

    def __init__(self, scheme: str = "http", path: str = "/", curl_options: str = "") -> None:
        self.sent, self.failed, self._stopped = 0, 0, threading.Event()
        self.statuses: set[str] = set()
        self._arguments = f"{curl_options} {scheme}://{VIP}{path}"
        self._thread = threading.Thread(target=self._send_requests)

    def _send_requests(self) -> None:
        while not self._stopped.is_set():
            output = lab(
                "run",
                "sh",
                "-c",
                (
                    f"for i in 1 2 3 4 5 6 7 8 9 10; do curl -sk -o /dev/null -m {scale_timeout(5)} -w "
                    f"'%{{http_code}} ' {self._arguments}; sleep {scale_timeout(0.04)}; done"
                ),
                check=False,
            )
            self.sent += 10
            self.statuses.update(output.split())
            self.failed += 10 - sum("200" <= status < "500" for status in output.split())

    def _wait_for_requests(self, count: int) -> None:
        """Wait for that many requests, so that the client is active before and after even a short event."""
        while self.sent < count and self._thread.is_alive():
            time.sleep(0.05)

    def __enter__(self) -> Client:
        self._thread.start()
        self._wait_for_requests(10)
        return self

    def __exit__(self, *_: object) -> None:
        time.sleep(1)
        self._wait_for_requests(self.sent + 10)
        self._stopped.set()
        self._thread.join()
