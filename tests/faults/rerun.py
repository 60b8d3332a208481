"""Time a deploy that changes nothing on a converged cluster: ``script/bench rerun``.

It alternates between this checkout, an equivalent Ansible playbook (lab/yardsticks/ansible) and, optionally, another
checkout. That one gets its own cluster; both clusters are saved (script/lab save) and loaded in turn. Prints one JSON
object: seconds, medians, the ratio to Ansible, and each node's number of SSH commands.
"""

import argparse
import sys
import time
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from lab.bench import ROOT, time_pyinfra_run
from lab.layout import LabError
from lab.patience import scale_timeout
from tests.faults.comparison import (
    HERE,
    compare_medians,
    measure_in_turn,
    measure_slowdown,
    prepare_checkout,
    run_benchmark,
)
from tests.faults.playbook import Playbook, prepare_playbook
from tests.faults.report import describe_machine, print_result
from tests.faults.ssh_sessions import enable_session_log, record_session_counts
from tests.lab.nodes import lab

ANSIBLE = "Ansible"
STARTUP_TIMEOUT = 600  # seconds until a restored cluster accepts a deploy
MAX_CHANGING_DEPLOYS = 4  # consecutive deploys that may change something


def time_unchanged_deploy(checkout_dir: Path) -> float:
    """Run a checkout's deploy and return its seconds. Raise LabError if it changed something."""
    seconds, totals = time_pyinfra_run("deploy.py", "-y", checkout=checkout_dir)
    if totals.get("success"):
        raise LabError(f"the deploy of {checkout_dir} changed {totals['success']} things on a converged cluster")
    return seconds


def converge(checkout_dir: Path, timeout: float = 0) -> None:
    """Deploy until a run changes nothing. Retry failures for ``timeout`` seconds, as nodes may still be starting."""
    end = time.monotonic() + scale_timeout(timeout)
    changing = 0
    while changing < MAX_CHANGING_DEPLOYS:
        try:
            _, totals = time_pyinfra_run("deploy.py", "-y", checkout=checkout_dir)
        except LabError as error:
            if time.monotonic() > end:
                raise
            print(f"bench: once more in 15 s: {error}", file=sys.stderr, flush=True)
            time.sleep(15)
            continue
        if not totals.get("success"):
            return
        changing += 1
    raise LabError(
        f"{MAX_CHANGING_DEPLOYS} deploys of {checkout_dir}, one after the other, all changed something; "
        f"the last one: {totals}"
    )


def count_ssh_commands(run: Callable[[], float]) -> dict[str, int]:
    """Return the number of SSH commands that each node receives during ``run``, which is not timed."""
    counts: dict[str, int] = {}
    with record_session_counts(counts):
        run()
    return counts


def compare_with_ansible(times: int, folder: Path) -> dict[str, Any]:
    """Compare this checkout with Ansible on the running cluster, which this checkout has deployed."""
    converge(ROOT)
    playbook: Playbook = prepare_playbook(folder)
    runs = {HERE: lambda: time_unchanged_deploy(ROOT), ANSIBLE: playbook.unchanging}
    with enable_session_log():
        command_counts = {name: count_ssh_commands(run) for name, run in runs.items()}
    return {"seconds": measure_in_turn(runs, times), "commands": command_counts}


def deploy_and_save(checkout_dir: Path, name: str) -> None:
    """Deploy a checkout on bare nodes, and save the cluster."""
    lab("reset", timeout=900)
    converge(checkout_dir)
    lab("save", name, timeout=900)


def compare_with_checkout(other: Path, times: int, folder: Path) -> dict[str, Any]:
    """Alternately measure this checkout and Ansible on one cluster, and the other checkout on its own."""
    deploy_and_save(ROOT, "bench-this")  # first, because a save includes this checkout's secrets
    deploy_and_save(other, "bench-other")
    seconds: dict[str, list[float]] = {HERE: [], ANSIBLE: [], str(other): []}
    command_counts: dict[str, dict[str, int]] = {}
    for turn in range(times):
        for is_this_checkout in (True, False) if turn % 2 == 0 else (False, True):
            lab("load", "bench-this" if is_this_checkout else "bench-other", timeout=900)
            converge(ROOT if is_this_checkout else other, STARTUP_TIMEOUT)
            if is_this_checkout:
                turn_folder = folder / str(turn)
                turn_folder.mkdir()
                runs = {HERE: lambda: time_unchanged_deploy(ROOT), ANSIBLE: prepare_playbook(turn_folder).unchanging}
            else:
                runs = {str(other): lambda: time_unchanged_deploy(other)}
            if not command_counts.keys() >= runs.keys():
                with enable_session_log():
                    command_counts |= {name: count_ssh_commands(run) for name, run in runs.items()}
            for name, values in measure_in_turn(runs, 1).items():
                seconds[name] += values
    return {"seconds": seconds, "commands": command_counts}


def main() -> None:
    """Measure on the lab that is up."""
    parser = argparse.ArgumentParser(prog="script/bench rerun")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="another checkout of this project, too")
    parser.add_argument("--times", type=int, default=5, help="runs of each")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    other = prepare_checkout(arguments.against) if arguments.against else None
    lab("up", timeout=1800)
    slowdowns = [measure_slowdown()]
    with TemporaryDirectory(prefix="webha", ignore_cleanup_errors=True) as name:
        folder = Path(name)
        measurements = (
            compare_with_checkout(other, arguments.times, folder)
            if other
            else compare_with_ansible(arguments.times, folder)
        )
    slowdowns.append(measure_slowdown())
    result = {
        "machine": describe_machine(),
        "slowness": slowdowns,
        "seconds": compare_medians(measurements["seconds"], ANSIBLE),
        "commands_over_ssh": measurements["commands"],
    }
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
