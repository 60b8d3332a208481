"""Cached pages and Drupal's aggregates while the volume or the database stalls, with a real Apache and PHP-FPM."""

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

import pytest

from webha_node.failover import stall_probe
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.site import htaccess
from webha_node.site.apps import APPS

from .real_server import BRICK, Server, needs_apache, run_apache

pytestmark = needs_apache
# A render lasts as long as the file "stall" exists. Each has its own body.
PAGE = """<?php
while (is_file(__DIR__ . '/stall')) { usleep(10000); clearstatcache(); }
header('ETag: "1"');
header('Cache-Control: public, max-age=1' . ($_GET['more'] ?? ''));
echo uniqid('', true), isset($_SERVER['HTTP_IF_RANGE']) ? ' If-Range' : '';
"""
EXPIRY_SECONDS = 2.1
STYLE = "sites/default/files/css/css_Qed-H2_n.css"
TEMPLATE = '<FilesMatch "\\.yml$">\nRequire all denied\n</FilesMatch>\nRewriteEngine on\nRewriteRule "^\\." - [F]\n'


class Storage:
    """The volume and the database, as the probe and the page see them."""

    def __init__(self, server: Server) -> None:
        self.server, self.is_responsive = server, Event()
        self.is_responsive.set()

    @contextmanager
    def stall(self) -> Iterator[None]:
        self.is_responsive.clear()
        self.server.publish("stall", "")
        try:
            yield
        finally:
            (self.server.root / "stall").unlink()
            self.is_responsive.set()


@pytest.fixture
def storage(monkeypatch: pytest.MonkeyPatch) -> Iterator[Storage]:
    with (
        run_apache(app="php", page_cache_seconds=1, php_workers=2) as server,
        socket.socket(socket.AF_UNIX) as listener,
    ):
        server.publish("index.php", PAGE)
        path = server.write(str(stall_probe.SOCKET_PATH), "")
        path.unlink()
        monkeypatch.setattr(stall_probe, "MARKER_PATH", Path(f"{server.folder}{stall_probe.MARKER_PATH}"))
        listener.bind(str(path))
        path.chmod(0o666)
        listener.listen()
        storage = Storage(server)

        def answer_probes() -> None:
            with suppress(OSError):  # the listener is shut down
                while True:
                    stall_probe.answer_waiting_clients(listener, storage.is_responsive.wait)

        thread = Thread(target=answer_probes)
        thread.start()
        yield storage
        listener.shutdown(socket.SHUT_RDWR)
        socket.socket.close(listener)
        thread.join()


@pytest.mark.parametrize("path", ["/page", "/page?more=,s-maxage=1"])
def test_expired_cached_page_is_served_while_the_storage_stalls(storage: Storage, path: str) -> None:
    page = storage.server.ask(path)[:2]
    time.sleep(EXPIRY_SECONDS)
    with storage.stall():
        assert [storage.server.ask(path)[:2] for _ in range(3)] == [page] * 3
        assert storage.server.ask(path, If_None_Match='"older"')[:2] == page
    time.sleep(0.5)
    status, body, _ = storage.server.ask(path)
    assert (status, body == page[1], "If-Range" in body + page[1]) == (200, False, False)


@pytest.mark.parametrize(
    ("stored", "path", "rules"),
    [
        ("/page", "/never-seen", ""),
        ("/page?more=,must-revalidate", "/page?more=,must-revalidate", ""),
        ("/page", "/page", "Header always append Cache-Control must-revalidate"),
    ],
)
def test_request_without_a_usable_cached_page_waits_for_stalled_storage_and_then_succeeds(
    storage: Storage, stored: str, path: str, rules: str
) -> None:
    storage.server.publish(".htaccess", rules)
    old_body = storage.server.ask(stored)[1]
    time.sleep(EXPIRY_SECONDS)
    with ThreadPoolExecutor() as pool:
        with storage.stall():
            request = pool.submit(storage.server.ask, path)
            time.sleep(1)
            assert not request.done()
        status, body, _ = request.result()
    assert (status, body == old_body) == (200, False)


