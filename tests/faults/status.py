"""Time the status of a healthy cluster on the deployed lab: ``script/bench status``.

It alternates between unlimited nodes and nodes with a quarter of a CPU each. The status must report a healthy cluster
each time. Prints one JSON object: seconds, medians, and the ratio to the unlimited nodes.
"""

import argparse
import sys
from pathlib import Path

from lab import access, limits
from lab.bench import ROOT, time_command
from lab.layout import NODES
from lab.network import build_hub_command
from tests.faults.comparison import compare_medians, measure_in_turn, measure_slowdown, run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import wait_for_healthy_cluster

FREE = "free"
QUARTER = 0.25


def time_status(share: float | None = None) -> float:
    """Time the status while each node has this share of a CPU. Raise LabError if it reports a problem."""
    wait_for_healthy_cluster()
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
    arguments = parser.parse_args()
    measurements = measure_in_turn(
        {FREE: time_status, "a quarter of a processor": lambda: time_status(QUARTER)}, arguments.times
    )
    print_result(
        {"machine": describe_machine(), "slowness": measure_slowdown(), "seconds": compare_medians(measurements, FREE)},
        arguments.json,
    )


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
