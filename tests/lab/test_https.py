"""HTTPS with the cluster's own CA (the default), with a custom certificate, and turned off."""

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.lab.client import Client
from tests.lab.nodes import (
    ROOT,
    VIP,
    Run,
    converge,
    everywhere,
    expect_refusal,
    lab,
    on,
    pyinfra,
    wait_for_healthy_cluster,
)
from webha.secrets import certificates
from webha.secrets.keys import CA_CERTIFICATE_FILE, CA_FILE, SECRETS_DIR, SITE_FILE
from webha.settings.schema import Settings

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]
NAME = "www.gonzalonazareno.com"
RESOLVE_TO_VIP = f"--resolve {NAME}:443:{VIP} --resolve {NAME}:80:{VIP}"
DESCRIBE_CERTIFICATE = "sha256sum /etc/apache2/webha-site.pem; stat -c '%a %U' /etc/apache2/webha-site.pem"


def curl(arguments: str) -> str:
    """Run curl with ``arguments``, discard the response body, and return what it prints."""
    output = lab("run", "sh", "-c", f"curl -s -o /dev/null -m 10 {arguments}", check=False)
    return output.strip()


def fetch_status(arguments: str) -> str:
    return curl(f"-w '%{{http_code}} %{{redirect_url}}' {arguments}").strip()


def test_site_is_served_over_http_and_over_https_with_a_certificate_from_the_cluster_ca() -> None:
    trusted = f"--cacert {ROOT / SECRETS_DIR / CA_CERTIFICATE_FILE}"
    assert fetch_status(f"{trusted} https://{VIP}/") == "200"
    assert fetch_status(f"{trusted} {RESOLVE_TO_VIP} https://{NAME}/") == "200"
    assert fetch_status(f"http://{VIP}/") == "200"
    assert curl(f"https://{VIP}/ -w '%{{http_code}}'") == "000", "a certificate that nobody knows was taken"
    descriptions = set(everywhere(DESCRIBE_CERTIFICATE).values())
    assert len(descriptions) == 1
    assert descriptions.pop().endswith("600 root")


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
        assert [fetch_status(f"-k {scheme}://{VIP}/{path}") for scheme in ("http", "https")] == ["403"] * 2, path


def test_https_certificate_is_replaced_without_a_failed_request() -> None:
    before = everywhere(DESCRIBE_CERTIFICATE)
    ca_pair = (ROOT / SECRETS_DIR / CA_FILE).read_text()
    new_pair = certificates.issue_certificate(ca_pair, Settings({}).certificate_names, datetime.now(UTC))
    (ROOT / SECRETS_DIR / SITE_FILE).write_text(new_pair)
    with Client("https") as client:
        run = converge("tasks/apache.py")
    assert set(run.changed) == {
        "Apache: OpenSSL accepts the site's certificate",
        "Apache: site's key and certificate",
        "Apache: current configuration is active",
    }
    assert client.sent >= 20
    assert client.failed == 0
    assert everywhere(DESCRIBE_CERTIFICATE) != before
    assert fetch_status(f"--cacert {ROOT / SECRETS_DIR / CA_CERTIFICATE_FILE} https://{VIP}/") == "200"
    assert converge("tasks/apache.py").converged
    assert pyinfra("tasks/status.py").code == 0


