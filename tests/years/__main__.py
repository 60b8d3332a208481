"""Run trials of an old cluster on the deployed lab, in the given order. Prints one JSON object.

Each trial asserts its outcome. The lab keeps alerts and backups turned on.
"""

import argparse
import sys
from functools import partial
from pathlib import Path
from typing import Any

from tests.faults.comparison import run_benchmark
from tests.faults.faulty import starve_node
from tests.faults.report import describe_machine, print_result
from tests.faults.site import detect_application
from tests.years import expiry, full_disks, slow_nodes, year
from tests.years.cluster import log_progress, prepare_cluster

TRIALS = {
    "expiry": expiry.repair_after_expiry,
    "space": partial(full_disks.fill_and_free_disks, fill=full_disks.FILL_SPACE),
    "inodes": partial(full_disks.fill_and_free_disks, fill=full_disks.FILL_INODES),
    "slow-cpu": partial(slow_nodes.evict_slow_node, slow_down=starve_node),
    "slow-brick": partial(slow_nodes.evict_slow_node, slow_down=slow_nodes.slow_down_brick),
    "power-cut": slow_nodes.cut_power_during_eviction,
    "overload": partial(slow_nodes.require_no_eviction, work=slow_nodes.overload_site),
    "all-slow": partial(slow_nodes.require_no_eviction, work=slow_nodes.slow_down_all_nodes),
    "catch-up": partial(slow_nodes.require_no_eviction, work=slow_nodes.catch_up),
    "year": year.compress_year,
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="script/bench years", description=__doc__)
    parser.add_argument("trials", nargs="+", choices=TRIALS, metavar="TRIAL", help=", ".join(TRIALS))
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    result: dict[str, Any] = {"machine": describe_machine(), "site": detect_application()}
    with prepare_cluster() as cluster:
        for name in arguments.trials:
            log_progress(name)
            result.setdefault(name, []).append(TRIALS[name](cluster))
            log_progress(result[name][-1])
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
