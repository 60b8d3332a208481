"""Many requests at once. HAProxy sends a crowd of anonymous ones to the pool of low priority."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from webha_node.system.commands import wait_until
from webha_node.web import fpm

from .real_server import LOAD_PATH, PREPEND_SCRIPT_PATH, SITE_RUNTIME_DIR, needs_apache, run_apache

pytestmark = needs_apache
CROWD = 6
# It prints how many of its kind have run at once, after waiting for the others for a limited time.
PAGE = """<?php
touch($own = Webha\\RUNTIME . '/running-' . getmypid());
for ($most = 0, $end = microtime(true) + {seconds}; microtime(true) < $end && $most < {crowd}; {pause}) {{
    $most = max($most, count(glob(Webha\\RUNTIME . '/running-*')));
}}
$most < {crowd} && unlink($own);
echo $most;
"""


def count_concurrent_renders(server, seconds: float, pause: str, pool_socket: str = fpm.LOW_PRIORITY_SOCKET) -> int:
    server.publish("page.php", PAGE.format(seconds=seconds, crowd=CROWD, pause=pause))
    with ThreadPoolExecutor(CROWD) as pool:
        return max(pool.map(lambda _: int(server.run_script(pool_socket, "page.php")), range(CROWD)))


def run_session_request(server) -> None:
    assert server.ask("/", source="127.0.0.2", Cookie="cart=1")[0] == 200


def test_crowd_of_busy_pages_starts_no_more_renders_than_there_are_cores_while_a_customer_is_active():
    with run_apache(app="php", php_workers=8) as server:
        cores = re.search(r"CORES = (\d+)", Path(f"{server.folder}{PREPEND_SCRIPT_PATH}").read_text())[1]
        load = Path(f"{server.folder}{LOAD_PATH}")
        load.unlink()
        load.symlink_to(LOAD_PATH)
        run_session_request(server)
        # The render that has a reserved place may start beside those that found an idle core.
        assert count_concurrent_renders(server, 0.3, "") <= int(cores) + 1 < CROWD


def test_crowd_of_pages_that_wait_for_another_server_runs_at_once_on_an_idle_node():
    with run_apache(app="php", php_workers=8) as server:
        run_session_request(server)
        assert count_concurrent_renders(server, 20, "usleep(10000)") == CROWD


def test_crowd_does_not_wait_on_a_busy_node_without_customers():
    with run_apache(app="php", php_workers=8) as server:
        server.write(LOAD_PATH, "9.00 9.00 9.00 99/200 999")
        assert count_concurrent_renders(server, 20, "usleep(10000)") == CROWD


def test_lookups_that_arrive_at_once_do_not_wait_for_each_other():
    with run_apache(app="wordpress", php_workers=8) as server:
        assert count_concurrent_renders(server, 20, "usleep(10000)", fpm.LOOKUP_SOCKET) == CROWD


def test_static_file_is_served_over_http2_while_many_pages_wait_for_php():
    with run_apache(app="php", php_workers=48, apache_threads=256) as server, ExitStack() as stack:
        server.publish("a.txt", "static")
        server.publish("page.php", PAGE.format(seconds=60, crowd=41, pause="usleep(100000)"))
        curl = ["curl", "-sk", "--http2", "--noproxy", "*", "-m", "50", "-b", "cart=1", "-w", " %{http_version}"]
        origin = f"https://127.0.0.1:{server.ports['https']}"
        pages = [*curl, "--parallel", "--parallel-immediate", f"{origin}/page.php?[1-40]"]
        stack.callback(stack.enter_context(subprocess.Popen(pages, stdout=subprocess.DEVNULL)).kill)
        runtime_dir = Path(f"{server.folder}{SITE_RUNTIME_DIR}")
        stack.callback((runtime_dir / "running-last").touch)  # ends the pages
        assert wait_until(lambda: len(list(runtime_dir.glob("running-*"))) == 40, 40, 0.1)
        assert subprocess.check_output([*curl, f"{origin}/a.txt"], text=True) == "static 2"
