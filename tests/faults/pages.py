"""Measure the cost of TLS on the deployed lab with a real Drupal: ``script/bench pages``.

It requests the front page over http and https in turn, anonymously and as the administrator (whose page is never
cached), with one connection per request (the worst case) and with keep-alive. Prints one JSON object: pages a second,
and the ratio of https to http.
"""

import argparse
import http.client
import json
import re
import ssl
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from lab import visitor
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import ROOT, VIP
from webha_node.web.apache import CACHE_BYPASS_COOKIE

SCHEMES = ("http", "https")
MIN_RATIO = 0.9  # a lower ratio of https to http is flagged


@dataclass(frozen=True)
class Way:
    """The scheme, cookie and keep-alive mode of the requests."""

    scheme: str
    cookie: str = ""
    kept: bool = False

    def connection(self) -> http.client.HTTPConnection:
        if self.scheme == "http":
            return http.client.HTTPConnection(VIP, timeout=30)
        return http.client.HTTPSConnection(VIP, timeout=30, context=ssl.create_default_context(cafile=_get_ca_path()))


def _get_ca_path() -> str:
    return str(ROOT / "secrets" / "ca.crt")


def log_in(scheme: str) -> tuple[str, bool]:
    """Log in as the administrator. Return the session cookie and whether it has the Secure attribute."""
    connection = Way(scheme).connection()
    connection.request("GET", "/user/login")
    form = connection.getresponse().read().decode()
    match = re.search(r'name="form_build_id" value="([^"]+)"', form)
    if match is None:
        raise SystemExit(f"{scheme}://{VIP}/user/login shows no form: pages are measured with a real Drupal")
    password = (ROOT / "secrets" / "drupal_admin_password").read_text().strip()
    fields = {
        "name": "admin",
        "pass": password,
        "form_build_id": match[1],
        "form_id": "user_login_form",
        "op": "Log in",
    }
    connection.request("POST", "/user/login", urlencode(fields), {"Content-Type": "application/x-www-form-urlencoded"})
    response = connection.getresponse()
    response.read()
    for header, value in response.getheaders():
        if header.lower() == "set-cookie" and re.match(r"S?SESS", value):
            return value.partition(";")[0], "secure" in value.lower()
    raise SystemExit(f"{scheme}: the administrator is not let in ({response.status})")


def pages(way: Way, seconds: float, clients: int) -> float:
    """Return the pages per second that ``clients`` get over ``seconds``. Every response must be 200."""
    counts, errors, end = [0] * clients, list[str](), time.monotonic() + seconds

    def request_pages(index: int) -> None:
        connection = way.connection()
        while time.monotonic() < end and not errors:
            connection.request("GET", "/", headers={"Cookie": way.cookie or CACHE_BYPASS_COOKIE})
            response = connection.getresponse()
            response.read()
            if response.status != http.client.OK:
                errors.append(f"{way.scheme}: {response.status}")
            counts[index] += 1
            if not way.kept:
                connection.close()

    begin = time.monotonic()
    threads = [threading.Thread(target=request_pages, args=(index,)) for index in range(clients)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise SystemExit(errors[0])
    return sum(counts) / (time.monotonic() - begin)


def measure_schemes(rounds: int, seconds: float, clients: int) -> dict[str, object]:
    """Measure in the visitor's namespace."""
    sessions = {scheme: log_in(scheme) for scheme in SCHEMES}
    result: dict[str, object] = {
        "cookie_secure": {scheme: secure for scheme, (_, secure) in sessions.items()},
        "clients": clients,
        "rounds": rounds,
    }
    for role in ("anonymous", "logged in"):
        for kept in (False, True):
            rates: dict[str, list[float]] = {scheme: [] for scheme in SCHEMES}
            for turn in range(rounds + 1):  # the first one warms up
                for scheme in SCHEMES:
                    cookie = sessions[scheme][0] if role == "logged in" else ""
                    rate = pages(Way(scheme, cookie, kept), seconds, clients)
                    if turn:
                        rates[scheme].append(round(rate, 1))
            medians = {scheme: sorted(values)[len(values) // 2] for scheme, values in rates.items()}
            ratio = round(medians["https"] / medians["http"], 3)
            name = f"{role}, {'kept connections' if kept else 'a connection each'}"
            result[name] = {
                **{f"{scheme}_per_s": rate for scheme, rate in medians.items()},
                "ratio": ratio,
                "all": rates,
            }
            print(f"pages: {name}: {ratio}{' (below 0.9)' if ratio < MIN_RATIO else ''}", file=sys.stderr, flush=True)
    return result


def main() -> None:
    """Run the measurement where the visitor is."""
    parser = argparse.ArgumentParser(prog="script/bench pages")
    parser.add_argument("--rounds", type=int, default=5, help="of each way, after one that does not count")
    parser.add_argument("--seconds", type=float, default=6, help="of each round")
    parser.add_argument("--clients", type=int, default=4, help="at once")
    parser.add_argument("--json", type=Path, help="keep the result there")
    parser.add_argument("--here", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.here:
        print(json.dumps(measure_schemes(arguments.rounds, arguments.seconds, arguments.clients)))
        return
    visitor.connect_guest()
    try:
        options = [f"--{key}={getattr(arguments, key)}" for key in ("rounds", "seconds", "clients")]
        command = [
            "ip",
            "netns",
            "exec",
            visitor.VISITOR_NAMESPACE,
            sys.executable,
            "-m",
            "tests.faults.pages",
            "--here",
            *options,
        ]
        process = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    finally:
        visitor.remove_guest()
    result = {"machine": describe_machine(), **json.loads(process.stdout)}
    print_result(result, arguments.json)


if __name__ == "__main__":
    main()
