"""A real Apache on the loopback interface, with the configuration that the deploy renders."""

import http.client
import os
import pwd
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

import pytest

from webha.apache.manifest import CERTIFICATE, STATUS_USERS
from webha.secrets import keys, status_page
from webha_node.page import live
from webha_node.site.webroot import link

from ..prepared import SECRETS, planned

needs_apache = pytest.mark.skipif(
    shutil.which("apache2") is None or os.geteuid() != 0, reason="needs Debian's package apache2, and root"
)
MODULES = [
    "mpm_prefork",
    "authz_core",
    "authz_host",
    "authz_user",
    "authn_core",
    "authn_file",
    "auth_basic",
    "alias",
    "setenvif",
    "rewrite",
    "headers",
    "dir",
    "mime",
    "ssl",
]
NOBODY = pwd.getpwnam("www-data")


class Server:
    """Apache on two free ports of 127.0.0.1, in a folder of its own."""

    def __init__(self, folder: Path, **settings: object) -> None:
        self.folder = folder
        self.ports = {}
        for scheme in ("http", "https"):
            with socket.create_server(("127.0.0.1", 0)) as one:
                self.ports[scheme] = one.getsockname()[1]
        plan = planned("tasks/apache.py", status_page=True, **settings)
        rendered = {template: text for _, template, _, text in plan.rendered}
        text = rendered["apache/webha-protection.conf.j2"] + rendered["apache/webha.conf.j2"]
        for old, new in (
            ("*:80>", f"*:{self.ports['http']}>"),
            ("*:443>", f"*:{self.ports['https']}>"),
            *((path, f"{folder}{path}") for path in (str(link()), CERTIFICATE, STATUS_USERS, str(live.FILE))),
        ):
            assert old in text
            text = text.replace(old, new)
        loaded = "\n".join(f"LoadModule {one}_module /usr/lib/apache2/modules/mod_{one}.so" for one in MODULES)
        (folder / "apache2.conf").write_text(
            f"""ServerRoot {folder}
PidFile {folder}/pid
ServerName localhost
User www-data
Group www-data
{loaded}
TypesConfig /etc/mime.types
ErrorLog {folder}/error.log
LogFormat "%h %r" combined
Listen 127.0.0.1:{self.ports["http"]}
Listen 127.0.0.1:{self.ports["https"]}
<Directory />
AllowOverride None
Require all denied
</Directory>
{text}"""
        )

    def ask(
        self, path: str, scheme: str = "https", password: str = "", **headers: str
    ) -> tuple[int, str, http.client.HTTPMessage]:
        """Return status, body and headers."""
        if password:
            headers["Authorization"] = f"Basic {b64encode(f'webha:{password}'.encode()).decode()}"
        connection = (
            http.client.HTTPConnection("127.0.0.1", self.ports["http"], timeout=10)
            if scheme == "http"
            else http.client.HTTPSConnection(
                "127.0.0.1",
                self.ports["https"],
                timeout=10,
                context=ssl._create_unverified_context(),  # noqa: S323 (its own certificate)
            )
        )
        connection.request("GET", path, headers={name.replace("_", "-"): value for name, value in headers.items()})
        answer = connection.getresponse()
        body = answer.read().decode()
        connection.close()
        return answer.status, body, answer.headers


@contextmanager
def run_apache(**settings: object) -> Iterator[Server]:
    """Run Apache with the configuration that tasks/apache.py renders from these settings."""
    folder = Path(tempfile.mkdtemp(prefix="webha-apache-"))  # www-data gets to it, as it does not to pytest's
    folder.chmod(0o755)
    one = Server(folder, **settings)
    for path, text in (
        (str(live.FILE), "the state"),
        (STATUS_USERS, render_users()),
        (f"{link()}/index.php", "the site"),
    ):
        place = Path(f"{folder}{path}")
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(text)
    os.chown(f"{folder}{STATUS_USERS}", 0, NOBODY.pw_gid)
    Path(f"{folder}{STATUS_USERS}").chmod(0o640)
    certificate = Path(f"{folder}{CERTIFICATE}")
    subprocess.run(
        [
            *(
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-days",
                "2",
            ),
            *("-subj", "/CN=localhost", "-keyout", f"{folder}/key", "-out", certificate),
        ],
        check=True,
        capture_output=True,
    )
    certificate.write_text(certificate.read_text() + Path(f"{folder}/key").read_text())
    process = subprocess.Popen(
        ["apache2", "-D", "FOREGROUND", "-f", f"{folder}/apache2.conf"],
        env=os.environ | {"APACHE_LOG_DIR": str(folder)},
        start_new_session=True,  # at its end it ends its whole process group
    )
    try:
        for _ in range(100):
            try:
                socket.create_connection(("127.0.0.1", one.ports["https"]), timeout=1).close()
                break
            except OSError:
                assert process.poll() is None, (folder / "error.log").read_text()
                time.sleep(0.1)
        yield one
    finally:
        process.terminate()
        process.wait(20)
        shutil.rmtree(folder)


def render_users() -> str:
    """Return the file that the step places, of the tests' password."""
    with (
        tempfile.TemporaryDirectory() as secrets,
        patch.object(keys, "SECRETS", Path(secrets)),
        patch.dict("os.environ", SECRETS),
    ):
        return status_page.htpasswd("self-signed")
