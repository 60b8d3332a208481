"""What nobody gets of the site, whatever virtual host reaches it; whose page it is; and habits around systemd's unit
of Apache.
"""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, everywhere, holder, on, pyinfra

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]


FILES = f"{DOCROOT}/sites/default/files"
DENIED = (
    "Require all denied\\nSetHandler Drupal_Security\\nOptions None\\n"  # as Drupal writes it: more than we let it say
)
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
OURS = ("private", "backup_migrate", "config_x", "php/twig", "deep", "a_modules_own")


@contextmanager
def configured(here: str, file: str, text: str, more: str = ":") -> Iterator[None]:
    """Another administrator's site in Apache on the node ``here``, for a while."""
    on(here, f"printf '{text}' > /etc/apache2/sites-enabled/{file}; {more}; systemctl reload apache2; sleep 1.5")
    try:
        yield
    finally:
        on(here, f"rm -f /etc/apache2/sites-enabled/{file}; systemctl reload apache2; sleep 1.5")


@pytest.fixture(scope="module")
def uploads() -> Iterator[None]:
    folders = " ".join(f"{FILES}/{one}" for one in (*OURS, "config_x/sync", "deep/private"))
    files = "; ".join(f"echo '{text}' > {DOCROOT}/{path}" for path, text in SECRETS.items() if text)
    on(
        "nodoha",
        (
            f"mkdir -p {folders}; {files}; for f in deep/a.css deep/config_guide.pdf deep/private/a.jpg "
            f"deep/acme.inc.pdf; do echo public > {FILES}/$f; done"
        ),
    )
    on("nodoha", f"printf '{DENIED}' > {FILES}/a_modules_own/.htaccess; chown -R www-data: {FILES}")
    yield
    on("nodoha", f"cd {FILES} && rm -rf {' '.join(OURS)} php x.php x.phtml x.php.jpg")


def answers(here: str, base: str, paths: list[str]) -> dict[str, str]:
    asked = "; ".join(f"curl -sk -m 20 -o /dev/null -w '{path} %{{http_code}}\\n' {base}/{path}" for path in paths)
    return dict(line.split() for line in on(here, asked).splitlines())


@pytest.mark.usefixtures("uploads")
class TestProtection:
    @pytest.mark.core
    def test_private_files_return_403_and_public_uploads_200_at_the_virtual_ip(self) -> None:
        assert set(answers("nodoha", f"http://{VIP}", list(SECRETS)).values()) == {"403"}
        public = [
            f"sites/default/files/deep/{name}"
            for name in ("a.css", "config_guide.pdf", "private/a.jpg", "acme.inc.pdf")
        ]
        assert set(answers("nodoha", f"http://{VIP}", public).values()) == {"200"}

    def test_http_responses_hide_software_versions_and_trace_is_disabled(self) -> None:
        said = on("nodoha", f"curl -sI http://{VIP}/").lower()
        assert re.findall(r"^server: (.*?)\s*$", said, re.MULTILINE) == ["apache"]
        assert not re.search(r"^(x-powered-by|x-generator):", said, re.MULTILINE)
        assert re.findall(r"^(x-frame-options|x-content-type-options|referrer-policy):", said, re.MULTILINE)
        assert "apache/" not in on("nodoha", f"curl -s http://{VIP}/sites/default/settings.php").lower()
        assert on("nodoha", f"curl -s -o /dev/null -w '%{{http_code}}' -X TRACE http://{VIP}/") == "405"

    def test_private_files_also_return_403_through_a_manually_added_virtual_host(self) -> None:
        site = "Listen 8443\\n<VirtualHost *:8443>\\nDocumentRoot /var/www/html\\n</VirtualHost>\\n"
        with configured("nodoha2", "somebodys.conf", site):
            base = f"http://{ADDRESSES['nodoha2']}:8443/drupal"
            assert set(answers("nodoha2", base, list(SECRETS)).values()) == {"403"}
            assert (
                answers("nodoha2", base, ["sites/default/files/deep/a.css"])["sites/default/files/deep/a.css"] == "200"
            )


def test_manually_added_virtual_host_that_sorts_first_does_not_become_the_default_site() -> None:
    here = holder()
    site = (
        "<VirtualHost *:80>\\nServerName intranet.example\\nDocumentRoot /srv/intranet\\n<Directory "
        "/srv/intranet>\\nRequire all granted\\n</Directory>\\n</VirtualHost>\\n"
    )
    with configured(
        here, "000-intranet.conf", site, "mkdir -p /srv/intranet; echo intranet > /srv/intranet/index.html"
    ):
        assert "<title>" in on(here, f"curl -s http://{VIP}/")
        assert on(here, f"curl -s -H 'Host: intranet.example' http://{VIP}/") == "intranet"
        assert pyinfra("tasks/status.py").code == 0
    on(here, "rm -rf /srv/intranet")


def test_systemctl_restart_or_stop_of_apache_and_logrotate_fail_no_request() -> None:
    here = holder()
    with Client() as client:
        for habit in ("restart apache2", "reload apache2", "stop apache2", "start apache2", "try-restart apache2"):
            on(here, f"systemctl {habit}")
        on(here, "logrotate -f /etc/logrotate.d/apache2")
    assert client.asked >= 20
    assert client.failed == 0
    marked = f"/webha-rotated-{time.time():.0f}"
    on(here, f"sleep 1; curl -s -o /dev/null http://{VIP}{marked}; sleep 0.5")
    assert marked in on(here, "cat /var/log/apache2/access.log")
    assert on(here, "systemctl is-failed apache2", check=False) == "active"


def test_logrotate_rotates_the_corosync_and_gluster_logs() -> None:
    assert set(everywhere("systemctl is-active logrotate.timer").values()) == {"active"}
    on("nodoha3", "logrotate -f /etc/logrotate.conf")
    for log in ("/var/log/corosync/corosync.log", "/var/log/glusterfs/glusterd.log"):
        assert on("nodoha3", f"ls {log}.1*")


def test_deploy_repairs_an_apache_unit_that_an_administrator_disabled() -> None:
    on("nodoha2", "systemctl disable --now -q apache2")
    run = pyinfra("tasks/apache.py", "-y")
    assert run.changed == {"Apache: managed by Pacemaker, not systemd": ["nodoha2"]}
    assert pyinfra("tasks/status.py").code == 0


HIDDEN = ["autoload_runtime.php", "package-lock.json", "core/install.php/x"]


@pytest.fixture
def top() -> Iterator[None]:
    """Files that today's Drupal and its tools leave in the docroot; those of the release that runs stay."""
    absent = "for f in autoload_runtime.php package-lock.json; do [ -e $f ] || { touch $f; echo $f; }; done"
    made = on("nodoha", f"cd {DOCROOT} && {absent}").split()
    yield
    on("nodoha", f"cd {DOCROOT} && rm -f {' '.join(made)}")


@pytest.mark.usefixtures("top")
def test_apache_serves_no_file_that_drupals_own_rules_hide() -> None:
    assert set(answers("nodoha", f"http://{VIP}", HIDDEN).values()) == {"403"}


def test_x_content_type_options_header_is_sent_exactly_once() -> None:
    said = on("nodoha", f"curl -s -o /dev/null -D - -m 20 http://{VIP}/").lower()
    assert said.count("x-content-type-options") == 1


def test_drupal_cron_runs_with_the_configured_server_name() -> None:
    here = holder()
    assert "//www.gonzalonazareno.com/'" in on(here, "cat /usr/local/lib/webha/drupal-cron.php")
    on(here, "systemctl start webha-cron.service")
    assert on(here, "systemctl is-failed webha-cron.service || :") != "failed"
