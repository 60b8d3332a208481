"""Find PHP-FPM's running requests, and clear its caches of the previous release.

A reload would make all requests wait for the longest running one, and then kill it. Replacing the workers does neither.
"""

import os
import signal
import socket
import struct
from collections.abc import Generator, Mapping
from contextlib import contextmanager, suppress
from fnmatch import fnmatchcase
from pathlib import Path

from webha_node.system import sites
from webha_node.system.commands import wait_until
from webha_node.system.hints import TaskHint
from webha_node.system.sites import add_label
from webha_node.web.processes import read_parent_pid

SOCKET, HEALTH_SOCKET = "/run/php/webha.sock", "/run/php/webha-health.sock"
LOOKUP_SOCKET, LOW_PRIORITY_SOCKET = "/run/php/webha-lookup.sock", "/run/php/webha-low.sock"  # labelled
SITE_UNIT = "webha-php.service"  # labelled with a site's name
SITE_PID_FILE = "/run/php/webha.pid"  # labelled too
LAUNCHER_FILE = "php-fpm"  # in a site's configuration directory
HEALTH_PAGE = "/usr/local/lib/webha/health/index.php"
_BEGIN_REQUEST, _PARAMS, _STDIN, _STDOUT = 1, 4, 5, 6  # record types of the FastCGI specification
_RECORD_HEADER = struct.Struct("!BBHHBx")  # version, type, request, length, padding
_LONG_LENGTH, _MAX_RECORD_BYTES = 1 << 31, 65535
_SITE_POOLS = (b"php-fpm: pool webha", b"php-fpm: pool webha-low", b"php-fpm: pool webha-lookup")
_TIMEOUT_SECONDS = 20.0
_MAX_RESPONSE_BYTES = 65536
_UNIX_SOCKETS_PATH = Path("/proc/net/unix")


def list_units() -> list[str]:
    """Return the installed PHP-FPM units that have this project's pools."""
    versions = sorted(path.parts[3] for path in Path("/etc/php").glob("*/fpm/pool.d/webha.conf"))
    return [
        *(f"php{version}-fpm.service" for version in versions if Path(f"/usr/sbin/php-fpm{version}").exists()),
        *(sites.add_label(SITE_UNIT, folder.name) for folder in sorted(sites.CONFIG_DIR.glob("*"))),
    ]


def clear_code_caches(health_socket: str = HEALTH_SOCKET, page: str = HEALTH_PAGE) -> None:
    """Empty PHP-FPM's realpath caches, the opcache and APCu, so that no later request runs the old code.

    Does nothing if PHP-FPM is not running. Raises OSError if it hangs.
    """
    try:
        with _connect(health_socket) as connection:
            master, _, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    except (FileNotFoundError, ConnectionRefusedError):
        return
    # Each worker keeps its realpath cache until the opcache restarts, which waits for all running requests.
    workers = retire_workers(master)
    if not wait_until(lambda: not any(map(_can_accept_request, workers)), _TIMEOUT_SECONDS, 0.01):
        raise OSError(f"PHP-FPM's workers got no CPU time for {_TIMEOUT_SECONDS:.0f} s, and may still run the old code")
    with _connect(health_socket) as connection:  # PHP closes a silent connection after 5 s (fcgi_accept_request)
        connection.sendall(_encode_reset(page, "1"))
        response = connection.makefile("rb").read(_MAX_RESPONSE_BYTES)
    if b"\r\n\r\nreset" not in response:
        raise OSError(f"PHP-FPM did not empty its opcache: run {TaskHint('apache')} ({response[8:200]!r})")


def clear_apcu(health_socket: Path, page: str = HEALTH_PAGE) -> None:
    """Empty the APCu of one PHP-FPM master, if it answers."""
    with suppress(OSError), _connect(str(health_socket)) as connection:
        connection.sendall(_encode_reset(page, "apcu"))
        connection.recv(_MAX_RESPONSE_BYTES)


def list_health_sockets() -> list[Path]:
    path = Path(HEALTH_SOCKET)
    return sorted(path.parent.glob(f"{path.stem}*{path.suffix}"))


def retire_workers(master: int) -> list[int]:
    """Make the site's workers exit after their current request, and return them. The master starts new ones."""
    workers = _list_site_workers(master)
    for worker in workers:
        with suppress(ProcessLookupError):
            os.kill(worker, signal.SIGQUIT)
    return workers


def list_connections(socket_pattern: str = "/run/php/webha[.@]*") -> list[str]:
    """Return an ID for each request that runs or waits at the sockets that were bound to these paths."""
    rows = (line.split() for line in _UNIX_SOCKETS_PATH.read_text(errors="replace").splitlines())
    # The columns are Num, RefCount, Protocol, Flags, Type, St, Inode and Path. A listener has a flag (proc(5)).
    return [row[6] for row in rows if row[7:] and fnmatchcase(row[7], socket_pattern) and not int(row[3], 16)]


def _list_site_workers(master: int) -> list[int]:
    workers = []
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has exited
            if (process / "cmdline").read_bytes().rstrip(b"\0 ") in _SITE_POOLS:
                workers += [int(process.name)] * (read_parent_pid(process) == master)
    return workers


def _can_accept_request(worker: int) -> bool:
    """Return True if a retired worker has not yet had the CPU time to receive its signal.

    The signal wakes it in accept(), which looks for a connection before it looks for signals (__skb_recv_datagram in
    Linux). A worker that sleeps on, such as in a hanging mount, is not in accept(), and gets the signal first.
    """
    try:
        status = Path(f"/proc/{worker}/status").read_bytes()
    except (FileNotFoundError, ProcessLookupError):
        return False
    pending_signals = int(status.partition(b"\nShdPnd:")[2].split()[0], 16)
    return b"\nState:\tR" in status and bool(pending_signals & 1 << (signal.SIGQUIT - 1))


@contextmanager
def _connect(path: str) -> Generator[socket.socket]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(_TIMEOUT_SECONDS)
        connection.connect(path)
        yield connection


def _encode_reset(page: str, scope: str) -> bytes:
    return encode_request(
        {b"REQUEST_METHOD": b"GET", b"SCRIPT_FILENAME": page.encode(), b"WEBHA_RESET": scope.encode()}
    )


def encode_request(parameters: Mapping[bytes, bytes]) -> bytes:
    """Encode a FastCGI request without a body. Raises ValueError if it is too long."""
    pairs = b"".join(
        struct.pack("!II", _LONG_LENGTH | len(name), _LONG_LENGTH | len(value)) + name + value
        for name, value in parameters.items()
    )
    if len(pairs) > _MAX_RECORD_BYTES:
        raise ValueError(f"the parameters have {len(pairs)} bytes, and a record holds {_MAX_RECORD_BYTES}")
    records = ((_BEGIN_REQUEST, struct.pack("!HB5x", 1, 0)), (_PARAMS, pairs), (_PARAMS, b""), (_STDIN, b""))
    return b"".join(_RECORD_HEADER.pack(1, kind, 1, len(body), 0) + body for kind, body in records)


def decode_output(response: bytes) -> bytes:
    """Return the headers and the body in a FastCGI response, which may be cut off."""
    output, offset = b"", 0
    while offset + _RECORD_HEADER.size <= len(response):
        _, kind, _, length, padding = _RECORD_HEADER.unpack_from(response, offset)
        offset += _RECORD_HEADER.size
        output += response[offset : offset + length] if kind == _STDOUT else b""
        offset += length + padding
    return output


def get_socket_path(account_label: str) -> str:
    return add_label(SOCKET, account_label)
