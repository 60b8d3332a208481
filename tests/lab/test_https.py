"""The site over TLS: by the cluster's own authority from the first run on, with somebody's certificate, and without."""

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.lab.client import Client
from tests.lab.nodes import ROOT, VIP, Run, converge, everywhere, lab, on, pyinfra, refused, whole
from webha.secrets import certificates
from webha.secrets.keys import CA_CERTIFICATE_FILE, SECRETS_DIR, SITE_FILE

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]
NAME = "www.gonzalonazareno.com"
TO_VIP = f"--resolve {NAME}:443:{VIP} --resolve {NAME}:80:{VIP}"
HELD = "sha256sum /etc/apache2/webha-site.pem; stat -c '%a %U' /etc/apache2/webha-site.pem"


def curl(words: str) -> str:
    """Return what curl prints of one request: the code, then what ``words`` ask for."""
    said = lab("run", "sh", "-c", f"curl -s -o /dev/null -m 10 {words}", check=False)
    return said.strip()


def code(words: str) -> str:
    return curl(f"-w '%{{http_code}} %{{redirect_url}}' {words}").strip()


def test_site_is_served_over_http_and_over_https_with_a_certificate_from_the_cluster_ca() -> None:
    trusted = f"--cacert {ROOT / SECRETS_DIR / CA_CERTIFICATE_FILE}"
    assert code(f"{trusted} https://{VIP}/") == "200"
    assert code(f"{trusted} {TO_VIP} https://{NAME}/") == "200"
    assert code(f"http://{VIP}/") == "200"
    assert curl(f"https://{VIP}/ -w '%{{http_code}}'") == "000", "a certificate that nobody knows was taken"
    held = set(everywhere(HELD).values())
    assert len(held) == 1
    assert held.pop().endswith("600 root")


def test_https_rejects_tls_1_1_and_sends_no_hsts_header_by_default() -> None:
    assert curl(f"-k --ciphers DEFAULT@SECLEVEL=0 --tls-max 1.1 https://{VIP}/ -w '%{{http_code}}'") == "000"
    assert curl(f"-k --tls-max 1.2 https://{VIP}/ -w '%{{http_code}}'") == "200"
    assert "strict-transport" not in lab("run", "curl", "-skI", f"https://{VIP}/").lower()


def test_protected_paths_return_403_over_both_http_and_https() -> None:
    for path in (
        "sites/default/settings.php",
        "core/CHANGELOG.txt",
        ".htaccess",
        "vendor/x.php",
        "sites/default/files/a.php",
    ):
        assert [code(f"-k {scheme}://{VIP}/{path}") for scheme in ("http", "https")] == ["403"] * 2, path


def test_https_certificate_is_replaced_without_a_failed_request() -> None:
    before = everywhere(HELD)
    (ROOT / SECRETS_DIR / SITE_FILE).unlink()
    with Client("https") as client:
        run = converge("tasks/apache.py")
    assert set(run.changed) == {
        "Apache: OpenSSL accepts the site's certificate",
        "Apache: site's key and certificate",
        "Apache: current configuration is active",
    }
    assert client.asked >= 20
    assert client.failed == 0
    assert everywhere(HELD) != before
    assert code(f"--cacert {ROOT / SECRETS_DIR / CA_CERTIFICATE_FILE} https://{VIP}/") == "200"
    assert converge("tasks/apache.py").converged
    assert pyinfra("tasks/status.py").code == 0


