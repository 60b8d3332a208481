"""Who gets the status page, asked of a real Apache with the site's own virtual hosts."""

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
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import patch

import pytest

from webha.apache.manifest import CERTIFICATE, STATUS_USERS
from webha.secrets import keys, status_page
from webha_node.commands import wait_until
from webha_node.page import live
from webha_node.site.webroot import link

from ..prepared import SECRETS, planned

pytestmark = pytest.mark.skipif(
    shutil.which("apache2") is None or os.geteuid() != 0, reason="needs Debian's package apache2, and root"
)
MODULES = [
    "mpm_prefork",
    "authz_core",
    "authz_user",
    "authn_core",
    "authn_file",
    "auth_basic",
    "alias",
    "rewrite",
    "headers",
    "dir",
    "mime",
    "ssl",
]
TEMPLATE = "apache/webha.conf.j2"
NOBODY = pwd.getpwnam("www-data")


class Server:
    """Apache on two free ports of 127.0.0.1, in a folder of its own."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.ports = {}
        for scheme in ("http", "https"):
            with socket.create_server(("127.0.0.1", 0)) as one:
                self.ports[scheme] = one.getsockname()[1]
        plan = planned("tasks/apache.py", status_page=True)
        text = next(text for _, template, _, text in plan.rendered if template == TEMPLATE)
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


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    folder = Path(tempfile.mkdtemp(prefix="webha-apache-"))  # www-data gets to it, as it does not to pytest's
    folder.chmod(0o755)
    one = Server(folder)
    for path, text in (
        (str(live.FILE), "the state"),
        (STATUS_USERS, users()),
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


def users() -> str:
    """Return the file that the step places, of the tests' password."""
    with (
        tempfile.TemporaryDirectory() as secrets,
        patch.object(keys, "SECRETS", Path(secrets)),
        patch.dict("os.environ", SECRETS),
    ):
        return status_page.htpasswd("self-signed")


PASSWORD = SECRETS["WEBHA_STATUS_PAGE_PASSWORD"]


def test_who_answers_is_no_root_and_reads_the_password_all_the_same(server: Server) -> None:
    server.ask("/")
    (parent,) = (server.folder / "pid").read_text().split()
    children = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    # One that has just begun is root for a moment.
    assert wait_until(lambda: {Path(f"/proc/{one}").stat().st_uid for one in children} == {NOBODY.pw_uid}, 20, 0.05)
    assert Path(f"{server.folder}{STATUS_USERS}").stat().st_mode & 0o777 == 0o640


def test_the_page_is_for_who_has_the_password(server: Server) -> None:
    assert server.ask("/webha-status/", password=PASSWORD)[:2] == (200, "the state")
    for wrong in ("", "x"):
        status, body, headers = server.ask("/webha-status/", password=wrong)
        assert status == 401
        assert headers["WWW-Authenticate"].startswith("Basic")
        assert "the state" not in body


def test_it_reloads_by_itself_only_where_that_is_asked_for_and_is_kept_nowhere(server: Server) -> None:
    for query in ("", "?"):
        headers = server.ask(f"/webha-status/{query}", password=PASSWORD)[2]
        assert (headers["Refresh"], headers["Cache-Control"]) == (None, "no-store")
    for language in ("en", "es"):
        refresh = server.ask(f"/webha-status/?{language}", password=PASSWORD)[2]["Refresh"]
        assert re.fullmatch(rf"30; url=\?{language}=\d{{14}}#{language}", refresh)


def test_without_the_slash_no_password_is_asked_for_that_browsers_would_give_to_the_site(server: Server) -> None:
    status, _, headers = server.ask("/webha-status")
    assert (status, headers["WWW-Authenticate"]) == (302, None)
    assert headers["Location"].endswith("/webha-status/")


@pytest.mark.parametrize("path", ["/webha-status", "/webha-status/", "/webha-status/?en", "/webha-status/x"])
def test_over_plain_http_nobody_gets_it_or_is_asked_for_the_password(server: Server, path: str) -> None:
    status, body, headers = server.ask(path, "http", PASSWORD)
    assert (status, headers["WWW-Authenticate"]) == (302, None)
    assert headers["Location"].startswith("https://127.0.0.1/webha-status/")
    assert "the state" not in body
    assert server.ask(path, "http", PASSWORD, X_Forwarded_Proto="https")[0] == 403


def test_the_site_has_the_rest(server: Server) -> None:
    assert server.ask("/")[:2] == (200, "the site")
    assert server.ask("/webha-statusx")[:2] == (200, "the site")


def test_it_answers_while_the_volume_is_away_and_says_so_where_nobody_wrote_it(server: Server) -> None:
    index, page = (Path(f"{server.folder}{path}") for path in (f"{link()}/index.php", live.FILE))
    index.rename(f"{index}.away")
    try:
        assert server.ask("/")[0] == 503
        assert server.ask("/webha-status/", password=PASSWORD)[:2] == (200, "the state")
        page.rename(f"{page}.away")
        status, body, _ = server.ask("/webha-status/", password=PASSWORD)
        assert status == 404
        assert "webha-watch" in body
    finally:
        Path(f"{index}.away").rename(index)
        Path(f"{page}.away").rename(page)
