"""The driver of the page store's background work does not trust a site's answers."""

import json
import socket
import struct
from pathlib import Path
from threading import Thread

import pytest

from webha_node.site import page_store


def run_step(folder: Path, answer: bytes) -> tuple[float, list[bytes]]:
    """Let a hacked site give this answer to every request. Return the driver's pause and its requests."""
    worker, requests = page_store.Worker("main"), []
    worker.lookup_socket = worker.low_socket = worker.health_socket = str(folder / "php.sock")
    worker.hang_marker = folder / "hang"
    output = b"Status: 200\r\n\r\n" + answer

    def answer_requests(listener: socket.socket) -> None:
        while True:
            with listener.accept()[0] as connection:
                if not (request := connection.recv(1 << 17)):
                    return
                requests.append(request)
                for start in range(0, len(output), 60000):
                    part = output[start : start + 60000]
                    connection.sendall(struct.pack("!BBHHBx", 1, 6, 1, len(part), 3) + part + b"pad")

    with socket.create_server(worker.low_socket, family=socket.AF_UNIX) as listener:
        thread = Thread(target=answer_requests, args=(listener,))
        thread.start()
        pause = worker.run_step(is_active=True)
        with socket.socket(socket.AF_UNIX) as last:
            last.connect(worker.low_socket)
        thread.join()
    return pause, requests


def test_site_can_choose_neither_the_script_nor_phps_settings_of_a_background_request(tmp_path):
    parameters = {"SCRIPT_FILENAME": "/uploads/x.php", "PHP_ADMIN_VALUE": "open_basedir=", "REQUEST_URI": "%2Fpage"}
    _, requests = run_step(tmp_path, json.dumps({"request": parameters, "is_urgent": False}).encode())
    assert b"REQUEST_URI/page" in requests[-1]
    assert b"SCRIPT_FILENAME/var/lib/webha/site/www/index.php" in requests[-1]
    assert b"uploads" not in requests[-1]
    assert b"open_basedir" not in requests[-1]


@pytest.mark.parametrize(
    "answer",
    [
        *(b"", b"<html>", b"null", b"[" * 100000, b'{"pause": "x"}', b'{"pause": -1}', b'{"pause": 1e99}'),
        *(b'{"pause": NaN}', b'{"request": 1}', b'{"request": {"a": 1}, "is_urgent": 1}'),
        json.dumps({"request": {"a": "b" * 70000}, "is_urgent": True}).encode(),
    ],
    ids=lambda answer: answer[:20].decode(),
)
def test_garbled_answer_neither_ends_the_background_work_nor_makes_it_spin(tmp_path, answer):
    pause, requests = run_step(tmp_path, answer)
    assert 0 < pause <= 1
    assert len(requests) == 2  # the activation, and the question for the next step
