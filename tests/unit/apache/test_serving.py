"""Crowds, overload, proxies and challenges, with a real Apache and both PHP handlers."""

import http.client
import os
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from webha.apache.manifest import HEALTH_DIR
from webha_node.monitor.watch.checks import get_overload_marker
from webha_node.system.commands import wait_until
from webha_node.web import fpm
from webha_node.web.apache import CACHE_BYPASS_COOKIE

from .real_server import SITE_RUNTIME_DIR, VOLUME, needs_apache, run_apache

pytestmark = needs_apache
# Runs until the test lets it end, so that no assertion depends on the machine's speed.
SLOW = (
    "<?php for ($i = 0; $i < 500 && !is_file(__DIR__ . '/go'); $i++) { usleep(100000); clearstatcache(); } echo 'done';"
)
VISITOR = "<?php echo $_SERVER['REMOTE_ADDR'], ' ', $_SERVER['HTTPS'] ?? 'off';"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    rules = tmp_path_factory.mktemp("serving") / "rules.conf"
    rules.write_text("<Location /office>\nRequire ip 127.0.0.0/24\n</Location>\n")
    settings = {"app": "php", "trusted_proxies": ["127.0.0.2"], "apache_rules": str(rules)}
    with run_apache(**settings) as server:
        for name, text in (("slow.php", SLOW), ("visitor.php", VISITOR), ("a.txt", "static"), ("office/a.txt", "plan")):
            server.publish(name, text)
        yield server


def test_idle_http_connections_do_not_lock_visitors_out(server):
    with ExitStack() as stack:
        for _ in range(400):
            connection = http.client.HTTPConnection("127.0.0.1", server.ports["http"], timeout=30)
            stack.enter_context(closing(connection)).request("GET", "/a.txt")
            assert connection.getresponse().read() == b"static"
        assert server.ask("/")[:2] == (200, "the site")


def test_php_overload_answers_503_while_static_files_and_health_checks_are_served(server):
    server.publish("index.php", "<?php if ($_SERVER['REQUEST_URI'] !== '/') { require 'slow.php'; exit; } ?>the site")
    time.sleep(3)  # opcache.revalidate_freq
    with ThreadPoolExecutor(260) as pool:
        requests = [pool.submit(server.ask, f"/slow/{number}", "http") for number in range(260)]
        deadline = time.monotonic() + 40
        while sum(request.done() for request in requests) < 256 and time.monotonic() < deadline:
            assert server.ask("/a.txt")[:2] == (200, "static")
            assert server.ask("/?alive", "health")[1] == "alive"
            time.sleep(0.2)
        server.publish("go", "")
        responses = [request.result() for request in requests]
    assert sorted(status for status, _, _ in responses) == [200] * 4 + [503] * 256
    labels = {(headers["Retry-After"], headers["X-Webha-State"]) for status, _, headers in responses if status == 503}
    assert labels == {("10", "overloaded")}
    assert any(body == "The site is unavailable." for _, body, _ in responses), "Apache's own 503"
    assert server.ask("/visitor.php")[0] == 200
    assert Path(f"{server.folder}{get_overload_marker('main')}").exists()


def test_x_forwarded_for_is_accepted_only_from_a_trusted_proxy(server):
    forwarded = {"scheme": "http", "X_Forwarded_For": "127.0.0.9, 203.0.113.7", "X_Forwarded_Proto": "https"}
    assert server.ask("/visitor.php", source="127.0.0.2", **forwarded)[1] == "203.0.113.7 on"
    assert server.ask("/visitor.php", **forwarded)[1] == "127.0.0.1 off"
    assert server.ask("/office/a.txt", source="127.0.0.2", **forwarded)[0] == 403
    log = server.folder / "access.log"  # Apache writes it after the response
    assert wait_until(lambda: re.search(r'(?m)^203.0.113.7 .*"GET /visitor.php', log.read_text()), 10, 0.1)


def test_acme_challenge_on_the_shared_volume_is_served_at_once(server):
    server.write(f"{VOLUME}/.well-known/acme-challenge/to-ken_1", "proof")
    assert server.ask("/.well-known/acme-challenge/to-ken_1", "http")[:2] == (200, "proof")


@pytest.mark.parametrize(("closed", "state"), [("true", "maintenance"), ("false", "closed")])
def test_503_from_php_gets_a_header_that_tells_whether_the_site_is_in_maintenance_mode(server, closed, state):
    script = f"<?php $wpdb = 1; function webha_closed() {{ return {closed}; }} http_response_code(503); echo 'later';"
    server.publish(f"{state}.php", script)
    status, body, headers = server.ask(f"/{state}.php", Cookie=CACHE_BYPASS_COOKIE)
    assert (status, body, headers.get_all("X-Webha-State")) == (503, "later", [state])


def test_uploaded_php_script_is_not_executed(server):
    server.publish("files/a.php", "<?php echo 6 * 7;")
    server.publish("files/a.jpg", "<?php echo 6 * 7;")
    for path in ("/files/a.php", "/files/a.php/b", "/files/a.jpg/b.php", "/files/a.jpg/b.php/webha-cache/1"):
        assert server.ask(path)[1] != "42"


@pytest.mark.skipif(shutil.which("curl") is None, reason="needs curl")
def test_http2_is_offered_over_tls(server):
    url = f"https://127.0.0.1:{server.ports['https']}/"
    command = ["curl", "-sk", "--noproxy", "*", "-w", " %{http_version}", url]
    assert subprocess.check_output(command, text=True) == "the site 2"


def publish_release(server, name):
    """Point index.php at a script that prints ``name``."""
    script = server.write(f"/releases/{name}.php", f"<?php echo '{name}';")
    os.utime(script, (1e9, 1e9))  # the opcache skips files that were just written
    (server.root / "index.php").unlink()
    (server.root / "index.php").symlink_to(script)


