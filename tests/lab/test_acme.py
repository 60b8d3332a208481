"""Certificate renewal with certbot on the control machine, as in docs/https.md, against the lab's own ACME CA."""

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab import acme
from tests.lab.client import Client
from tests.lab.nodes import ROOT, VIP, converge, lab, pyinfra

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.long]
NAME = "www.gonzalonazareno.com"


@pytest.fixture
def server(tmp_path: Path) -> Iterator[acme.Acme]:
    acme.install_packages()
    with acme.run_pebble(tmp_path) as acme_server:
        yield acme_server
    converge("tasks/apache.py")


def fetch_verified_serial(server: acme.Acme, folder: Path) -> str:
    """Verify the certificate at the virtual IP against the CA, and return its serial number."""
    (folder / "root.pem").write_text(server.root)
    request = (
        f"curl -s -o /dev/null -m 10 --cacert {folder}/root.pem --resolve {NAME}:443:{VIP} -w '%{{http_code}}' "
        f"https://{NAME}/"
    )
    assert lab("run", "sh", "-c", request) == "200"
    serial = (
        f"openssl s_client -connect {VIP}:443 -servername {NAME} </dev/null 2>/dev/null | openssl x509 -noout -serial"
    )
    return lab("run", "sh", "-c", serial).strip()


def test_certbot_renewal_hook_installs_the_new_certificate_without_a_failed_request(
    server: acme.Acme, tmp_path: Path
) -> None:
    auth_hook = tmp_path / "proof"
    auth_hook.write_text(f"#!/bin/sh\n{acme.AUTH_HOOK}\n")
    auth_hook.chmod(0o700)
    options = ("--manual", "--preferred-challenges=dns", f"--manual-auth-hook={auth_hook}", "--agree-tos")
    server.certbot("certonly", *options, "--register-unsafely-without-email", "-d", NAME)
    settings = {
        "https": "files",
        "https_certificate": server.live(NAME, "fullchain.pem"),
        "https_key": server.live(NAME, "privkey.pem"),
    }
    data = [word for key, value in settings.items() for word in ("--data", f"{key}={value}")]
    converge("tasks/apache.py", *data)
    before = fetch_verified_serial(server, tmp_path)
    assert pyinfra("tasks/status.py", *data).code == 0
    deploy_command = shlex.join(
        [str(ROOT / "script/lab"), "run", "pyinfra", "inventory.py", "tasks/apache.py", "-y", *data]
    )
    hook = tmp_path / "webha"  # a script, because certbot requires a hook's first word to be a program, unlike "cd"
    hook.write_text(f"#!/bin/sh\ncd {ROOT} && {deploy_command}\n")
    hook.chmod(0o700)
    with Client("https") as client:
        server.certbot("renew", "--force-renewal", "--no-random-sleep-on-renew", f"--deploy-hook={hook}")
    assert client.sent >= 20
    assert client.failed == 0
    assert fetch_verified_serial(server, tmp_path) != before
    assert converge("tasks/apache.py", *data).converged
