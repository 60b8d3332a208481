"""Simulated visitors of a real Drupal: readers, and an editor who saves articles.

It runs in the visitor's namespace until its standard input ends, and then prints the results as JSON.
"""

import http.client
import json
import random
import re
import sys
import threading
import time
from urllib.parse import urlencode

from tests.lab.nodes import VIP

TIMEOUT = 60.0  # seconds for an answer
CLOSED, BAD = 503, 500
ARTICLE_COUNT = 200  # articles


class Traffic:
    """The times of successful responses, the failed requests, and the titles of acknowledged articles."""

    def __init__(self) -> None:
        """Start without any requests."""
        self.ended = threading.Event()
        self.good: list[float] = []
        self.closed: list[float] = []
        self.failed: dict[str, int] = {}
        self.asked = 0
        self.written: list[str] = []
        self.since = int(time.time())  # makes this run's titles unique
        self.waited = 0.0  # seconds, the longest that a writer waited for an acknowledged write

    def read(self) -> None:
        """Read the front page and articles, one after the other."""
        while not self.ended.is_set():
            path = "/" if random.random() < 0.5 else f"/node/{random.randint(1, ARTICLE_COUNT)}"  # noqa: S311 (as visitors do)
            self._record_status(self._request("GET", path)[0])
            time.sleep(0.1)

    def write(self) -> None:
        """Save one article a second, and log in again if the session is lost."""
        cookie, number = "", 0
        while not self.ended.is_set():
            begin = time.monotonic()
            cookie = cookie or self._log_in()
            status, _, form = self._request("GET", "/node/add/article", cookie=cookie)
            tokens = dict(re.findall(r'name="(form_build_id|form_token)" value="([^"]+)"', form))
            if status == http.client.OK and len(tokens) == 2:
                number += 1
                fields = {
                    "title[0][value]": f"write-{self.since}-{number}",
                    "form_id": "node_article_form",
                    "op": "Save",
                    "status[value]": "1",
                    **tokens,
                }
                status, headers, _ = self._request("POST", "/node/add/article", fields, cookie)
                if status in (302, 303) and "/node/" in headers.get("location", ""):
                    self.written.append(f"write-{self.since}-{number}")
                    self.waited = max(self.waited, time.monotonic() - begin)
            elif status != CLOSED:
                cookie = ""
            time.sleep(1)

    def _log_in(self) -> str:
        status, _, form = self._request("GET", "/user/login")
        match = re.search(r'name="form_build_id" value="([^"]+)"', form)
        if status != http.client.OK or match is None:
            return ""
        fields = {
            "name": "writer",
            "pass": "writer",
            "form_build_id": match[1],
            "form_id": "user_login_form",
            "op": "Log in",
        }
        _, headers, _ = self._request("POST", "/user/login", fields)
        return headers.get("set-cookie", "").partition(";")[0]

    def _record_status(self, status: int) -> None:
        self.asked += 1
        if status == CLOSED:
            self.closed.append(time.monotonic())
        elif status == 0 or status >= BAD:
            self.failed[str(status)] = self.failed.get(str(status), 0) + 1
        else:
            self.good.append(time.monotonic())

    def _request(
        self, method: str, path: str, fields: dict[str, str] | None = None, cookie: str = ""
    ) -> tuple[int, dict[str, str], str]:
        headers = {"Cookie": cookie} if cookie else {}
        if fields:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        connection = http.client.HTTPConnection(VIP, timeout=TIMEOUT)
        try:
            connection.request(method, path, urlencode(fields) if fields else None, headers)
            response = connection.getresponse()
            text = response.read().decode("utf-8", "replace")
            return response.status, {key.lower(): value for key, value in response.getheaders()}, text
        except OSError, http.client.HTTPException:
            return 0, {}, ""
        finally:
            connection.close()

    def summary(self) -> dict[str, object]:
        """Return the results. Times are in seconds."""
        gaps = [after - before for before, after in zip(self.good, self.good[1:], strict=False)]
        return {
            "asked": self.asked,
            "failed": self.failed,
            "gap_s": round(max(gaps, default=0.0), 2),
            "closed_s": round(self.closed[-1] - self.closed[0], 2) if self.closed else 0.0,
            "written": self.written,
            "writes": len(self.written),
            "write_waited_s": round(self.waited, 2),
        }


def main() -> None:
    """Read and write until standard input ends."""
    traffic = Traffic()
    threads = [threading.Thread(target=work) for work in (traffic.read, traffic.read, traffic.write)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    traffic.ended.set()
    for thread in threads:
        thread.join()
    print(json.dumps(traffic.summary()))


if __name__ == "__main__":
    main()
