"""How long the status of a healthy cluster takes: ``script/bench status``, on the deployed lab.

By turns: as the nodes are, and while each has a quarter of a processor. It has to call the cluster healthy each time.
One JSON object: seconds, medians, and how many times the free one's.
"""

import argparse
import sys
from pathlib import Path

from lab import access, limits
from lab.bench import ROOT, time_command
from lab.layout import NODES
from lab.network import build_hub_command
from tests.faults.report import machine, told
from tests.faults.turns import compared, measured, slowness, told_in_one_line
from tests.lab.nodes import whole

FREE = "free"
QUARTER = 0.25


def asked(share: float | None = None) -> float:
    """Return the status' seconds while each node has this share of a processor.

    Raises LabError where it finds a fault.
    """
    whole()
    try:
        for node in NODES:
            limits.limit_cpu(node, share)
        command = build_hub_command("pyinfra", "inventory.py", "tasks/status.py")
        return time_command("the status", command, ROOT, access.build_environment())[0]
    finally:
        for node in NODES:
            limits.limit_cpu(node, None)


def main() -> None:
    """Measure on the lab that is up and deployed."""
    parser = argparse.ArgumentParser(prog="script/bench status")
    parser.add_argument("--times", type=int, default=3, help="of each")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    found = measured({FREE: asked, "a quarter of a processor": lambda: asked(QUARTER)}, given.times)
    told({"machine": machine(), "slowness": slowness(), "seconds": compared(found, FREE)}, given.json)


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