def test_expired_cached_page_is_served_while_all_php_workers_are_stuck(storage: Storage) -> None:
    page = storage.server.ask("/page")[:2]
    time.sleep(EXPIRY_SECONDS)
    with ThreadPoolExecutor(6) as pool, storage.stall():
        stuck = [pool.submit(storage.server.ask, "/private", Cookie="session=1") for _ in range(6)]
        while not stall_probe.MARKER_PATH.exists() and not any(request.done() for request in stuck):
            time.sleep(0.05)
        assert storage.server.ask("/page")[:2] == page
        assert not any(request.done() for request in stuck)


@contextmanager
def serve_aggregate(**settings: object) -> Iterator[Server]:
    with run_apache(**settings) as server:
        server.publish(STYLE, "volume")
        server.write(f"{BRICK}/{STYLE}", "brick")
        server.write(str(COMPLETE_MARKER_PATH), "")
        yield server


def test_aggregated_drupal_css_is_read_from_the_local_gluster_brick_only_while_that_brick_is_in_sync() -> None:
    with serve_aggregate() as server:
        status, body, headers = server.ask(f"/{STYLE}?delta=0")
        assert (status, body, headers["Cache-Control"]) == (200, "brick", "max-age=1209600")
        server.write(f"{BRICK}/{STYLE}", "")  # as Gluster creates a file before it heals the content
        assert server.ask(f"/{STYLE}")[1] == "volume"
        server.write(f"{BRICK}/{STYLE}", "brick")
        Path(f"{server.folder}{COMPLETE_MARKER_PATH}").unlink()
        assert server.ask(f"/{STYLE}")[1] == "volume"


def test_only_aggregated_drupal_css_and_js_files_are_read_directly_from_the_local_gluster_brick() -> None:
    with serve_aggregate() as server:
        for name in ("css/theme.css", "css/css_a.js", "css/css_a.css.php", "css/a/css_a.css", "private/css/css_a.css"):
            server.write(f"{BRICK}/sites/default/files/{name}", "brick")
            assert "brick" not in server.ask(f"/sites/default/files/{name}")[1], name


@pytest.mark.parametrize(
    ("added", "status", "body"),
    [
        ("RewriteCond %{HTTP_HOST} ^old\nRewriteRule ^ https://new%{REQUEST_URI} [L,R=301]", 200, "brick"),
        ("Header set Access-Control-Allow-Origin *", 200, "volume"),
        ("Require ip 192.0.2.1", 403, ""),
        ("Require all denied", 403, ""),
        ("RewriteCond %{REMOTE_ADDR} !=192.0.2.1\nRewriteRule ^ - [F]", 403, ""),
        ("RedirectMatch 403 \\.css$", 403, ""),
    ],
)
def test_top_level_htaccess_access_rules_also_apply_to_drupal_css_read_from_the_local_gluster_brick(
    added: str, status: int, body: str
) -> None:
    with serve_aggregate() as server:
        server.publish(".htaccess", htaccess.adapt_top_level_file(f"{TEMPLATE}{added}\n", TEMPLATE, APPS["drupal"]))
        response = server.ask(f"/{STYLE}")
        assert (response[0], response[1] if status == 200 else "") == (status, body)


@pytest.mark.parametrize("rules", ["Require ip 192.0.2.1", "RewriteEngine On\nRewriteRule ^ - [F]"])
def test_upload_folder_htaccess_also_applies_to_drupal_css_read_from_the_local_gluster_brick(rules: str) -> None:
    with serve_aggregate() as server:
        server.write(f"{BRICK}/sites/default/files/css/.htaccess", rules)
        assert server.ask(f"/{STYLE}")[0] == 403


@pytest.mark.parametrize(
    "rules",
    [
        "<Location />\nRequire ip 192.0.2.1\n</Location>",
        "<Directory /var/lib/webha/site/www>\nRequire ip 192.0.2.1\n</Directory>",
        "RewriteRule ^/sites/ - [F]",
    ],
)
def test_custom_apache_rules_also_apply_to_drupal_css_read_from_the_local_gluster_brick(
    tmp_path: Path, rules: str
) -> None:
    (tmp_path / "rules.conf").write_text(rules)
    with serve_aggregate(apache_rules=str(tmp_path / "rules.conf")) as server:
        assert server.ask(f"/{STYLE}")[0] == 403
