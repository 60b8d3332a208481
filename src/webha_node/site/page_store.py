"""Drive the background work of each site's page store (docs/decisions/0057-page-store.md).

The logic is in templates/page-store, and runs as the site. A site cannot reach its own PHP-FPM, so it tells this loop
which request to send next. Its answers are untrusted.
"""

import json
import math
import select
import socket
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import NoReturn
from urllib.parse import unquote_to_bytes

from webha_node.site.state_folders import TEMPORARY_DIR
from webha_node.site.webroot import get_document_root
from webha_node.system import sites
from webha_node.system.threads import start_isolated_thread
from webha_node.system.vip import is_vip_local
from webha_node.web import fpm

FOLDER = Path("/var/cache/webha-pages")  # labelled with a site's name
SUBFOLDERS = ("entries", "pages", "networks", "queue", "wanted", "work", "attempts")
POPULAR_FILE = f"{TEMPORARY_DIR}/webha-popular-pages"  # in a site's folder on the volume
PING_PATH = "/webha-ping"
_HANG_MARKER = Path("/run/webha/stalled")  # labelled
_PING_SECONDS, _IDLE_SECONDS, _DISCOVERY_SECONDS = 0.5, 1.0, 2.0
_HANG_SECONDS = 1.0
_MIN_PAUSE_SECONDS = 0.005
_RENDER_TIMEOUT_SECONDS = 20.0  # a sweep may be due
_MAX_ANSWER_BYTES = 1 << 18
# These would let a site lift its open_basedir, or run a script among its uploads.
_FORBIDDEN_PARAMETERS = (b"PHP_", b"SCRIPT_FILENAME", b"PATH_TRANSLATED")


def get_hang_marker(site: str) -> Path:
    """Return the file that makes Apache serve a site's expired pages without asking PHP."""
    return sites.add_label(_HANG_MARKER, site)


class Worker:
    """The background work of one site on this node."""

    def __init__(self, site: str) -> None:
        self.lookup_socket = sites.add_label(fpm.LOOKUP_SOCKET, site)
        self.low_socket = sites.add_label(fpm.LOW_PRIORITY_SOCKET, site)
        self.health_socket = sites.add_label(fpm.HEALTH_SOCKET, site)
        self.script = get_document_root(sites.get_site_root("", site)) / "index.php"
        self.folder, self.hang_marker = sites.add_label(FOLDER, site), get_hang_marker(site)
        self._was_active = False

    def run_step(self, is_active: bool) -> float:
        """Do the next piece of work, and return the seconds to wait before the one after it."""
        try:
            if not is_active:  # another node changes the site now
                self._was_active = False
                (self.folder / "checked").unlink(missing_ok=True)
                return _IDLE_SECONDS
            if not self._was_active:
                self._send(self.low_socket, {b"WEBHA_TASK": b"activate"})
                self._was_active = True
            step = json.loads(self._send(self.lookup_socket, {b"WEBHA_TASK": b"next"}).partition(b"\r\n\r\n")[2])
            if "request" not in step:
                return max(_MIN_PAUSE_SECONDS, min(_IDLE_SECONDS, step["pause"]))
            parameters = {name.encode(): unquote_to_bytes(value) for name, value in step["request"].items()}
            self._send(self.lookup_socket if step["is_urgent"] else self.low_socket, parameters)
        except (OSError, ValueError, TypeError, LookupError, AttributeError, RecursionError):
            return _IDLE_SECONDS  # PHP-FPM is restarting, or the site has garbled its answer
        return _MIN_PAUSE_SECONDS

    def _send(self, path: str, parameters: Mapping[bytes, bytes]) -> bytes:
        """Send a request and return the start of its output. Meanwhile, keep checking that PHP-FPM answers."""
        defaults = {b"REQUEST_METHOD": b"GET", b"SCRIPT_FILENAME": bytes(self.script)}
        allowed = {name: value for name, value in parameters.items() if not name.startswith(_FORBIDDEN_PARAMETERS)}
        response = b""
        deadline = time.monotonic() + (math.inf if b"WEBHA_TASK" in parameters else _RENDER_TIMEOUT_SECONDS)
        try:
            with _connect(path, defaults | allowed) as connection:
                while time.monotonic() < deadline:
                    if not select.select([connection], [], [], _PING_SECONDS)[0]:
                        self._check_for_hang()
                    elif chunk := connection.recv(_MAX_ANSWER_BYTES):
                        response = (response + chunk)[:_MAX_ANSWER_BYTES]
                    else:
                        break
        finally:
            self.hang_marker.unlink(missing_ok=True)
        return fpm.decode_output(response)

    def _check_for_hang(self) -> None:
        ping = {b"REQUEST_METHOD": b"GET", b"SCRIPT_NAME": PING_PATH.encode(), b"SCRIPT_FILENAME": PING_PATH.encode()}
        try:
            with _connect(self.health_socket, ping) as connection:
                connection.recv(1)
        except OSError:
            self.hang_marker.touch()
        else:
            self.hang_marker.unlink(missing_ok=True)


def _connect(path: str, parameters: Mapping[bytes, bytes]) -> socket.socket:
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.settimeout(_HANG_SECONDS)
        connection.connect(path)
        connection.sendall(fpm.encode_request(parameters))
    except OSError:
        connection.close()
        raise
    return connection


def _work_while_site_exists(site: str, vip: str, running: set[str]) -> None:
    worker = Worker(site)
    with suppress(OSError):
        worker.hang_marker.unlink(missing_ok=True)
    try:
        while Path(worker.lookup_socket).exists():
            time.sleep(worker.run_step(is_vip_local(vip)))
    finally:
        running.discard(site)


def work_forever(vip: str) -> NoReturn:
    """Keep a thread running for each site that has a page store."""
    running: set[str] = set()
    while True:
        for site in {folder.name for folder in sites.CONFIG_DIR.glob("*")} - running:
            if Path(sites.add_label(fpm.LOOKUP_SOCKET, site)).exists():
                running.add(site)
                start_isolated_thread(partial(_work_while_site_exists, site, vip, running))
        time.sleep(_DISCOVERY_SECONDS)
