"""The readiness check of Apache and PHP."""

from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from tests.unit.stubs import ROOT
from webha_node.failover import ready

from .test_ready import build_checks


@contextmanager
def run_fake_apache(status, page=b"alive"):
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(page)

        def log_message(self, *_):
            pass

    server = HTTPServer(("127.0.0.1", 0), Handler)
    thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield build_checks(health_port=server.server_port), requests
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


HEALTH_PAGE_SOURCE = (ROOT / "templates/apache/health.php.j2").read_bytes()


def test_web_server_check_requests_the_php_health_page():
    with run_fake_apache(200) as (checks, requests):
        checks.check_web_server()
    assert requests == ["/?alive"]
    assert b"isset($_GET['alive'])" in HEALTH_PAGE_SOURCE


@pytest.mark.parametrize(
    ("page", "message"),
    [
        (HEALTH_PAGE_SOURCE, "Apache answers without PHP"),
        (b"ready", "the health page is not from pyinfra-webha"),
        (b"", "the health page is not from pyinfra-webha"),
        (b"<html>It works!</html>", "the health page is not from pyinfra-webha"),
    ],
)
def test_web_server_check_fails_if_apache_returns_php_source_or_a_page_other_than_the_health_page(page, message):
    with run_fake_apache(200, page) as (checks, _), pytest.raises(ready.CheckFailedError, match=message):
        checks.check_web_server()


@pytest.mark.parametrize("status", [403, 500, 503])
def test_web_server_check_fails_on_an_http_error_status(status):
    with (
        run_fake_apache(status) as (checks, _),
        pytest.raises(ready.CheckFailedError, match=f"Apache answers {status}"),
    ):
        checks.check_web_server()


def test_web_server_check_fails_if_apache_is_not_listening():
    with run_fake_apache(200) as (checks, _):
        pass
    with pytest.raises(ConnectionRefusedError):
        checks.check_web_server()
