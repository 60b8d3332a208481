"""Crowds of visitors on the deployed lab: ``script/bench load``. Prints one JSON object.

``pages`` compares the site with nginx and a PHP-FPM of the same size, and with a bare prefork Apache and mod_php as in
the how-to. All run on the same node, code and database, by turns.
``connections`` holds keep-alive connections open. ``overload`` sends ten times the uncached capacity.
wrk runs on the active node and sends only to the virtual IP.
"""

import argparse
import re
import shlex
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

from lab import limits
from lab.layout import NODES, LabError
from tests.faults.comparison import compare_medians, measure_in_turn, measure_slowdown, run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.faults.scenarios import find_active_node
from tests.faults.static import get_session_cookie
from tests.lab.nodes import ROOT, VIP, lab, on
from webha_node.site.webroot import get_document_root
from webha_node.web.apache import CACHE_BYPASS_COOKIE

FOLDER = "/run/webha-crowd"
IDLE_MB = 850  # of a VM, with its kernel
CACHED_PORT, UNCACHED_PORT, PREFORK_PORT = 8090, 8091, 8092
# The output changes if Apache or PHP-FPM restarts, or if the kernel kills any process for lack of memory.
_INCIDENTS = "cat /run/apache2/apache2.pid /run/php/*.pid; grep oom_kill /proc/vmstat"
_FASTCGI = f"""include /etc/nginx/fastcgi_params; fastcgi_param SCRIPT_FILENAME {get_document_root()}/index.php;
fastcgi_param SCRIPT_NAME /index.php; fastcgi_param WEBHA_CACHE_SECONDS 5; fastcgi_pass unix:{FOLDER}/php.sock;"""
# gzip_vary and the access log match what Apache does here.
_NGINX = f"""daemon off; user www-data; worker_processes auto; pid {FOLDER}/nginx.pid; events {{}}
http {{
  access_log /var/log/nginx/access.log; gzip on; gzip_vary on;
  fastcgi_cache_path {FOLDER}/cache keys_zone=pages:10m;
  server {{ listen {UNCACHED_PORT}; location / {{ {_FASTCGI} }} }}
  server {{ listen {CACHED_PORT}; location / {{ {_FASTCGI}
    fastcgi_cache pages; fastcgi_cache_key $scheme$host$request_uri; fastcgi_cache_valid 5s;
    fastcgi_ignore_headers Cache-Control Expires; fastcgi_cache_lock on; fastcgi_cache_use_stale updating; }} }}
}}"""
_PREFORK = f"""Include /etc/apache2/mods-available/mpm_prefork.*
Include /etc/apache2/mods-available/php*
Include /etc/apache2/mods-enabled/authz_core.load
Include /etc/apache2/mods-enabled/filter.load
Include /etc/apache2/mods-enabled/deflate.*
Include /etc/apache2/mods-enabled/dir.*
Include /etc/apache2/mods-enabled/mime.*
ServerName localhost
Listen {PREFORK_PORT}
User webha-main
Group webha-main
PidFile {FOLDER}/prefork.pid
ErrorLog {FOLDER}/prefork.log
TransferLog /var/log/nginx/access.log
DocumentRoot {get_document_root()}
<Directory />
AllowOverride None
</Directory>
"""
_START_PEER = f"""set -e; mkdir -p {FOLDER}; cd {FOLDER}; printf %s {shlex.quote(_NGINX)} > nginx.conf
printf %s {shlex.quote(_PREFORK)} > prefork.conf
systemd-run -q --collect -E PHP_INI_SCAN_DIR=:/etc/webha/sites/main/web -u crowd-prefork \\
  apache2 -D FOREGROUND -f {FOLDER}/prefork.conf
printf '%s\\n' '[global]' 'error_log = {FOLDER}/php.log' '[peer]' 'user = webha-main' 'listen = {FOLDER}/php.sock' \\
  'listen.owner = www-data' 'pm = static' "$(grep -m1 ^pm.max_children /etc/webha/sites/main/fpm.conf)" > php.conf
systemd-run -q --collect -E PHP_INI_SCAN_DIR=:/etc/webha/sites/main/web -u crowd-php \\
  /usr/sbin/php-fpm* -F -y {FOLDER}/php.conf
systemd-run -q --collect -u crowd-nginx nginx -c {FOLDER}/nginx.conf; sleep 2"""
_INSTALL = """command -v wrk >/dev/null || { systemctl -q mask nginx.service; apt-get -q update;
DEBIAN_FRONTEND=noninteractive apt-get -qy install --no-install-recommends wrk nginx-light libapache2-mod-php; }"""


@dataclass(frozen=True)
class Load:
    """The result of one wrk run. ``rejected`` counts responses from 400 up, ``failed`` socket errors and timeouts."""

    served_per_s: float
    served: int
    rejected: int
    failed: int


def parse_wrk(output: str, seconds: int) -> Load:
    """Parse wrk's summary. Raises LabError if there is none."""
    total = re.search(r"(\d+) requests in", output)
    if total is None:
        raise LabError(f"wrk printed no summary: {output}")
    rejected = sum(map(int, re.findall(r"Non-2xx or 3xx responses: (\d+)", output)))
    failed = sum(map(int, re.findall(r"(?:connect|read|write|timeout) (\d+)", output)))
    served = int(total[1]) - rejected
    return Load(round(served / seconds, 1), served, rejected, failed)


