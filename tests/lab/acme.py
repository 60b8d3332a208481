"""A local ACME server (Debian's pebble, on loopback), and certbot as it runs on the control machine."""

import json
import os
import ssl
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from urllib.error import URLError
from urllib.request import urlopen

from lab.layout import GATEWAY
from webha.secrets import certificates

DIRECTORY_PORT, MANAGEMENT_PORT, DNS_MANAGEMENT_PORT = (
    14000,
    15000,
    8055,
)  # pebble's two ports, and the DNS server's management port
DNS = "127.0.0.1:8053"
PACKAGES = ("pebble", "certbot")
# certbot's auth hook, which publishes the challenge's TXT record.
AUTH_HOOK = (
    f'curl -s -d "{{\\"host\\":\\"_acme-challenge.$CERTBOT_DOMAIN.\\",\\"value\\":\\"$CERTBOT_VALIDATION\\"}}" '
    f"http://127.0.0.1:{DNS_MANAGEMENT_PORT}/set-txt"
)


def install_packages() -> None:
    """Install pebble and certbot if they are missing, and disable certbot's timer."""
    missing = [
        package
        for package in PACKAGES
        if subprocess.run(["dpkg", "-s", package], capture_output=True, check=False).returncode
    ]
    if missing:
        command = ["apt-get", "install", "-q", "-y", "--no-install-recommends", *missing]
        subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True, timeout=300)
        subprocess.run(["systemctl", "disable", "--now", "--quiet", "certbot.timer"], capture_output=True, check=False)


@dataclass(frozen=True)
class Acme:
    """The directory with the server's CA and with certbot's configuration, work files and logs."""

    folder: Path

    @property
    def root(self) -> str:
        """The root certificate of the certificates that the server issues."""
        trusted = ssl.create_default_context(cafile=str(self.folder / "ca.pem"))
        with urlopen(f"https://127.0.0.1:{MANAGEMENT_PORT}/roots/0", context=trusted) as response:
            return str(response.read().decode())

    def live(self, name: str, file: str) -> Path:
        """Return the path of certbot's current ``file`` for a domain."""
        return self.folder / "live" / name / file

    def certbot(self, verb: str, *arguments: str) -> None:
        """Run certbot against the server."""
        directories = [f"--{kind}-dir={self.folder}" for kind in ("config", "work", "logs")]
        server = f"--server=https://localhost:{DIRECTORY_PORT}/dir"
        result = subprocess.run(
            ["certbot", verb, "-n", *directories, server, *arguments],
            env={**os.environ, "REQUESTS_CA_BUNDLE": str(self.folder / "ca.pem")},
            stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=300,
        )  # fmt: skip
        assert result.returncode == 0, result.stdout + result.stderr


def write_pebble_config(folder: Path, **options: object) -> None:
    """Write pebble.json, with a certificate for the server's own HTTPS that ca.pem has signed."""
    ca = certificates.generate_ca("lab", datetime.now(UTC))
    key, certificate = certificates.split_key_and_certificate(
        certificates.issue_certificate(ca, ["localhost", "127.0.0.1", GATEWAY], datetime.now(UTC))
    )
    for name, text in {
        "ca.pem": certificates.extract_ca_certificate(ca),
        "key.pem": key,
        "cert.pem": certificate,
    }.items():
        (folder / name).write_text(text)
    config = {
        "listenAddress": f"127.0.0.1:{DIRECTORY_PORT}",
        "managementListenAddress": f"127.0.0.1:{MANAGEMENT_PORT}",
        "certificate": str(folder / "cert.pem"),
        "privateKey": str(folder / "key.pem"),
        "httpPort": 5002,
        "tlsPort": 5001,
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": config | options}))


@contextmanager
def run_pebble(folder: Path) -> Iterator[Acme]:
    """Run pebble and its DNS server for the duration of the block."""
    write_pebble_config(folder)
    dns_server = [
        "pebble-challtestsrv",
        f"-dns01={DNS}",
        f"-management=127.0.0.1:{DNS_MANAGEMENT_PORT}",
        "-http01=",
        "-https01=",
        "-tlsalpn01=",
    ]
    server = ["pebble", f"-config={folder / 'pebble.json'}", f"-dnsserver={DNS}"]
    processes = [_start_process(command, folder) for command in (dns_server, server)]
    try:
        acme = Acme(folder)
        _wait_until_ready(acme)
        yield acme
    finally:
        for process in processes:
            process.terminate()
            process.wait(10)


def _start_process(command: Sequence[str], folder: Path) -> subprocess.Popen[bytes]:
    with (folder / f"{command[0]}.log").open("wb") as log:
        # By default pebble rejects one nonce in twenty, and waits up to 15 s before it validates a challenge.
        environment = {**os.environ, "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_VA_NOSLEEP": "1"}
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)


def _wait_until_ready(acme: Acme) -> None:
    deadline = time.monotonic() + 20
    while True:
        try:
            assert acme.root
        except URLError, OSError:
            assert time.monotonic() < deadline, (acme.folder / "pebble.log").read_text()
            time.sleep(0.2)
        else:
            return