def clear_code_caches(server):
    fpm.clear_code_caches(f"{server.folder}{fpm.HEALTH_SOCKET}", f"{server.folder}{HEALTH_DIR}/index.php")


def test_php_fpm_serves_new_site_code_right_after_an_update_and_lets_running_requests_finish():
    with run_apache(app="php", page_cache_seconds=0) as server, ThreadPoolExecutor(1) as pool:
        publish_release(server, "old")
        server.publish("slow.php", SLOW)
        running = pool.submit(server.ask, "/slow.php")
        assert {server.ask("/")[1] for _ in range(20)} == {"old"}
        publish_release(server, "new")
        clear_code_caches(server)
        assert {server.ask("/")[1] for _ in range(20)} == {"new"}
        server.publish("go", "")
        assert running.result()[:2] == (200, "done")
        assert {server.ask("/")[1] for _ in range(20)} == {"new"}


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs a CPU that it can keep from PHP's workers")
@pytest.mark.parametrize("pool_socket", [fpm.SOCKET, fpm.LOW_PRIORITY_SOCKET, fpm.LOOKUP_SOCKET])
def test_php_worker_that_waits_for_the_cpu_during_an_update_serves_no_old_code(pool_socket):
    cpu = {max(os.sched_getaffinity(0))}
    with run_apache(app="wordpress") as server, ThreadPoolExecutor(1) as pool, ExitStack() as stack:
        # A running request postpones the opcache's restart, which would empty each worker's realpath cache.
        server.publish("slow.php", SLOW.replace("<?php", "<?php touch(Webha\\RUNTIME . '/started');"))
        stack.callback(server.publish, "go", "")
        pool.submit(server.run_script, fpm.SOCKET, "slow.php")
        assert wait_until(Path(f"{server.folder}{SITE_RUNTIME_DIR}/started").exists, 20, 0.05)
        publish_release(server, "old")
        assert {server.run_script(pool_socket, "index.php") for _ in range(20)} == {"old"}
        publish_release(server, "new")
        for worker in fpm._list_site_workers(server.fpm.pid):
            os.sched_setaffinity(worker, cpu)
        busy_loop = "for ($end = microtime(true) + 0.5; microtime(true) < $end;);"
        hog = stack.enter_context(subprocess.Popen(["php", "-r", f"echo 1; {busy_loop}"], stdout=subprocess.PIPE))
        hog.stdout.read(1)
        os.sched_setaffinity(hog.pid, cpu)
        try:
            os.sched_setscheduler(hog.pid, os.SCHED_FIFO, os.sched_param(1))
        except PermissionError:
            pytest.skip("needs real-time scheduling")
        clear_code_caches(server)
        assert {server.run_script(pool_socket, "index.php") for _ in range(20)} == {"new"}


@pytest.mark.parametrize("name", ["db.sql", "db.sql.gz", "db.sql.zip"])
def test_sql_dump_in_the_docroot_is_denied(server, name):
    server.publish(name, "rows")
    assert server.ask(f"/{name}")[0] == 403


def test_php_receives_a_chunked_request_body_in_full(server):
    server.publish("length.php", "<?php echo strlen(file_get_contents('php://input'));")
    assert server.ask("/length.php", method="POST", content=iter([b"x" * 1000] * 300))[:2] == (200, "300000")


@pytest.mark.parametrize("cookie", ["", CACHE_BYPASS_COOKIE])
@pytest.mark.parametrize(
    ("name", "separator"), [("X-Drupal-Cache-Tags", " "), ("Content-Security-Policy", "; "), ("X-Own-List", ", ")]
)
def test_a_response_header_of_20_kb_arrives_unchanged(server, name, separator, cookie):
    value = separator.join(f"node:{number}" for number in range(2000))
    server.publish(f"{name}.php", f"<?php header('Cache-Control: max-age=60'); header('{name}: {value}'); echo 'page';")
    for _ in range(2):
        status, body, headers = server.ask(f"/{name}.php", Cookie=cookie)
        assert (status, body, headers.get_all(name)) == (200, "page", [value])


def test_applications_referrer_policy_header_replaces_apaches_default(server):
    server.publish("policy.php", "<?php header('Referrer-Policy: no-referrer'); header('X-Generator: Drupal 11');")
    headers = server.ask("/policy.php")[2]
    assert (headers.get_all("Referrer-Policy"), headers["X-Generator"]) == (["no-referrer"], None)


@pytest.mark.parametrize(("method", "status"), [("GET", 200), ("HEAD", 200), ("GET", 206)])
def test_download_from_php_keeps_its_length(server, method, status):
    headers = f"header('Content-Type: application/zip', true, {status}); header('Content-Length: 500000');"
    server.publish(f"download{status}.php", f"<?php {headers} echo str_repeat('x', 500000);")
    code, body, received = server.ask(f"/download{status}.php", method=method)
    assert (code, received["Content-Length"], len(body)) == (status, "500000", 500000 * (method == "GET"))


def test_own_icons_folder_is_served_despite_debians_alias(server):
    server.publish("icons/cart.svg", "an icon")
    assert server.ask("/icons/cart.svg")[:2] == (200, "an icon")


def test_missing_check_page_is_not_passed_to_php_fpm_before_render_on_all_nodes_is_applied(server):
    """The deploy that turns that setting on starts HAProxy's checks before it reloads Apache."""
    log = Path(server.folder, "error.log")
    former_size = log.stat().st_size
    assert server.ask("/render@main.php", "health")[0] == 404
    assert b"Primary script unknown" not in log.read_bytes()[former_size:]
