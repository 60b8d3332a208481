"""A real S3 server, MinIO, with a private CA, a region, and keys with the policies that owners use."""

import json
import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from webha.secrets import certificates

ROOT = Path(__file__).parent.parent
REGION, SECRET = "lab-north-7", "s3cretword"
_PATH = f"{ROOT}/.venv/minio/bin:{os.environ['PATH']}"  # see script/setup
NEEDS_MINIO = pytest.mark.skipif(not shutil.which("minio", path=_PATH), reason="needs conda-forge's minio-server")


def read_documented_policy() -> dict[str, Any]:
    """Return the policy in the manual, for the bucket "points"."""
    text = re.findall(r"(?s)```json\n(.*?)```", (ROOT / "docs/append-only.md").read_text())[0]
    return dict(json.loads(text.replace("BUCKET", "points")))


def _allow(*actions: str) -> dict[str, Any]:
    statement = {"Effect": "Allow", "Action": [f"s3:{action}" for action in actions], "Resource": ["arn:aws:s3:::*"]}
    return {"Version": "2012-10-17", "Statement": [statement]}


@dataclass(frozen=True)
class S3Server:
    """A MinIO with the buckets "points" and, with object lock, "locked". Each key's ID is its policy's name."""

    url: str
    folder: Path
    prefix: tuple[str, ...]  # runs a command in the server's network

    @property
    def certificate(self) -> Path:
        return self.folder / "client/certs/CAs/ca.crt"

    def run_client(self, *arguments: str) -> str:
        """Run MinIO's client as the administrator. The server's name is "s3"."""
        login = self.url.replace("//", f"//admin:{SECRET}@")
        command = (*self.prefix, "mc", "--config-dir", str(self.folder / "client"), *arguments)
        environment = {"PATH": _PATH, "MC_HOST_s3": login, "MC_REGION": REGION, "HOME": str(self.folder)}
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout


@contextmanager
def run_s3_server(folder: Path, address: str, *prefix: str, host: str = "") -> Iterator[S3Server]:
    """Yield a server at ``address``. With ``host``, its buckets are also subdomains of that name."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        server = S3Server(f"https://{address}:{probe.getsockname()[1]}", folder, prefix)
    _write_certificates(server, [address, *([host, f"points.{host}"] if host else [])])
    environment = {"PATH": _PATH, "MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": SECRET, "MINIO_DOMAIN": host}
    environment |= {"MINIO_SITE_REGION": REGION, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": str(folder)}
    options = ("--quiet", "--certs-dir", str(folder / "certs"), "--address", server.url.removeprefix("https://"))
    with subprocess.Popen((*prefix, "minio", "server", *options, str(folder / "data")), env=environment) as process:
        try:
            _create_buckets_and_keys(server)
            yield server
        finally:
            process.kill()


def _write_certificates(server: S3Server, names: list[str]) -> None:
    now = datetime.now(UTC)
    ca_pair = certificates.generate_ca("s3", now)
    key, certificate = certificates.split_key_and_certificate(certificates.issue_certificate(ca_pair, names, now))
    for path, text in (
        (server.folder / "certs/private.key", key),
        (server.folder / "certs/public.crt", certificate),
        (server.certificate, certificates.extract_ca_certificate(ca_pair)),
    ):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def _create_buckets_and_keys(server: S3Server) -> None:
    for attempts_left in reversed(range(100)):
        try:
            server.run_client("mb", "--region", REGION, "s3/points")
            break
        except subprocess.CalledProcessError:
            if not attempts_left:
                raise
            time.sleep(0.3)
    server.run_client("mb", "--region", REGION, "--with-lock", "s3/locked")
    server.run_client("retention", "set", "--default", "COMPLIANCE", "1d", "s3/locked")
    policies = {
        "everything": _allow("*"),
        "documented": read_documented_policy(),
        "no-deletion": _allow("ListBucket", "GetBucketLocation", "GetObject", "PutObject"),
        "read-only": _allow("ListBucket", "GetBucketLocation", "GetObject"),
        "no-location": _allow("ListBucket", "GetObject", "PutObject", "DeleteObject"),
    }
    for name, policy in policies.items():
        (server.folder / "policy.json").write_text(json.dumps(policy))
        server.run_client("admin", "policy", "create", "s3", name, str(server.folder / "policy.json"))
        server.run_client("admin", "user", "add", "s3", name, SECRET)
        server.run_client("admin", "policy", "attach", "s3", name, "--user", name)
