"""A site's object cache on this node: a Valkey or Redis that only that site can reach."""

import os
import socket
from contextlib import ExitStack
from pathlib import Path

from webha_node.system import sites
from webha_node.system.commands import run

# Both are labelled with the site's name. systemd creates the directory in /run, and removes it when the unit stops.
UNIT, RUNTIME_DIR_NAME = "webha-cache.service", "webha-cache"
_TIMEOUT_SECONDS = 5.0


def get_socket_path(site: str) -> str:
    return f"/run/{sites.add_label(RUNTIME_DIR_NAME, site)}/cache.sock"


def empty_cache(root: str | Path) -> None:
    """Empty the object cache of the site in the folder ``root``, if it has one. One that does not answer is killed."""
    site = sites.get_site_name(root)
    with socket.socket(socket.AF_UNIX) as connection, ExitStack() as stack:
        connection.settimeout(_TIMEOUT_SECONDS)
        try:
            descriptor = os.open(get_socket_path(site), os.O_PATH | os.O_NOFOLLOW)  # the site could put a link there
            stack.callback(os.close, descriptor)
            connection.connect(f"/proc/self/fd/{descriptor}")
            connection.sendall(b"FLUSHALL ASYNC\r\n")
            is_empty = connection.recv(16).startswith(b"+OK")
        except (FileNotFoundError, ConnectionRefusedError):  # it starts empty
            return
        except OSError:
            is_empty = False
    if not is_empty:
        run("systemctl", "kill", "--signal=KILL", sites.add_label(UNIT, site))
