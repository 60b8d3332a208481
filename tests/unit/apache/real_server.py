"""A real Apache and PHP on the loopback interface, with the configuration that the deploy renders."""

import http.client
import os
import pwd
import re
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from base64 import b64encode
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from secrets import randbelow
from unittest.mock import patch

import pytest

from webha.apache.manifest import (
    HEALTH_DIR,
    PHP_RUNTIME_DIR,
    SITE_CERTIFICATE_PATH,
    STATUS_HTPASSWD_PATH,
)
from webha.apache.state import list_required_modules
from webha.secrets import keys, status_page
from webha_node.acme.dns_check import CHALLENGE_DIR
from webha_node.acme.program import LOCAL_BUNDLE_PATH
from webha_node.failover import stall_probe
from webha_node.gluster.verification import COMPLETE_MARKER_PATH
from webha_node.monitor import notices
from webha_node.monitor.page import live
from webha_node.monitor.traffic.recorder import APACHE_LOG_DIR
from webha_node.site import page_store
from webha_node.site.closure import get_local_marker, get_unavailable_page
from webha_node.site.compressed_roots import READY_FILE
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import add_label
from webha_node.system.vip import HANDOVER_MARKER_PATH
from webha_node.web.account import Account
from webha_node.web.apache import APACHE_PID_FILE
from webha_node.web.fpm import (
    HEALTH_SOCKET,
    LOOKUP_SOCKET,
    LOW_PRIORITY_SOCKET,
    decode_output,
    encode_request,
    get_socket_path,
)

from ..prepared import SECRETS, prepare

FPM = max(Path("/usr/sbin").glob("php-fpm*"), default=None)
needs_apache = pytest.mark.skipif(
    not (shutil.which("apache2") and FPM and os.geteuid() == 0),
    reason="needs Debian's packages apache2 and php-fpm, and root",
)
WWW_DATA = pwd.getpwnam("www-data")
ACCOUNT, SOCKET = Account("main"), get_socket_path("main")
PREPEND_SCRIPT_PATH, SITE_RUNTIME_DIR = f"{ACCOUNT.config_dir}/prepend.php", f"{PHP_RUNTIME_DIR}@main"
LOAD_PATH = "/proc/loadavg"
VOLUME, BRICK = "/var/www/html/drupal", "/gluster"
_DEBIAN_DEFAULT_MODULES = (
    "authz_core",
    "authz_host",
    "authz_user",
    "authn_core",
    "authn_file",
    "auth_basic",
    "dir",
    "mime",
)
_MODULES = (*_DEBIAN_DEFAULT_MODULES, "access_compat", "filter", "deflate", "rewrite", "headers", "expires", "status")
_PATHS = (
    get_document_root(),
    get_document_root().with_name(READY_FILE),
    get_local_marker(VOLUME),
    get_unavailable_page(VOLUME),
    notices.NOTICES_DIR,
    VOLUME,
    SITE_CERTIFICATE_PATH,
    STATUS_HTPASSWD_PATH,
    live.STATUS_PAGE_PATH,
    HEALTH_DIR,
    ACCOUNT.config_dir,
    PHP_RUNTIME_DIR,
    SOCKET,
    HEALTH_SOCKET,
    CHALLENGE_DIR,
    LOCAL_BUNDLE_PATH,
    HANDOVER_MARKER_PATH,
    BRICK,
    LOAD_PATH,
    COMPLETE_MARKER_PATH,
    stall_probe.SOCKET_PATH,
    stall_probe.MARKER_PATH,
    page_store.FOLDER,
    add_label(HEALTH_SOCKET, "main"),
    add_label(LOOKUP_SOCKET, "main"),
    add_label(LOW_PRIORITY_SOCKET, "main"),
)
_MAIN_CONFIG = """ServerRoot {folder}
PidFile {folder}/pid
DefaultRuntimeDir {folder}
ServerName localhost
User www-data
Group www-data
{loaded}
Include /etc/apache2/mods-available/alias.conf
TypesConfig /etc/mime.types
DirectoryIndex index.php
AddOutputFilterByType DEFLATE text/html
ErrorLog {folder}/error.log
Listen 127.0.0.1:{http}
Listen 127.0.0.1:{https}
<Directory />
AllowOverride None
Require all denied
</Directory>
<IfModule php_module>
AddHandler application/x-httpd-php .php
</IfModule>
"""


