"""Protection of private files in any virtual host, the default site, and systemctl commands on Apache's unit."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, everywhere, find_active_node, on, pyinfra

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]


FILES = f"{DOCROOT}/sites/default/files"
DENIED = "Require all denied\\nSetHandler Drupal_Security\\nOptions None\\n"  # as Drupal writes it; not all allowed
SECRETS = {
    "sites/default/files/private/a.txt": "secret",
    "sites/default/files/backup_migrate/x.sql.gz": "secret",
    "sites/default/files/config_x/sync/a.yml.txt": "secret",
    "sites/default/files/php/twig/a.txt": "secret",
    "sites/default/files/a_modules_own/a.txt": "secret",
    "sites/default/files/x.php": "<?php echo 6*7;",
    "sites/default/files/x.phtml": "<?php echo 6*7;",
    "sites/default/files/x.php.jpg": "<?php echo 6*7;",
    "sites/default/files/deep/x.php": "<?php echo 6*7;",
    ".webha-release": "",
    "sites/default/settings.php": "",
    "autoload.php": "",
    "core/lib/Drupal.php": "",
    "core/install.php": "",
    "core/CHANGELOG.txt": "",
    "INSTALL.txt": "",
}
TEST_FOLDERS = ("private", "backup_migrate", "config_x", "php/twig", "deep", "a_modules_own")


@contextmanager
def temporary_apache_site(node: str, file: str, text: str, setup: str = ":") -> Iterator[None]:
    """Temporarily add an unmanaged Apache site on a node."""
    on(node, f"printf '{text}' > /etc/apache2/sites-enabled/{file}; {setup}; systemctl reload apache2; sleep 1.5")
    try:
        yield
    finally:
        on(node, f"rm -f /etc/apache2/sites-enabled/{file}; systemctl reload apache2; sleep 1.5")


@pytest.fixture(scope="module")
def uploads() -> Iterator[None]:
    folders = " ".join(f"{FILES}/{folder}" for folder in (*TEST_FOLDERS, "config_x/sync", "deep/private"))
    files = "; ".join(f"echo '{text}' > {DOCROOT}/{path}" for path, text in SECRETS.items() if text)
    on(
        "nodoha",
        (
            f"mkdir -p {folders}; {files}; for f in deep/a.css deep/config_guide.pdf deep/private/a.jpg "
            f"deep/acme.inc.pdf; do echo public > {FILES}/$f; done"
        ),
    )
    on("nodoha", f"printf '{DENIED}' > {FILES}/a_modules_own/.htaccess; chown -R webha-main: {FILES}")
    yield
    on("nodoha", f"cd {FILES} && rm -rf {' '.join(TEST_FOLDERS)} php x.php x.phtml x.php.jpg")


def fetch_status_codes(node: str, base: str, paths: list[str]) -> dict[str, str]:
    requests = "; ".join(f"curl -sk -m 20 -o /dev/null -w '{path} %{{http_code}}\\n' {base}/{path}" for path in paths)
    return dict(line.split() for line in on(node, requests).splitlines())


@pytest.mark.usefixtures("uploads")
class TestProtection:
    @pytest.mark.core
    def test_private_files_return_403_and_public_uploads_200_at_the_virtual_ip(self) -> None:
        assert set(fetch_status_codes("nodoha", f"http://{VIP}", list(SECRETS)).values()) == {"403"}
        public = [
            f"sites/default/files/deep/{name}"
            for name in ("a.css", "config_guide.pdf", "private/a.jpg", "acme.inc.pdf")
        ]
        assert set(fetch_status_codes("nodoha", f"http://{VIP}", public).values()) == {"200"}

    def test_http_responses_hide_software_versions_and_trace_is_disabled(self) -> None:
        headers = on("nodoha", f"curl -sI http://{VIP}/").lower()
        assert re.findall(r"^server: (.*?)\s*$", headers, re.MULTILINE) == ["apache"]
        assert not re.search(r"^(x-powered-by|x-generator):", headers, re.MULTILINE)
        assert re.findall(r"^(x-frame-options|x-content-type-options|referrer-policy):", headers, re.MULTILINE)
        assert "apache/" not in on("nodoha", f"curl -s http://{VIP}/sites/default/settings.php").lower()
        assert on("nodoha", f"curl -s -o /dev/null -w '%{{http_code}}' -X TRACE http://{VIP}/") == "405"

    def test_private_files_also_return_403_through_a_manually_added_virtual_host(self) -> None:
        site = "Listen 8443\\n<VirtualHost *:8443>\\nDocumentRoot /var/www/html\\n</VirtualHost>\\n"
        with temporary_apache_site("nodoha2", "somebodys.conf", site):
            base = f"http://{ADDRESSES['nodoha2']}:8443/drupal"
            assert set(fetch_status_codes("nodoha2", base, list(SECRETS)).values()) == {"403"}
            assert (
                fetch_status_codes("nodoha2", base, ["sites/default/files/deep/a.css"])[
                    "sites/default/files/deep/a.css"
                ]
                == "200"
            )


def test_manually_added_virtual_host_that_sorts_first_does_not_become_the_default_site() -> None:
    active = find_active_node()
    site = (
        "<VirtualHost *:80>\\nServerName intranet.example\\nDocumentRoot /srv/intranet\\n<Directory "
        "/srv/intranet>\\nRequire all granted\\n</Directory>\\n</VirtualHost>\\n"
    )
    with temporary_apache_site(
        active, "000-intranet.conf", site, "mkdir -p /srv/intranet; echo intranet > /srv/intranet/index.html"
    ):
        assert "<title>" in on(active, f"curl -s http://{VIP}/")
        assert on(active, f"curl -s -H 'Host: intranet.example' http://{VIP}/") == "intranet"
        assert pyinfra("tasks/status.py").code == 0
    on(active, "rm -rf /srv/intranet")


def test_no_request_fails_when_logrotate_runs_or_systemctl_is_told_to_stop_or_restart_apache() -> None:
    active = find_active_node()
    with Client() as client:
        for action in ("restart apache2", "reload apache2", "stop apache2", "start apache2", "try-restart apache2"):
            on(active, f"systemctl {action}")
        on(active, "logrotate -f /etc/logrotate.d/apache2")
    assert client.sent >= 20
    assert client.failed == 0
    marker_path = f"/webha-rotated-{time.time():.0f}"
    on(active, f"sleep 1; curl -s -o /dev/null http://{VIP}{marker_path}; sleep 0.5")
    assert marker_path in on(active, "cat /var/log/apache2/access.log")
    assert on(active, "systemctl is-failed apache2", check=False) == "active"


def test_logrotate_rotates_the_pacemaker_and_gluster_logs() -> None:
    assert set(everywhere("systemctl is-active logrotate.timer").values()) == {"active"}
    on("nodoha3", "logrotate -f /etc/logrotate.conf")
    for log in ("/var/log/pacemaker/pacemaker.log", "/var/log/glusterfs/glusterd.log"):
        assert on("nodoha3", f"ls {log}[.-][0-9]*")  # a number or, for Pacemaker, a date


def test_deploy_repairs_an_apache_unit_that_an_administrator_disabled() -> None:
    on("nodoha2", "systemctl disable --now -q apache2")
    run = pyinfra("tasks/apache.py", "-y")
    assert run.changed == {"Apache: managed by Pacemaker, not systemd": ["nodoha2"]}
    assert pyinfra("tasks/status.py").code == 0


HIDDEN = ["autoload_runtime.php", "package-lock.json", "core/install.php/x"]


@pytest.fixture
def drupal_tool_files() -> Iterator[None]:
    """Files that current Drupal and its tools leave in the docroot. The running release's own files are kept."""
    create_missing = "for f in autoload_runtime.php package-lock.json; do [ -e $f ] || { touch $f; echo $f; }; done"
    created = on("nodoha", f"cd {DOCROOT} && {create_missing}").split()
    yield
    on("nodoha", f"cd {DOCROOT} && rm -f {' '.join(created)}")


@pytest.mark.usefixtures("drupal_tool_files")
def test_apache_returns_403_for_files_that_drupals_own_access_rules_protect() -> None:
    assert set(fetch_status_codes("nodoha", f"http://{VIP}", HIDDEN).values()) == {"403"}


def test_x_content_type_options_header_is_sent_exactly_once() -> None:
    headers = on("nodoha", f"curl -s -o /dev/null -D - -m 20 http://{VIP}/").lower()
    assert headers.count("x-content-type-options") == 1


def test_drupal_cron_runs_with_the_configured_server_name() -> None:
    node = find_active_node()
    assert "//www.gonzalonazareno.com/'" in on(node, "cat /usr/local/lib/webha/drupal-cron.php")
    on(node, "systemctl start webha-cron.service")
    assert on(node, "systemctl is-failed webha-cron.service || :") != "failed"
