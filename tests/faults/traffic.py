"""Measure what the record of the traffic costs: the time and memory of a report, and the throughput lost to logging."""

import argparse
import json
import re
import shlex
import sys
import time
from itertools import batched
from pathlib import Path
from statistics import median
from typing import Any

from tests.faults.comparison import run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import VIP, find_active_node, on, wait_until
from webha.ground.manifest import NODE_ARCHIVE

FOLDER, TWINS, PORTS = "/run/webha-traffic-bench", "/etc/apache2/sites-enabled/zz-bench.conf", (18081, 18082)
_PRELUDE = f"""
import json, pathlib, random, resource, sys, time
sys.path.insert(0, "{NODE_ARCHIVE}")
from webha_node.protocol import ReadTraffic
from webha_node.monitor.traffic import access_log, report, store, tally
store.SPOOL_DIR, now = pathlib.Path("{FOLDER}/spool"), time.time()
"""
_MEMORY = "resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10"
# One request in ten runs PHP, each with a URL and a client of its own.
_RECORD = f"""
requests, seconds = map(int, sys.argv[1:])
LINE = ('10.%d.%d.1 - - [08/Jan/2027:17:40:00 +0000] "GET /s%d/page-%d/?q=1 HTTP/2.0" 200 9000 "https://example.org/" '
    '"Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0" body=8000 end=%d ms=%d status=200 '
    'state="-" cache="%s" reason="-" php="%s"\\n')
def write_line(at):
    is_hit = random.random() < 0.9
    kind = (random.randrange(5), "HIT", "-") if is_hit else (random.randrange(50, 1100), "MISS", "cacheable")
    return (LINE % (*(random.randrange(n) for n in (250, 250, 40, 99999)), at, *kind)).encode()
spent, slots = 0, seconds // tally.SLOT_SECONDS
for slot in range(slots):
    at, totals = int(now - seconds) + slot * tally.SLOT_SECONDS, tally.Tally()
    lines = [write_line(at + random.randrange(tally.SLOT_SECONDS)) for _ in range(-(-requests // slots))]
    started_at = time.process_time()
    access_log.count_requests(lines, lambda _: totals)
    store.add_record("main", at, "node", totals)
    store.move_records_to_volume("{FOLDER}")
    spent += time.process_time() - started_at
print(json.dumps({{"recording_s": round(spent, 1), "recording_mb": {_MEMORY}}}))
"""
_REPORT = f"""
requests = report.build_reports("{FOLDER}", ReadTraffic(0, now, "main"))[0]["requests"]
print(json.dumps({{"requests": requests, "report_mb": {_MEMORY}}}))
"""
# A turn is a batch of pipelined requests. It is so short that both ports meet the same noise of the machine.
_TURNS = f"""
import json, socket, sys, time
cookie, batch, times = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def time_batch(port):
    head = f"GET / HTTP/1.1\\r\\nHost: {VIP}:{{port}}\\r\\nAccept-Encoding: gzip\\r\\nCookie: {{cookie}}\\r\\n"
    started_at = time.perf_counter()
    with socket.create_connection(("{VIP}", port)) as connection:
        connection.sendall((f"{{head}}\\r\\n" * (batch - 1) + f"{{head}}Connection: close\\r\\n\\r\\n").encode())
        answers = connection.makefile("rb").read()
    seconds = time.perf_counter() - started_at
    assert answers.count(b"HTTP/1.1 200 OK") == batch, answers[:300]
    return seconds
for port in {PORTS} * 5:
    time_batch(port)
    time.sleep(0.5)
turns = [{{port: time_batch(port) for port in {PORTS}[:: (-1) ** turn]}} for turn in range(times)]
print(json.dumps([[turn[port] for port in {PORTS}] for turn in turns]))
"""


def measure_report(node: str, requests: int, hours: int) -> dict[str, Any]:
    """Record made-up requests in a folder of their own, and time the node's report of them."""

    def run_python(code: str) -> dict[str, Any]:
        command = shlex.join(("python3", "-c", _PRELUDE + code, str(requests), str(3600 * hours)))
        return dict(json.loads(on(node, command, timeout=900)))

    on(node, f"mkdir -p {FOLDER}/spool {FOLDER}/.webha-state")
    try:
        result, started_at = run_python(_RECORD), time.monotonic()
        result |= run_python(_REPORT) | {"report_s": round(time.monotonic() - started_at, 2)}
        return result | {"hours": hours, "stored_mb": int(on(node, f"du -sm {FOLDER}").split()[0])}
    finally:
        on(node, f"rm -r {FOLDER}")


def build_twins(configuration: str) -> str:
    """Return two copies of the first site's virtual host. The second logs only Apache's combined format."""
    host = re.findall(r"(?s)<VirtualHost \*:80>.*?</VirtualHost>\n", configuration)[0]
    plain = re.sub(r"(CustomLog \S+) .*", r"\1 combined", re.sub(r".*WEBHA_ROUTE .*\n", "", host))
    return "".join(
        f"Listen {port}\n" + text.replace("*:80>", f"*:{port}>").replace("-80(", f"-{port}(")
        for port, text in zip(PORTS, (host, plain), strict=True)
    )


def compare_throughput(node: str, times: int, *, is_cached: bool) -> dict[str, Any]:
    twins = build_twins(on(node, "cat /etc/apache2/sites-enabled/webha.conf") + "\n")
    on(node, f"printf %s {shlex.quote(twins)} > {TWINS}; systemctl reload apache2")
    cookie, batch = ("_ga=1", 100) if is_cached else ("_ga=1; uncached=1", 1)
    try:
        wait_until(lambda: bool(on(node, f"ss -Hltn sport = :{PORTS[1]}")), 30, "Apache listens on the ports")
        turns = json.loads(on(node, shlex.join(("python3", "-c", _TURNS, cookie, str(batch), str(times))), timeout=900))
    finally:
        on(node, f"rm {TWINS}; systemctl reload apache2")
    ratios = [plain / ours for ours, plain in turns]
    return {
        "per_s": round(batch / median(ours for ours, _ in turns), 1),
        "ratio": round(median(ratios), 3),
        "ratios_of_quarters": [round(median(part), 3) for part in batched(ratios, -(-times // 4), strict=False)],
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench traffic", description=__doc__)
    parser.add_argument("trial", choices=("report", "cached", "uncached"))
    parser.add_argument("--requests", type=int, default=1_000_000)
    parser.add_argument("--hours", type=int, default=24)
    parser.add_argument("--times", type=int, default=400)
    parser.add_argument("--json", type=Path, metavar="FILE")
    arguments, node = parser.parse_args(), find_active_node()
    if arguments.trial == "report":
        result = measure_report(node, arguments.requests, arguments.hours)
    else:
        result = compare_throughput(node, arguments.times, is_cached=arguments.trial == "cached")
    print_result({"machine": describe_machine(), **result}, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
