"""The check of the front page after a release change, against a real Apache that redirects to HTTPS."""

import pytest

from webha_node.site import application
from webha_node.system.refusal import ChangeError
from webha_node.web import front_page

from .real_server import needs_apache, run_apache

pytestmark = needs_apache
NAME = "www.example.org"
UNCACHED_INDEX = "<?php eval('?>' . file_get_contents(__DIR__ . '/code.txt'));"  # a change takes effect at once
BROKEN = "<?php http_response_code(500); echo 'broken';"


@pytest.fixture(scope="module")
def running_server():
    settings = {"https": "acme", "server_name": NAME, "vip": None, "web_sources": ["192.0.2.2"]}
    with run_apache(app="php", has_acme_certificate=True, **settings) as server:
        server.publish("index.php", UNCACHED_INDEX)
        server.publish("broken.php", BROKEN)
        yield server


@pytest.fixture
def server(running_server, monkeypatch):
    monkeypatch.setattr(front_page, "PORTS", dict(running_server.ports))
    monkeypatch.setattr(application, "PAGE_TIMEOUT_SECONDS", 0)
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:9")
    return running_server


def test_front_page_check_follows_the_redirect_to_https_and_detects_a_500_error_there(server):
    site = application.Application(application.Site("/srv/site", NAME, "drupal", ""))
    server.publish("code.txt", "the site")
    assert server.ask("/", "http", Host=NAME)[0] == 301
    site.wait_for_front_page(closed=False)
    server.publish("code.txt", BROKEN)
    with pytest.raises(ChangeError, match="answers 500: broken"):
        site.wait_for_front_page(closed=False)


@pytest.mark.parametrize(
    ("location", "status"),
    [("/broken.php", 500), (f"https://{NAME}/broken.php", 500), ("/", 302), (f"https://{NAME}.test/broken.php", 302)],
    ids=["other-page", "other-name-of-the-site", "circle", "other-site"],
)
def test_front_page_check_follows_redirects_only_within_the_site(server, location, status):
    server.publish("code.txt", f"<?php header('Location: {location}');")
    assert front_page.fetch_front_page(["192.0.2.250", NAME]).status == status


def test_front_page_check_returns_the_301_if_the_https_port_is_closed_and_fails_if_http_is_closed_too(server):
    front_page.PORTS["https"] = server.ports["unused"]
    assert front_page.fetch_front_page([NAME]).status == 301
    front_page.PORTS["http"] = server.ports["unused"]
    assert not front_page.fetch_front_page([NAME]).is_served


def test_front_page_check_detects_a_500_on_a_site_that_redirects_requests_without_x_forwarded_proto(monkeypatch):
    redirect = f"if (empty($_SERVER['HTTP_X_FORWARDED_PROTO'])) {{ header('Location: https://{NAME}/'); exit; }}"
    with run_apache(app="php", https="off", status_page=False, server_name=NAME) as server:
        server.publish("index.php", f"<?php {redirect} http_response_code(500);")
        monkeypatch.setattr(front_page, "PORTS", {"http": server.ports["http"], "https": server.ports["unused"]})
        assert front_page.fetch_front_page([NAME]).status == 500
