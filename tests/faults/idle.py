"""The CPU time of idle nodes: ``script/bench idle --against CHECKOUT``.

The other checkout deploys three bare nodes, and this one upgrades them. Both clusters are saved, because an older
version refuses the newer cluster. They are then booted by turns and left alone.
Prints one JSON object: percent of one core, the mean of the three nodes.
"""

import argparse
import shutil
import sys
import time
from functools import partial
from pathlib import Path
from statistics import mean

from lab import node
from lab.bench import ROOT
from lab.layout import NODES, LabError
from lab.saves import SECRETS_DIR
from tests.faults.comparison import (
    HERE,
    compare_medians,
    measure_in_turn,
    measure_slowdown,
    prepare_checkout,
    run_benchmark,
)
from tests.faults.report import describe_machine, print_result
from tests.faults.rerun import converge
from tests.lab.nodes import lab, wait_after_boot

SETTLE_SECONDS = 60  # a node checks its brick and its code after a boot


def read_cpu_seconds() -> list[float]:
    """Return the CPU time that each node has used, from its control group."""
    texts = ((node.get_machine_cgroup(machine).path / "cpu.stat").read_text() for machine in NODES)
    return [int(dict(line.split() for line in text.splitlines())["usage_usec"]) / 1e6 for text in texts]


def measure_idle_percent(save: str, seconds: int) -> float:
    lab("load", save, timeout=900)
    wait_after_boot(240)
    time.sleep(SETTLE_SECONDS)
    before = read_cpu_seconds()
    time.sleep(seconds)
    percents = [100 * (end - start) / seconds for start, end in zip(before, read_cpu_seconds(), strict=True)]
    print(f"bench: by node: {', '.join(f'{percent:.2f}' for percent in percents)}", file=sys.stderr)
    return round(mean(percents), 2)


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench idle", description=__doc__)
    parser.add_argument("--against", type=Path, required=True, metavar="CHECKOUT", help="another checkout")
    parser.add_argument("--times", type=int, default=3, help="measurements of each")
    parser.add_argument(
        "--seconds", type=int, default=120, help="the length of one; the slowest check repeats after 300"
    )
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    other = prepare_checkout(arguments.against)
    if SECRETS_DIR.exists():
        raise LabError(f"{SECRETS_DIR} belongs to another cluster: move it away first")
    lab("up", timeout=1800)
    lab("reset", timeout=900)
    converge(other)
    shutil.copytree(other / "secrets", SECRETS_DIR)
    lab("save", "idle-other", timeout=900)
    wait_after_boot(240)
    converge(ROOT)
    lab("save", "idle-here", timeout=900)
    contenders = {
        name: partial(measure_idle_percent, save, arguments.seconds)
        for name, save in ((str(other), "idle-other"), (HERE, "idle-here"))
    }
    percents = measure_in_turn(contenders, arguments.times, "% of a core")
    print_result(
        {
            "machine": describe_machine(),
            "slowness": measure_slowdown(),
            "percent_of_a_core": compare_medians(percents, str(other)),
        },
        arguments.json,
    )


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
