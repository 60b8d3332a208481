"""The PROXY protocol and the health URL, with a real Apache behind the manual's HAProxy configuration."""

import re
import shutil
import socket
import subprocess
import time
from contextlib import ExitStack, contextmanager
from ipaddress import ip_address, ip_network
from pathlib import Path

import pytest

from webha.apache.manifest import ACTIVE_PAGE_PATH
from webha.apache.networks import list_direct_networks
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.system import vip
from webha_node.system.commands import wait_until
from webha_node.web import front_page

from ..prepared import prepare
from ..stubs import ROOT
from .real_server import needs_apache, run_apache

pytestmark = [needs_apache, pytest.mark.skipif(not shutil.which("haproxy"), reason="needs Debian's package haproxy")]
NAME, BALANCER, VISITOR = "www.example.org", "127.0.0.2", "127.0.0.9"
BALANCED = {"vip": None, "web_sources": [BALANCER], "trusted_proxies": [BALANCER], "proxy_protocol": True}
ECHO = "<?php echo $_SERVER['REMOTE_ADDR'], ' ', $_SERVER['HTTPS'] ?? 'off', $_SERVER['WEBHA_PROXY'] ?? '';"


@pytest.fixture(scope="module")
def server():
    with run_apache(app="php", https="acme", server_name=NAME, has_acme_certificate=True, **BALANCED) as server:
        server.publish("echo.php", ECHO)
        server.write(f"{CHALLENGE_DIR}/token", "proof")
        yield server


def set_active(server, *, is_active):
    """Make the health URL look for an address that this machine has, or for one that it lacks."""
    page = Path(f"{server.folder}{ACTIVE_PAGE_PATH}")
    page.write_text(re.sub(r"127\.0\.0\.\d+", "127.0.0.1" if is_active else vip.MARKER_ADDRESS, page.read_text()))
    assert wait_until(lambda: (server.ask("/", "active")[0] == 200) == is_active, 30, 0.1)


@contextmanager
def run_haproxy(server, scheme, options=""):
    """Run the manual's configuration for one of the server's ports, and return curl's command for a visitor."""
    config = re.search(r"```\n(defaults\n.*?)    server ", (ROOT / "docs/load-balancer.md").read_text(), re.DOTALL)[1]
    config = config.replace("8082", str(server.ports["active"]))
    config += f"    server web1 127.0.0.1:{server.ports[scheme]} source {BALANCER} {options}\n"
    with ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        path = server.write("/haproxy.cfg", config.replace(":80,:443", f"fd@{listener.fileno()}"))
        command = ["haproxy", "-n", "50", "-f", str(path)]
        stack.callback(stack.enter_context(subprocess.Popen(command, pass_fds=[listener.fileno()])).kill)
        target = f"::127.0.0.1:{listener.getsockname()[1]}"
        yield ["curl", "-sk", "--noproxy", "*", "-m", "30", "--interface", VISITOR, "--connect-to", target]


def fetch(curl, *arguments):
    return subprocess.run([*curl, *arguments], capture_output=True, text=True, check=False).stdout


def send_with_proxy_header(server, port, source, path="/echo.php"):
    with socket.create_connection(("127.0.0.1", server.ports[port]), 30, (source, 0)) as connection:
        connection.sendall(f"PROXY TCP4 203.0.113.7 192.0.2.1 1 80\r\nGET {path} HTTP/1.0\r\n\r\n".encode())
        return connection.makefile().read()


@pytest.mark.parametrize("protocol", ["--http1.1", "--http2"])
def test_php_and_the_access_log_get_the_visitors_address_through_the_proxy_protocol(server, protocol):
    set_active(server, is_active=True)
    with run_haproxy(server, "https") as curl:
        answer = fetch(curl, protocol, "-H", "X-Forwarded-For: 203.0.113.7", f"https://{NAME}/echo.php")
    assert answer == f"{VISITOR} on"
    log = server.folder / "access.log"
    assert wait_until(lambda: re.search(f'(?m)^{VISITOR} .*"GET /echo.php', log.read_text()), 10, 0.1)


