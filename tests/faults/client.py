"""A client that sends reads and numbered writes at a fixed rate, each on its own connection.

It runs in the visitor's namespace until its standard input ends, and prints a JSON line for each request. A request
times out after five seconds, so at most a hundred are in flight at the default rate.

Each write also creates an upload, or changes one whose creation was acknowledged.
"""

import http.client
import itertools
import json
import sys
import threading
import time
from collections import deque

TIMEOUT = 5.0
MAX_IN_FLIGHT = 300
_lock = threading.Lock()
_slots = threading.BoundedSemaphore(MAX_IN_FLIGHT)
_operations = itertools.cycle(("create", "overwrite", "create", "replace", "create", "rename", "create", "delete"))
_created: deque[str] = deque()


def choose_change(number: int) -> tuple[str, str]:
    """Return the next write's file operation and the name of its file."""
    operation = next(_operations)
    if operation != "create" and _created:
        return operation, _created.popleft()
    return "create", f"{number // 1000}/upload-{number}"


def send_request(address: str, host: str, kind: str, number: int, source: str) -> None:
    """Send one request and print its result. Times are seconds on the monotonic clock."""
    begin = time.monotonic()
    status, node = 0, ""
    with _lock:
        operation, name = choose_change(number) if kind == "write" else ("", "")
    change = f"&operation={operation}&name={name}" if operation else ""
    connection = http.client.HTTPConnection(address, timeout=TIMEOUT, source_address=(source, 0))
    try:
        connection.request("GET", f"/webha-probe.php?{kind}={number}{change}", headers={"Host": host})
        if connection.sock is not None:
            connection.sock.settimeout(max(0.01, begin + TIMEOUT - time.monotonic()))
        response = connection.getresponse()
        status, words = response.status, response.read(200).decode(errors="replace").split()
        if status == 200 and words[:1] != ["ok"]:
            status = 0  # another page's response does not confirm the write
        node = words[1] if status == 200 and len(words) > 1 else ""
    except OSError, http.client.HTTPException:
        status = 0
    finally:
        connection.close()
    print_result(kind, number, begin, status, node, operation=operation, name=name)
    if operation == "create" and status == 200:
        _created.append(name)
    _slots.release()


def print_result(kind: str, number: int, begin: float, status: int, node: str, **change: str) -> None:
    """Print a request's result as a line of JSON."""
    line = json.dumps(
        {"kind": kind, "number": number, "begin": begin, "end": time.monotonic(), "status": status, "node": node}
        | change
    )
    with _lock:
        print(line, flush=True)


def main(address: str, host: str, rate: float, first: int, sources: list[str]) -> None:
    """Start ``rate`` requests a second, alternating reads and writes, numbered from ``first``.

    They are sent from the addresses ``sources`` in turn.
    """
    done = threading.Event()

    def wait_for_the_end() -> None:
        sys.stdin.read()
        done.set()

    threading.Thread(target=wait_for_the_end, daemon=True).start()
    number, due = first, time.monotonic()
    while not done.is_set():
        kind = "write" if number % 2 else "read"
        if _slots.acquire(blocking=False):
            source = sources[number % len(sources)]
            threading.Thread(target=send_request, args=(address, host, kind, number, source), daemon=True).start()
        else:  # count it as failed, or an overloaded client would hide the outage
            print_result(kind, number, time.monotonic(), 0, "")
        number += 1
        due += 1 / rate
        done.wait(max(0.0, due - time.monotonic()))
    for _ in range(MAX_IN_FLIGHT):  # wait for the last ones
        if not _slots.acquire(timeout=2 * TIMEOUT):
            return


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], float(sys.argv[3]), int(sys.argv[4]), sys.argv[5:])
