"""Poll which release is served through the virtual IP, ten times a second, until standard input ends.

It runs in the visitor's namespace and requests a test page that prints Drupal's version. Prints JSON: the sequence of
releases, with the seconds of each.
"""

import http.client
import json
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from tests.lab.nodes import DOCROOT, VIP, on

PAGE = "webha-version.php"
MIN_PERIOD = 2.0  # seconds; a shorter period between two others counts as mixed versions
TEXT = "<?php require __DIR__ . '/core/lib/Drupal.php'; header('Cache-Control: no-store'); echo Drupal::VERSION;"


@contextmanager
def install_version_page() -> Iterator[None]:
    """Install the version page in the docroot during the block."""
    on("nodoha", f"cat > {DOCROOT}/{PAGE} <<'END'\n{TEXT}\nEND")
    try:
        yield
    finally:
        on("nodoha", f"rm -f {DOCROOT}/{PAGE}")


def group_by_version(responses: Sequence[tuple[float, str]]) -> list[tuple[str, float]]:
    """Return the sequence of served versions, each with the seconds from its first to its last response.

    Failed requests are ignored.
    """
    periods: list[tuple[str, float, float]] = []
    for moment, version in responses:
        if not version:
            continue
        if periods and periods[-1][0] == version:
            periods[-1] = (version, periods[-1][1], moment)
        else:
            periods.append((version, moment, moment))
    return [(version, round(last - first, 2)) for version, first, last in periods]


def find_mixed_periods(periods: Sequence[tuple[str, float]]) -> list[tuple[str, float]]:
    """Return the versions that were served only briefly between two others."""
    return [period for period in periods[1:-1] if period[1] < MIN_PERIOD]


def request_version() -> str:
    """Return the served version, or "" if the request fails."""
    connection = http.client.HTTPConnection(VIP, timeout=2)
    try:
        connection.request("GET", f"/{PAGE}")
        response = connection.getresponse()
        body = response.read(40).decode("ascii", "replace")
    except OSError, http.client.HTTPException:
        return ""
    else:
        return body if response.status == http.client.OK else ""
    finally:
        connection.close()


def main() -> dict[str, Any]:
    """Poll until standard input ends."""
    ended = threading.Event()

    def wait() -> None:
        sys.stdin.read()
        ended.set()

    threading.Thread(target=wait, daemon=True).start()
    responses = []
    while not ended.wait(0.1):
        responses.append((time.monotonic(), request_version()))
    periods = group_by_version(responses)
    return {"served": periods, "mixed": find_mixed_periods(periods)}


if __name__ == "__main__":
    print(json.dumps(main()))
