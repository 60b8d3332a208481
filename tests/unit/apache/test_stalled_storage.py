"""Cached pages while the volume or the database stalls, with a real Apache and PHP-FPM."""

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread

import pytest

from webha_node.failover import stall_probe

from .real_server import Server, needs_apache, run_apache

pytestmark = needs_apache
# A render lasts as long as the file "stall" exists. Each has its own body.
PAGE = """<?php
while (is_file(__DIR__ . '/stall')) { usleep(10000); clearstatcache(); }
header('ETag: "1"');
header('Cache-Control: public, max-age=1' . ($_GET['more'] ?? ''));
echo uniqid('', true), isset($_SERVER['HTTP_IF_RANGE']) ? ' If-Range' : '';
"""
EXPIRY_SECONDS = 2.1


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