def send_load(node: str, seconds: int, connections: int, *, port: int = 80, cookie: str = "", pause: int = 0) -> Load:
    """Request the front page. Each connection pauses for ``pause`` ms on average before each request."""
    words = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}", "--timeout=20", "-H", "Accept-Encoding: gzip"]
    words += ["-H", f"Cookie: {cookie}"] if cookie else []
    words += ["-s", "/run/crowd.lua"] if pause else []
    script = f"echo 'function delay() return math.random({pause // 2}, {pause * 3 // 2}) end' > /run/crowd.lua"
    command = f"{script}; ulimit -n 20000; {shlex.join(words)} http://{VIP}:{port}/"
    return parse_wrk(on(node, command, timeout=seconds + 60), seconds)


def measure_rate(node: str, seconds: int, port: int, cookie: str = "") -> float:
    load = send_load(node, seconds, 8, port=port, cookie=cookie)
    if load.rejected or load.failed:
        raise LabError(f"requests to port {port} failed: {load}")
    return load.served_per_s


@contextmanager
def run_peer(node: str) -> Iterator[None]:
    try:
        on(node, _START_PEER)
        yield
    finally:
        on(node, f"systemctl stop crowd-nginx crowd-php crowd-prefork; rm -rf {FOLDER}", check=False)


def log_in() -> str | None:
    """Return the administrator's session cookie for WordPress or Drupal, or None for another application."""
    form = ("-d", "log=admin", "--data-urlencode", f"pwd@{ROOT}/secrets/drupal_admin_password")
    headers = lab("run", "curl", "-si", *form, f"http://{VIP}/wp-login.php")
    cookie = re.search(r"wordpress_logged_in_[^;]+", headers)
    return cookie[0] if cookie else get_session_cookie()


def compare_pages(node: str, seconds: int, times: int) -> dict[str, object]:
    cases = {"cached": ("", CACHED_PORT), "uncached": (CACHE_BYPASS_COOKIE, UNCACHED_PORT)}
    if cookie := log_in():
        cases["logged in"] = (cookie, UNCACHED_PORT)
    results: dict[str, object] = {}
    with run_peer(node):
        for case, (cookie, peer_port) in cases.items():
            ports = {"webha": 80, "nginx": peer_port} | ({"mod_php": PREFORK_PORT} if cookie else {})
            contenders = {name: partial(measure_rate, node, seconds, port, cookie) for name, port in ports.items()}
            for warm_up in contenders.values():
                warm_up()
            results[case] = compare_medians(measure_in_turn(contenders, times, "a second"), "nginx")
    return results


def install_tools(node: str) -> None:
    on(node, _INSTALL)


def overload(node: str, seconds: int) -> dict[str, object]:
    cookie = log_in() or CACHE_BYPASS_COOKIE
    peak = measure_rate(node, 20, 80, cookie)
    # A connection sends a request about every 1.5 s: it pauses for 1 s, and most rejections take 0.5 s.
    load = send_load(node, seconds, min(4000, int(peak * 17)), cookie=cookie, pause=1000)
    time.sleep(10)
    return {
        "peak_per_s": peak,
        "offered_of_peak": round((load.served + load.rejected) / seconds / peak, 1),
        "served_of_peak": round(load.served_per_s / peak, 2),
        **asdict(load),
        "per_s_10_s_later": measure_rate(node, 5, 80, cookie),
    }


@contextmanager
def limit_memory(name: str, megabytes: int | None) -> Iterator[None]:
    """Leave the node the memory that an idle machine of this size has free."""
    node = next(node for node in NODES if node.name == name)
    try:
        if megabytes:
            limits.limit_memory(node, megabytes - IDLE_MB)
            on(name, "systemctl reload webha-php@main apache2.service; sleep 5")  # new processes count in full
        yield
    finally:
        limits.remove_memory_limit(node)


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench load")
    parser.add_argument("part", choices=("pages", "connections", "overload"))
    parser.add_argument("--seconds", type=int, help="of each round; by default 5, 120 and 300")
    parser.add_argument("--times", type=int, default=3, help="rounds of pages")
    parser.add_argument("--memory", type=int, help="MB to which the active node is limited")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    node = find_active_node()
    if node is None:
        raise LabError("no single node holds the virtual IP: script/demo deploys the lab")
    install_tools(node)
    before = on(node, _INCIDENTS)
    with limit_memory(node, given.memory):
        if given.part == "pages":
            result = compare_pages(node, given.seconds or 5, given.times)
        elif given.part == "connections":
            result = asdict(send_load(node, given.seconds or 120, 2000, pause=3000))
        else:
            result = overload(node, given.seconds or 300)
    incidents = {"restarted_or_killed": on(node, _INCIDENTS) != before, "failed_over": find_active_node() != node}
    print_result({"machine": describe_machine(), "slowness": measure_slowdown(), **result, **incidents}, given.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