def _listen_on_free_port() -> socket.socket:
    """Listen below the kernel's range for source ports, so that no connection takes the port before Apache does."""
    for _ in range(100):
        with suppress(OSError):
            return socket.create_server(("127.0.0.1", 10_000 + randbelow(20_000)))
    raise AssertionError("no port of 127.0.0.1 is free")


class Server:
    """Apache on free ports of 127.0.0.1. Every path of a node is below ``folder``."""

    def __init__(self, folder: Path, php_user: str = "www-data", **settings: object) -> None:
        self.folder, self.root = folder, Path(f"{folder}{get_document_root()}")
        self.store = Path(f"{folder}{add_label(page_store.FOLDER, 'main')}")
        self.php_user = php_user
        self.fpm: subprocess.Popen[bytes] | None = None
        with ExitStack() as stack:
            self.ports = {
                name: stack.enter_context(_listen_on_free_port()).getsockname()[1]
                for name in ("http", "https", "health", "active", "unused")
            }
        self.semaphores = 0x50000000 + (self.ports["http"] << 8)  # servers that run side by side must not share them
        ports = {"health_port": self.ports["health"], "active_port": self.ports["active"]}
        # No HAProxy runs here, so Apache connects directly to PHP-FPM.
        plan = prepare("tasks/apache.py", **{"status_page": True, "client_limits": False, **ports, **settings})
        rendered = {template: self.relocate(text) for _, template, _, text in plan.rendered}
        names = list_required_modules(_MODULES, encrypted=True, cached=True, proxied=True)
        loaded = "\n".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so" for name in names)
        parts = [rendered[f"apache/webha{name}.conf.j2"] for name in ("-protection", "-server", "-health", "")]
        self.write("/apache2.conf", _MAIN_CONFIG.format(folder=folder, loaded=loaded, **self.ports) + "".join(parts))
        # One master runs the site's pools and that of the health pages, as users that this machine has.
        site_pool = re.search(r"(?s)\[webha\]\n.*", rendered["apache/site-fpm.conf.j2"])[0]
        site_pool = site_pool.replace("[webha-health]", "[webha-site-health]")
        pools = rendered["apache/fpm-pools.conf.j2"] + site_pool.replace(ACCOUNT.user, php_user)
        self.write("/fpm.conf", f"[global]\nerror_log = {folder}/fpm.log\n{pools}")
        self.write(PREPEND_SCRIPT_PATH, rendered["apache/prepend.php.j2"])
        self.write(f"{ACCOUNT.config_dir}/publish-upload.php", rendered["apache/publish-upload.php.j2"])
        self.write(f"{ACCOUNT.config_dir}/notices.php", rendered.get("site/notices.php.j2", ""))
        self.write(f"{HEALTH_DIR}/index.php", rendered["apache/health.php.j2"])
        self.write(f"{HEALTH_DIR}/active.php", rendered.get("apache/active.php.j2", ""))

    def relocate(self, text: str) -> str:
        """Replace the ports and paths of a node by those of this server."""
        text = text.replace("*:80>", f"*:{self.ports['http']}>").replace("*:443>", f"*:{self.ports['https']}>")
        text = text.replace(f"Listen {self.ports['active']}", f"Listen 127.0.0.1:{self.ports['active']}")
        for path in map(str, _PATHS):
            text = text.replace(path, f"{self.folder}{path}")
        text = text.replace(str(APACHE_PID_FILE), f"{self.folder}/pid")
        text = text.replace(str(APACHE_LOG_DIR), str(self.folder))
        return text.replace("0x57480000", hex(self.semaphores))

    def write(self, path: str, text: str) -> Path:
        """Write a file at a node's absolute ``path``."""
        file = Path(f"{self.folder}{path}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def publish(self, name: str, text: str) -> None:
        """Write a file below the DocumentRoot."""
        self.write(f"{get_document_root()}/{name}", text)

    def ask(
        self,
        path: str,
        scheme: str = "https",
        password: str = "",
        source: str = "127.0.0.1",
        *,
        method: str = "GET",
        content: Iterable[bytes] | bytes | None = None,
        **headers: str,
    ) -> tuple[int, str, http.client.HTTPMessage]:
        """Return status, body and headers.

        ``scheme`` may also be "health" or "active"; ``source`` is the client's loopback address. An iterable
        ``content`` is sent in chunks.
        """
        if password:
            headers["Authorization"] = f"Basic {b64encode(f'webha:{password}'.encode()).decode()}"
        address, options = ("127.0.0.1", self.ports[scheme]), {"timeout": 60, "source_address": (source, 0)}
        connection = (
            http.client.HTTPSConnection(*address, **options, context=ssl._create_unverified_context())  # noqa: S323 (its own certificate)
            if scheme == "https"
            else http.client.HTTPConnection(*address, **options)
        )
        connection.request(method, path, content, {name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        body = response.read().decode(errors="replace")
        connection.close()
        return response.status, body, response.headers

    def run_script(self, pool_socket: str, name: str) -> str:
        """Return a script's output from one of the site's pools."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(60)
            connection.connect(f"{self.folder}{add_label(pool_socket, 'main')}")
            connection.sendall(encode_request({b"REQUEST_METHOD": b"GET", b"SCRIPT_FILENAME": bytes(self.root / name)}))
            with connection.makefile("rb") as response:
                return decode_output(response.read()).partition(b"\r\n\r\n")[2].decode()


@contextmanager
def run_apache(*, has_acme_certificate: bool = False, **settings: object) -> Iterator[Server]:
    """Run Apache and PHP with the configuration that tasks/apache.py renders from these settings."""
    with ExitStack() as stack:
        # Not pytest's folder, which www-data cannot enter. No character of this name needs quoting in a regular
        # expression.
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="webha_apache_")))
        folder.chmod(0o755)
        server = Server(folder, **{"php_workers": 4, **settings})
        _write_files(server)
        if has_acme_certificate:
            server.write(str(LOCAL_BUNDLE_PATH), Path(f"{folder}{SITE_CERTIFICATE_PATH}").read_text())
        workers = int(str(settings.get("php_workers", 4)))
        removal = ["ipcrm", *(f"-S{server.semaphores + offset}" for offset in (-3, -2, -1, 0, workers))]
        stack.callback(subprocess.run, removal, check=False, capture_output=True)
        server.fpm = _start_daemon(stack, folder, str(FPM), "-F", "-y", f"{folder}/fpm.conf")
        apache = _start_daemon(stack, folder, "apache2", "-D", "FOREGROUND", "-f", f"{folder}/apache2.conf")
        for _ in range(300):
            try:
                # Until Apache listens, a request could get one of its ports as the source port.
                if (folder / "pid").exists() and server.ask("/?alive", "health")[1] == "alive":
                    break
            except OSError:
                pass
            assert apache.poll() is None, (folder / "output").read_text()
            time.sleep(0.1)
        else:
            raise AssertionError("".join(log.read_text() for log in folder.glob("*.log")))
        yield server


def _start_daemon(stack: ExitStack, folder: Path, *command: str) -> subprocess.Popen[bytes]:
    process = subprocess.Popen(
        command,
        env=os.environ | {"APACHE_LOG_DIR": str(folder)},
        stderr=stack.enter_context((folder / "output").open("a")),
        start_new_session=True,  # Apache ends its whole process group
    )
    stack.callback(process.wait, 30)
    stack.callback(process.terminate)
    return process


def _write_files(server: Server) -> None:
    server.write(str(live.STATUS_PAGE_PATH), "the state")
    server.write(LOAD_PATH, "0.10 0.10 0.10 1/200 999")  # other tests keep this machine busy
    server.write(str(get_unavailable_page(VOLUME)), "The site is unavailable.")
    server.publish("index.php", "the site")
    Path(f"{server.folder}{VOLUME}").mkdir(parents=True, exist_ok=True)
    htpasswd = server.write(STATUS_HTPASSWD_PATH, render_htpasswd())
    os.chown(htpasswd, 0, WWW_DATA.pw_gid)
    htpasswd.chmod(0o640)
    Path(f"{server.folder}{SOCKET}").parent.mkdir(parents=True)
    for path in (PHP_RUNTIME_DIR, SITE_RUNTIME_DIR):
        Path(f"{server.folder}{path}").mkdir()
        shutil.chown(f"{server.folder}{path}", server.php_user if path == SITE_RUNTIME_DIR else "www-data")
    for name in ("", *page_store.SUBFOLDERS):
        (server.store / name).mkdir(parents=True)
        shutil.chown(server.store / name, server.php_user)
    request = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost -keyout -"
    )
    server.write(
        SITE_CERTIFICATE_PATH, subprocess.run(request.split(), check=True, capture_output=True, text=True).stdout
    )


def render_htpasswd() -> str:
    """Return the status page's password file for the tests' password."""
    with (
        tempfile.TemporaryDirectory() as secrets,
        patch.object(keys, "SECRETS_DIR", Path(secrets)),
        patch.dict("os.environ", SECRETS),
    ):
        return status_page.build_htpasswd("self-signed")
