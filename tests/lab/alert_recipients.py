"""The recipients of the cluster's alerts: a mail server and a webhook in the lab's network."""

import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from lab.layout import GATEWAY, HUB_NAMESPACE
from lab.patience import scale_timeout
from tests.lab.nodes import ROOT, everywhere
from tests.receivers import MAIL, WEB


def settings(address: str) -> tuple[str, ...]:
    """Return the deploy options that send alerts to recipients at ``address``."""
    url = f"http://{address}:{WEB}"
    return (
        *("--data", "alert_mail=ops@example.org", "--data", f"site_mail_relay={address}:{MAIL}"),
        *("--data", f'alert_url="{url}/hook/a-secret"', "--data", f'alert_alive_url="{url}/alive"'),
    )


ALERT_OPTIONS = settings(GATEWAY)
BOOT_SILENCE_SECONDS = 125  # seconds after a boot during which a node sends no alerts


class AlertRecipients:
    """A mail server and a webhook that append each message to ``file``.

    By default they listen on the gateway, which no simulated packet loss affects.
    """

    def __init__(self, file: Path, namespace: str = HUB_NAMESPACE, address: str = GATEWAY) -> None:
        self.file = file
        in_namespace = ("nsenter", f"--net=/run/netns/{namespace}")
        self.command = (*in_namespace, sys.executable, "-m", "tests.receivers", address, file)
        self.process = subprocess.Popen(self.command, cwd=ROOT)

    def restart(self) -> None:
        self.leave()
        self.process = subprocess.Popen(self.command, cwd=ROOT)

    def got(self, channel: str, since: float = 0.0) -> list[dict[str, Any]]:
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        return [message for message in map(json.loads, lines) if message["way"] == channel and message["at"] >= since]

    def told(self, kind: str, since: float, seconds: float, description: str) -> float:
        """Wait for a message of that kind, and return how long after ``since`` it arrived."""
        while not (messages := [message for message in self.got("url", since) if message["body"]["kind"] == kind]):
            assert time.time() - since < scale_timeout(seconds), (
                f"after {scale_timeout(seconds)} s nobody was told: {description}"
            )
            time.sleep(0.5)
        return float(messages[0]["at"] - since)

    def leave(self) -> None:
        self.process.terminate()
        self.process.wait()


def wait_until_nodes_can_alert() -> None:
    """Wait until every node has been up long enough to send alerts."""
    time.sleep(
        max(0.0, BOOT_SILENCE_SECONDS - min(float(uptime) for uptime in everywhere("ps -o etimes= -p 1").values()))
    )
