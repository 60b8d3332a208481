"""Who gets the cluster's messages: a mail server and a webhook in the lab's network."""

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
    """Return what a deploy is told of people who are at ``address``."""
    url = f"http://{address}:{WEB}"
    return (
        *("--data", "alert_mail=ops@example.org", "--data", f"site_mail_relay={address}:{MAIL}"),
        *("--data", f'alert_url="{url}/hook/a-secret"', "--data", f'alert_alive_url="{url}/alive"'),
    )


SET = settings(GATEWAY)
STARTED = 125  # seconds after a boot in which a node tells nobody


class People:
    """Who gets the messages; ``file``: a line for each.

    Without ``namespace`` and ``address``: at the gateway, to which no packet gets lost.
    """

    def __init__(self, file: Path, namespace: str = HUB_NAMESPACE, address: str = GATEWAY) -> None:
        self.file = file
        there = ("nsenter", f"--net=/run/netns/{namespace}")
        self.process = subprocess.Popen([*there, sys.executable, "-m", "tests.receivers", address, file], cwd=ROOT)

    def got(self, way: str, since: float = 0.0) -> list[dict[str, Any]]:
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        return [one for one in map(json.loads, lines) if one["way"] == way and one["at"] >= since]

    def told(self, kind: str, since: float, seconds: float, what: str) -> float:
        """Wait for a message of that kind; return how long after ``since`` it came."""
        while not (found := [one for one in self.got("url", since) if one["body"]["kind"] == kind]):
            assert time.time() - since < scale_timeout(seconds), (
                f"after {scale_timeout(seconds)} s nobody was told: {what}"
            )
            time.sleep(0.5)
        return float(found[0]["at"] - since)

    def leave(self) -> None:
        self.process.terminate()
        self.process.wait()


def all_speak() -> None:
    """Wait until no node is too young to tell anybody."""
    time.sleep(max(0.0, STARTED - min(float(one) for one in everywhere("ps -o etimes= -p 1").values())))
