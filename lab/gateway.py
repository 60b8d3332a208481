"""Relays between the host and the lab: Debian packages going in, the site's pages coming out.

Each of the two relays uses a Unix socket, the only kind of socket that crosses network namespaces. The package cache
serves only Debian's archives, so a node cannot reach anything else through it.
"""

import socket
import subprocess
from collections.abc import Iterable

from lab.cgroup import Cgroup
from lab.layout import GATEWAY, RUN_DIR, STATE_DIR, VIP, LabError
from lab.network import build_hub_command
from lab.patience import wait_for_condition

MIRRORS = {"debian": "deb.debian.org/debian", "security": "deb.debian.org/debian-security"}
PROXY_URL = f"http://{GATEWAY}:3142"

_CGROUP = Cgroup("gateway")
_PAGE_PORT_FILE = RUN_DIR / "page.port"


def _find_free_port(candidates: Iterable[int]) -> int:
    for port in candidates:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise LabError(f"no free port on 127.0.0.1 among {candidates}: stop what listens there (ss -ltnp)")


def _start_relay(name: str, listen: str, connect: str, *, from_host: bool) -> None:
    """Start a relay that forwards connections between host and lab through ``<name>.sock``."""
    socket_path = RUN_DIR / f"{name}.sock"
    log = RUN_DIR / f"{name}.log"
    target_side = ["socat", f"UNIX-LISTEN:{socket_path},fork,unlink-early,mode=600", connect]
    client_side = ["socat", listen, f"UNIX-CONNECT:{socket_path}"]
    _CGROUP.start(*(build_hub_command(*target_side) if from_host else target_side), log=log)
    _CGROUP.start(*(client_side if from_host else build_hub_command(*client_side)), log=log)


def ensure_gateway() -> None:
    """Start the package cache and the relays, unless they work. The lab's network can outlive its processes."""
    if not _is_working():
        _CGROUP.kill()
        _start_gateway()
        wait_for_condition(_is_working, 10, f"the package cache or a relay did not start: see the logs in {RUN_DIR}")


def _start_gateway() -> None:
    cache_port = _find_free_port(range(3142, 3200))
    config_dir = RUN_DIR / "apt-cacher-ng"
    config_dir.mkdir(exist_ok=True)
    (STATE_DIR / "packages").mkdir(exist_ok=True)
    (STATE_DIR / "packages.log").mkdir(exist_ok=True)
    remaps = [f"Remap-{name}: {mirror} /{name} ; http://{mirror}" for name, mirror in MIRRORS.items()]
    settings = [
        f"CacheDir: {STATE_DIR}/packages",
        f"LogDir: {STATE_DIR}/packages.log",
        "SupportDir: /usr/lib/apt-cacher-ng",
        "BindAddress: 127.0.0.1",
        f"Port: {cache_port}",
        "SocketPath:",  # its own unix socket (3.7.4) accepts connections and never answers
        "ForeGround: 1",
        "ForceManaged: 1",
        "ReportPage:",
        "ExThreshold: 30",
        *remaps,
    ]
    (config_dir / "acng.conf").write_text("\n".join([*settings, ""]))
    _CGROUP.start("apt-cacher-ng", "-c", str(config_dir), log=RUN_DIR / "apt-cacher-ng.log")
    _start_relay("packages", "TCP-LISTEN:3142,fork,reuseaddr", f"TCP:127.0.0.1:{cache_port}", from_host=False)
    page_port = _find_free_port([8080, *range(8081, 8100)])
    _start_relay(
        "page",
        f"TCP-LISTEN:{page_port},bind=127.0.0.1,fork,reuseaddr",
        f"TCP:{VIP}:80,connect-timeout=5",
        from_host=True,
    )
    _PAGE_PORT_FILE.write_text(str(page_port))


def _is_working() -> bool:
    """Return True if the page's port is open, and the package cache answers at the address that the nodes use."""
    probe = build_hub_command("curl", "--disable", "--noproxy", "*", "--max-time", "10", PROXY_URL)
    return (
        _PAGE_PORT_FILE.exists()
        and (RUN_DIR / "page.sock").exists()
        and _is_listening(("127.0.0.1", int(_PAGE_PORT_FILE.read_text())))
        and subprocess.run(probe, capture_output=True, check=False).returncode == 0
    )


def _is_listening(address: tuple[str, int]) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


def get_page_url() -> str:
    return f"http://localhost:{_PAGE_PORT_FILE.read_text()}/"