@pytest.mark.any_release
class TestFiles:
    """Somebody's certificate, of an authority of theirs."""

    @pytest.fixture
    def data(self, tmp_path: Path) -> Iterator[tuple[str, ...]]:
        now = datetime.now(UTC)
        authority = certificates.generate_ca("theirs", now)
        key, begin, chain = certificates.issue_certificate(authority, [NAME], now).partition(
            "-----BEGIN CERTIFICATE-----"
        )
        (tmp_path / "key.pem").write_text(key)
        (tmp_path / "chain.pem").write_text(begin + chain)
        (tmp_path / "ca.pem").write_text(begin + authority.partition(begin)[2])
        yield (
            "--data", "https=files", "--data", f"https_certificate={tmp_path / 'chain.pem'}",
            "--data", f"https_key={tmp_path / 'key.pem'}", "--data", "https_hsts=300",
        )  # fmt: skip
        converge("tasks/apache.py")
        assert converge("tasks/apache.py").converged

    def test_with_a_custom_certificate_http_redirects_to_https_only_for_the_server_name(
        self, data: tuple[str, ...], tmp_path: Path
    ) -> None:
        with Client("https") as client:
            converge("tasks/apache.py", *data)
        assert client.failed == 0
        assert converge("tasks/apache.py", *data).converged
        assert code(f"--cacert {tmp_path / 'ca.pem'} {TO_VIP} https://{NAME}/") == "200"
        for path in ("node/1?a=b%20c", "a%20b%25c%23d", ""):
            assert code(f"{TO_VIP} 'http://{NAME}/{path}'") == f"301 https://{NAME}/{path}"
        proof = ".well-known/acme-challenge/x"
        assert code(f"{TO_VIP} http://{NAME}/{proof}") == code(f"http://{VIP}/{proof}") != ""
        assert not code(f"http://{VIP}/{proof}").startswith("30")
        assert code(f"http://{VIP}/") == "200", "the cluster's own eyes"
        said = lab("run", "sh", "-c", f"curl -skI {TO_VIP} https://{NAME}/").lower()
        assert "strict-transport-security: max-age=300" in said
        assert pyinfra("tasks/status.py", *data).code == 0


@pytest.mark.any_release
@pytest.mark.long
def test_turning_https_off_removes_the_certificate_and_port_443_and_is_reversible() -> None:
    off = ("--data", "https=off")

    def steps(*data: str) -> list[Run]:
        return [converge(f"tasks/{step}.py", *data) for step in ("firewall", "apache", "vip")]

    steps(*off)
    try:
        assert set(
            everywhere(
                "ls /etc/apache2/webha-site.pem 2>/dev/null; grep -c 443 /etc/webha/firewall.nft || true"
            ).values()
        ) == {"0"}
        assert code(f"http://{VIP}/") == "200"
        assert pyinfra("tasks/status.py", *off).code == 0
    finally:
        steps()
    assert all(one.converged for one in steps())
    assert code(f"-k https://{VIP}/") == "200"


THEIRS = "/etc/apache2/sites-enabled/www-ssl.conf"
OTHERS = {
    "a site called": (
        (
            f"printf '<VirtualHost *:443>\\nServerName {NAME}\\nSSLEngine on\\nSSLCertificateFile "
            f"/etc/apache2/webha-site.pem\\n</VirtualHost>\\n' > {THEIRS}"
        ),
        f"rm {THEIRS}",
    ),
    "port 443 is held by python3": (
        "crm node standby nodoha3; sleep 8; systemd-run -q --unit=theirs python3 -m http.server 443; sleep 1",
        "systemctl stop theirs; crm node online nodoha3",
    ),
}


@pytest.mark.any_release
@pytest.mark.parametrize(
    "words", ["a site called", pytest.param("port 443 is held by python3", marks=pytest.mark.long)]
)
def test_deploy_refuses_https_if_another_site_or_program_uses_port_443(words: str) -> None:
    """By a program: on a node where Apache is not wanted for the time, so that its port is free."""
    breaks, mends = OTHERS[words]
    on("nodoha3", breaks)
    try:
        said = refused(
            "tasks/apache.py",
            "--data",
            'apache_modules=["rewrite","headers","expires","status","unique_id"]',
        )
        assert words in said
        assert "or set https to off" in said
    finally:
        on("nodoha3", mends)
    whole()
    converge("tasks/apache.py")  # what landed on the others is in force
    assert converge("tasks/apache.py").converged