def test_http_behind_haproxy_redirects_to_https_serves_acme_challenges_and_ignores_x_forwarded_proto(server):
    set_active(server, is_active=True)
    with run_haproxy(server, "http") as curl:
        assert fetch(curl, "-o", "/dev/null", "-w", "%{redirect_url}", f"http://{NAME}/a") == f"https://{NAME}/a"
        assert fetch(curl, f"http://{NAME}/.well-known/acme-challenge/token") == "proof"
        assert fetch(curl, "-H", "X-Forwarded-Proto: https", "http://192.0.2.1/echo.php") == f"{VISITOR} off"


def test_the_proxy_protocol_is_accepted_only_from_trusted_proxies(server):
    assert send_with_proxy_header(server, "http", BALANCER).endswith("203.0.113.7 off")
    for source in ("127.0.0.1", "127.0.0.3", "127.200.0.1"):
        assert send_with_proxy_header(server, "http", source).startswith("HTTP/1.1 400")
        assert server.ask("/echo.php", source=source)[1] == f"{source} on"


def test_local_health_and_front_page_checks_work_without_the_proxy_protocol(server, monkeypatch):
    monkeypatch.setattr(front_page, "PORTS", server.ports)
    assert front_page.fetch_front_page([NAME]) == front_page.Page(200, "the site")
    assert server.ask("/?alive", "health")[1] == "alive"


@pytest.mark.parametrize("is_planned", [True, False], ids=["planned", "unplanned"])
def test_running_request_through_haproxy_finishes_in_a_planned_switchover_but_not_in_an_unplanned_one(
    server, monkeypatch, is_planned
):
    marker = server.write(str(vip.HANDOVER_MARKER_PATH), "")
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", marker)
    release = server.root / "release"
    release.unlink(missing_ok=True)
    code = "<?php echo str_repeat(' ', 99999); flush(); while (!file_exists(__DIR__ . '/release')) usleep(50000);"
    server.publish("slow.php", f"{code} echo 'finished';")
    set_active(server, is_active=True)
    with (
        run_haproxy(server, "https") as curl,
        subprocess.Popen([*curl, "-N", f"https://{NAME}/slow.php"], stdout=subprocess.PIPE, text=True) as request,
    ):
        assert request.stdout.read(1) == " "
        if is_planned:
            vip.prepare_handover_command()
        set_active(server, is_active=False)
        (vip.wait_for_balancer if is_planned else time.sleep)(6)  # twice as long as HAProxy's three checks
        release.touch()
        assert request.stdout.read().endswith("finished") == is_planned


def test_load_balancer_health_checks_can_use_the_proxy_protocol():
    with run_apache(app="php", proxy_protocol_checks=True, **BALANCED) as server:
        set_active(server, is_active=True)
        assert send_with_proxy_header(server, "active", BALANCER, "/").endswith("active\n")
        with run_haproxy(server, "http", "no-send-proxy-v2 send-proxy check-send-proxy") as curl:
            time.sleep(4)  # HAProxy assumes that a server is up until it has checked it
            assert fetch(curl, f"http://{NAME}/") == "the site"


def test_apache_starts_if_web_sources_allows_all_addresses():
    with run_apache(app="php", vip=None, web_sources=["0.0.0.0/0", "::/0"]) as server:
        assert server.ask("/", "active")[0] == 503


def test_drupal_does_not_trust_x_forwarded_headers_when_the_proxy_protocol_is_used():
    assert not any("reverse_proxy" in text for *_, text in prepare("tasks/drupal.py", **BALANCED).rendered)


@pytest.mark.parametrize(
    ("address", "is_direct"),
    [("10.0.0.2", False), ("10.0.0.11", True), ("10.0.1.0", True), ("2001:db8::2", False), ("2001:db8::3", True)],
)
def test_proxy_protocol_is_expected_only_from_proxy_addresses_that_are_not_cluster_nodes(address, is_direct):
    networks = list_direct_networks(["10.0.0.0/24", "10.0.0.2", "192.0.2.1", "2001:db8::2"], ["10.0.0.11"])
    assert any(ip_address(address) in ip_network(network) for network in networks) == is_direct
