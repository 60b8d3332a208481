"""A client that makes the site save a file and a matching row twenty times a second.

Run it as ``python -m tests.faults.saving_client [HOST RATE]`` in the lab's network. When its standard input ends, it
prints JSON: the acknowledged and the deleted names, the number of failed requests, the longest wait, and the time of
the 503s.
"""

import http.client
import json
import socket
import ssl
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from subprocess import PIPE, Popen
from typing import Any

from tests.lab.nodes import DOCROOT, ROOT, VIP, everywhere, on, wait_until
from webha_node.site import webroot

PAGE = "webha-saving.php"
FOLDER = f"{DOCROOT}/sites/default/files/saving"
RATE, WORKERS = 20, 4


class SavingClient:
    """The client's requests and their results."""

    def __init__(self, host: str = "", rate: int = RATE) -> None:
        """Start without any requests. With a ``host``, they go to that site over HTTPS."""
        self.host, self.rate = host, rate
        self.closed_at: list[float] = []
        self.ended = threading.Event()
        self.saved: list[str] = []
        self.gone: list[str] = []
        self.tried: list[str] = []
        self.log: list[tuple[float | str, ...]] = []
        self.failed = 0
        self.waits: list[float] = []

    def save(self, worker: int) -> None:
        """Send save requests one at a time, at this worker's share of the rate."""
        time.sleep(worker / self.rate)
        number, begin = 0, time.monotonic()
        prefix = f"w{worker}-{int(time.time())}"
        while not self.ended.is_set():
            number += 1
            name = f"{prefix}-{number}"
            self.tried.append(name)
            sent_at, since = time.time(), time.monotonic()
            status, body = _request(f"/{PAGE}?name={name}", self.host)
            self.waits.append(time.monotonic() - since)
            words = body.replace(",", "").split()
            if status == http.client.OK and words[:2] == ["saved", name]:
                self.saved.append(name)
                self.gone += words[3:4]
                self.log.append((sent_at, time.time(), name, *words[3:4]))
            else:
                self.failed += 1
                if status == http.client.SERVICE_UNAVAILABLE:
                    self.closed_at.append(since)
            time.sleep(max(0.0, begin + number * WORKERS / self.rate - time.monotonic()))


def _request(path: str, host: str) -> tuple[int, str]:
    connection = http.client.HTTPConnection(VIP, timeout=30)
    try:
        if host:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection.sock = context.wrap_socket(socket.create_connection((VIP, 443), 30), server_hostname=host)
        connection.request("GET", path, headers={"Host": host or VIP})
        response = connection.getresponse()
        return response.status, response.read().decode("utf-8", "replace")
    except OSError, http.client.HTTPException:
        return 0, ""
    finally:
        connection.close()


@contextmanager
def run_saving_client(result: dict[str, Any], host: str = "", rate: int = RATE) -> Iterator[None]:
    """Run the client in the lab's network during the block, and store its report in ``result``."""
    served = (
        f"test -e {webroot.get_document_root()}/{PAGE} && echo yes || :"  # a timer links what is put into the docroot
    )
    wait_until(lambda: set(everywhere(served).values()) == {"yes"}, 60, f"every node serves {PAGE}")
    command = [str(ROOT / "script/lab"), "run", sys.executable, "-m", "tests.faults.saving_client", host, str(rate)]
    with Popen(command, cwd=ROOT, stdin=PIPE, stdout=PIPE, text=True) as process:
        time.sleep(3)
        try:
            yield
        finally:
            time.sleep(1)
            output, _ = process.communicate("")
            result |= json.loads(output.splitlines()[-1])


def prepare() -> None:
    """Put the page, its table and its folder on the site."""
    page = Path(__file__).with_name("saving.php").read_text()
    on(
        "nodoha",
        (
            "mariadb drupal -e 'CREATE OR REPLACE TABLE saving (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(64) "
            f"UNIQUE)'; rm -rf {FOLDER}; install -d -o webha-main -g webha-main {FOLDER}; "
            f"cat > {DOCROOT}/{PAGE} <<'PAGE'\n"
            f"{page}\nPAGE"
        ),
    )


def clear() -> None:
    """Remove the page, its table and its folder."""
    on("nodoha", f"rm -rf {FOLDER} {DOCROOT}/{PAGE}; mariadb drupal -e 'DROP TABLE IF EXISTS saving'")


def main() -> None:
    """Save until standard input ends."""
    client = SavingClient(sys.argv[1], int(sys.argv[2])) if sys.argv[1:] else SavingClient()
    threads = [threading.Thread(target=client.save, args=(number,)) for number in range(WORKERS)]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    client.ended.set()
    for thread in threads:
        thread.join()
    print(
        json.dumps(
            {
                "saved": client.saved,
                "gone": client.gone,
                "log": client.log,
                "tried": len(client.tried),
                "failed": client.failed,
                "longest_s": round(max(client.waits, default=0.0), 2),
                "closed_s": round(max(client.closed_at, default=0) - min(client.closed_at, default=0), 1),
            }
        )
    )


if __name__ == "__main__":
    main()
