"""The stand-in for the publishers on the lab's network."""

import os
import subprocess
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from shlex import quote
from tempfile import TemporaryDirectory
from unittest.mock import patch

from lab import network
from lab.layout import GATEWAY
from tests import publishers
from tests.lab.nodes import ADDRESSES, ROOT, everywhere, wait_until

URL = f"https://{GATEWAY}:{publishers.PORT}"
REDIRECTING_PLUGIN = publishers.REDIRECTING_PLUGIN.replace("@URL@", URL)


@contextmanager
def run_publisher(nodes: Collection[str] = ADDRESSES) -> Iterator[Path]:
    """Yield the folder that is published. The nodes, and the commands that start meanwhile, trust the server."""
    with TemporaryDirectory() as folder:
        command = network.build_hub_command(sys.executable, "-m", publishers.__name__, GATEWAY, folder)
        certificate = Path(folder, "ca.crt")
        with subprocess.Popen(command, cwd=ROOT, stderr=subprocess.DEVNULL) as server:
            try:
                wait_until(certificate.exists, 30, "the publishers' stand-in to start")
                everywhere(f"echo {quote(certificate.read_text())} >> /etc/ssl/certs/ca-certificates.crt", nodes)
                with patch.dict(os.environ, SSL_CERT_FILE=str(certificate), no_proxy=GATEWAY):
                    yield Path(folder)
            finally:
                server.terminate()


def publish_plugin(folder: Path, name: str, version: str, code: str = "") -> None:
    publishers.write_zip(folder / f"plugin/{name}.{version}.zip", publishers.build_plugin(name, version, code))
