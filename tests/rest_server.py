"""restic's real REST server, with the options, the certificate and the pruning script of docs/append-only.md."""

import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

USER, PASSWORD = "hacloud", "it's a/r3stword:@ %41#ñ"
NEEDS_REST_SERVER = pytest.mark.skipif(
    not all(map(shutil.which, ("restic", "restic-rest-server", "htpasswd"))),
    reason="needs restic, htpasswd and restic-rest-server (a package of Debian 13) in PATH",
)


def read_recipe(pattern: str) -> str:
    (text,) = re.findall(pattern, (Path(__file__).parents[1] / "docs/append-only.md").read_text())
    return str(text)


@dataclass(frozen=True)
class RestServer:
    target: str
    repository: Path
    certificate: Path

    def backdate_arrival(self, snapshot_id: str, timestamp: float) -> None:
        (path,) = self.repository.glob(f"snapshots/{snapshot_id}*")
        os.utime(path, (timestamp, timestamp))

    def prune(self, password: str) -> None:
        script = read_recipe(r"(?s)(#!/usr/bin/python3.*?)```")
        environment = os.environ | {"RESTIC_PASSWORD": password}
        subprocess.run([sys.executable, "-c", script, str(self.repository)], env=environment, check=True)


@contextmanager
def run_rest_server(
    folder: Path, address: str, prefix: Sequence[str] = (), *, is_append_only: bool = True
) -> Iterator[RestServer]:
    """Run the server on a free port. ``prefix`` is a command that enters a network namespace."""
    openssl = read_recipe(r"openssl req .*").replace("DNS:backup.example.org", f"IP:{address}")
    subprocess.run(openssl.split(), cwd=folder, check=True, capture_output=True)
    subprocess.run(["htpasswd", "-ciB", "users.htpasswd", USER], input=PASSWORD.encode(), cwd=folder, check=True)
    options = read_recipe(r'ARGS="(.*)"').replace("/etc/restic-rest-server/", "").split()
    if not is_append_only:
        options.remove("--append-only")
    command = [*prefix, "restic-rest-server", "--path", "points", "--listen", f"{address}:0", *options]
    log = folder / "server.log"
    with log.open("w") as output, subprocess.Popen(command, cwd=folder, stdout=output, stderr=output) as process:
        try:
            deadline = time.monotonic() + 120
            while not (match := re.search(r"start server on (\S+)\n", log.read_text())):
                assert process.poll() is None, log.read_text()
                assert time.monotonic() < deadline, log.read_text()
                time.sleep(0.05)
            yield RestServer(f"rest:https://{USER}@{match[1]}/{USER}", folder / "points" / USER, folder / "tls.crt")
        finally:
            process.terminate()
