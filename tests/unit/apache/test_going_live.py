"""Aliases, ACME challenges and the health URL, with a real Apache."""

import time
from pathlib import Path

import pytest

from webha.apache.manifest import HEALTH_DIR
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.system.vip import MARKER_ADDRESS

from .real_server import needs_apache, run_apache

pytestmark = needs_apache
BALANCED = {"vip": None, "web_sources": ["192.0.2.2"]}
CHALLENGE = "/.well-known/acme-challenge/to-ken_1"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    rules = tmp_path_factory.mktemp("going-live") / "rules.conf"
    rules.write_text("<Location />\nRequire ip 127.0.0.1\n</Location>\n")
    names = {"server_name": "www.example.org", "server_aliases": ["example.org"], "redirect_aliases": True}
    with run_apache(app="php", https="acme", https_hsts=60, apache_rules=str(rules), **names, **BALANCED) as server:
        server.write(f"{CHALLENGE_DIR}/to-ken_1", "proof")
        yield server


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_server_alias_redirects_to_server_name_and_keeps_url_escapes(server, scheme):
    status, _, headers = server.ask("/a%20b%3f?c=%26", scheme, Host="Example.org")
    assert (status, headers["Location"]) == (301, f"{scheme}://www.example.org/a%20b%3f?c=%26")


def test_host_name_that_only_resembles_a_server_alias_is_not_redirected(server):
    assert server.ask("/", "http", Host="exampleXorg")[0] == 200


def test_https_is_not_enforced_before_the_first_acme_certificate_is_issued(server):
    assert server.ask("/", "http", Host="www.example.org")[:2] == (200, "the site")
    assert "Strict-Transport-Security" not in server.ask("/", Host="www.example.org")[2]


@pytest.mark.parametrize("host", ["www.example.org", "example.org"])
def test_acme_challenge_is_served_despite_custom_access_rules(server, host):
    assert server.ask("/", "http", source="127.0.0.9", Host="www.example.org")[0] == 403
    assert server.ask(CHALLENGE, "http", source="127.0.0.9", Host=host)[:2] == (200, "proof")


def test_load_balancer_health_url_answers_200_only_on_the_active_node(server):
    assert server.ask("/any/path", "active")[:2] == (503, "passive\n")
    page = Path(f"{server.folder}{HEALTH_DIR}/active.php")
    page.write_text(page.read_text().replace(MARKER_ADDRESS, "127.0.0.1"))
    time.sleep(3)  # opcache.revalidate_freq
    assert server.ask("/", "active")[:2] == (200, "active\n")