@pytest.mark.any_release
class TestCustomCertificate:
    """A custom certificate from another CA."""

    @pytest.fixture
    def certificate_options(self, tmp_path: Path) -> Iterator[tuple[str, ...]]:
        now = datetime.now(UTC)
        ca = certificates.generate_ca("theirs", now)
        key, marker, chain = certificates.issue_certificate(ca, [NAME], now).partition("-----BEGIN CERTIFICATE-----")
        (tmp_path / "key.pem").write_text(key)
        (tmp_path / "chain.pem").write_text(marker + chain)
        (tmp_path / "ca.pem").write_text(marker + ca.partition(marker)[2])
        yield (
            "--data", "https=files", "--data", f"https_certificate={tmp_path / 'chain.pem'}",
            "--data", f"https_key={tmp_path / 'key.pem'}", "--data", "https_hsts=300",
        )  # fmt: skip
        converge("tasks/apache.py")
        assert converge("tasks/apache.py").converged

    def test_with_a_custom_certificate_http_redirects_to_https_only_for_the_server_name(
        self, certificate_options: tuple[str, ...], tmp_path: Path
    ) -> None:
        with Client("https") as client:
            converge("tasks/apache.py", *certificate_options)
        assert client.failed == 0
        assert converge("tasks/apache.py", *certificate_options).converged
        assert fetch_status(f"--cacert {tmp_path / 'ca.pem'} {RESOLVE_TO_VIP} https://{NAME}/") == "200"
        for path in ("node/1?a=b%20c", "a%20b%25c%23d", ""):
            assert fetch_status(f"{RESOLVE_TO_VIP} 'http://{NAME}/{path}'") == f"301 https://{NAME}/{path}"
        challenge_path = ".well-known/acme-challenge/x"
        assert (
            fetch_status(f"{RESOLVE_TO_VIP} http://{NAME}/{challenge_path}")
            == fetch_status(f"http://{VIP}/{challenge_path}")
            != ""
        )
        assert not fetch_status(f"http://{VIP}/{challenge_path}").startswith("30")
        assert fetch_status(f"http://{VIP}/") == "200", "the cluster's own eyes"
        output = lab("run", "sh", "-c", f"curl -skI {RESOLVE_TO_VIP} https://{NAME}/").lower()
        assert "strict-transport-security: max-age=300" in output
        assert pyinfra("tasks/status.py", *certificate_options).code == 0


@pytest.mark.any_release
@pytest.mark.long
def test_turning_https_off_removes_the_certificate_and_port_443_and_is_reversible() -> None:
    off = ("--data", "https=off")

    def run_steps(*data: str) -> list[Run]:
        return [converge(f"tasks/{step}.py", *data) for step in ("firewall", "apache", "vip")]

    run_steps(*off)
    try:
        assert set(
            everywhere(
                "ls /etc/apache2/webha-site.pem 2>/dev/null; grep -c 443 /etc/webha/firewall.nft || true"
            ).values()
        ) == {"0"}
        assert fetch_status(f"http://{VIP}/") == "200"
        assert pyinfra("tasks/status.py", *off).code == 0
    finally:
        run_steps()
    assert all(run.converged for run in run_steps())
    assert fetch_status(f"-k https://{VIP}/") == "200"


FOREIGN_SITE = "/etc/apache2/sites-enabled/www-ssl.conf"
PORT_CONFLICTS = {
    "a site called": (
        (
            f"printf '<VirtualHost *:443>\\nServerName {NAME}\\nSSLEngine on\\nSSLCertificateFile "
            f"/etc/apache2/webha-site.pem\\n</VirtualHost>\\n' > {FOREIGN_SITE}"
        ),
        f"rm {FOREIGN_SITE}",
    ),
    "port 443 is held by python3": (
        "crm node standby nodoha3; sleep 8; systemd-run -q --unit=theirs python3 -m http.server 443; sleep 1",
        "systemctl stop theirs; crm node online nodoha3",
    ),
}


@pytest.mark.any_release
@pytest.mark.parametrize(
    "message", ["a site called", pytest.param("port 443 is held by python3", marks=pytest.mark.long)]
)
def test_deploy_refuses_https_if_another_site_or_program_uses_port_443(message: str) -> None:
    """For the case with a program, the node is put in standby, so that Apache frees the port."""
    break_command, repair_command = PORT_CONFLICTS[message]
    on("nodoha3", break_command)
    try:
        output = expect_refusal(
            "tasks/apache.py",
            "--data",
            'apache_modules=["rewrite","headers","expires","status","unique_id"]',
        )
        assert message in output
        assert "or set https to off" in output
    finally:
        on("nodoha3", repair_command)
    wait_for_healthy_cluster()
    converge("tasks/apache.py")  # apply the files that the other nodes have already received
    assert converge("tasks/apache.py").converged
