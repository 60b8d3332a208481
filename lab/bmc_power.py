"""The process that switches the nodes on and off for their management controllers (see :mod:`lab.bmc`)."""

import subprocess
import sys
import time

from lab.bmc import DIRECTORY
from lab.layout import NODES
from lab.node import is_on


def follow_requests() -> None:
    """Publish each node's power state and carry out the requests, until the lab kills this process."""
    while True:
        for node in NODES:
            (DIRECTORY / "power").write_text(str(int(is_on(node))))
            (DIRECTORY / "power").replace(DIRECTORY / f"{node.name}.power")
            if (request := DIRECTORY / f"{node.name}.request").exists():
                verb = "boot" if request.read_text().strip() == "1" else "cut"
                request.unlink()
                print(f"{time.strftime('%T')} {verb} {node.name}", flush=True)
                subprocess.Popen((sys.executable, "-P", "-m", "lab", verb, node.name))
        time.sleep(0.2)


if __name__ == "__main__":
    follow_requests()
