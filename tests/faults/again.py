"""How long a run on a converged cluster takes, which changes nothing: ``script/bench again``.

By turns: this checkout, an Ansible playbook that says the same state (lab/yardsticks/ansible), and another checkout
where one is named. That one is measured on a cluster of its own: both are kept (script/lab save) and come back by
turns. One JSON object: seconds, medians, how many times Ansible's, and how many commands each node was asked to run
over ssh.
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
from tests.faults.playbook import Playbook, prepared
from tests.faults.report import machine, told
from tests.faults.trips import counted, counting
from tests.faults.turns import HERE, checkout, compared, measured, slowness, told_in_one_line
from tests.lab.nodes import lab

ANSIBLE = "Ansible"
STARTING = 600  # seconds until a cluster that was started from a save takes a deploy
CHANGING = 4  # deploys one after the other: more that change something are a fault


def unchanging(top: Path) -> float:
    """Run a checkout's deploy; return its seconds. Raises LabError where it changed something."""
    seconds, totals = time_pyinfra_run("deploy.py", "-y", checkout=top)
    if totals.get("success"):
        raise LabError(f"the deploy of {top} changed {totals['success']} things on a converged cluster")
    return seconds


def converge(top: Path, patience: float = 0) -> None:
    """Deploy until a run changes nothing. Nodes that have just started may refuse for a while: ``patience`` seconds."""
    end = time.monotonic() + scale_timeout(patience)
    changing = 0
    while changing < CHANGING:
        try:
            _, totals = time_pyinfra_run("deploy.py", "-y", checkout=top)
        except LabError as error:
            if time.monotonic() > end:
                raise
            print(f"bench: once more in 15 s: {error}", file=sys.stderr, flush=True)
            time.sleep(15)
            continue
        if not totals.get("success"):
            return
        changing += 1
    raise LabError(f"{CHANGING} deploys of {top}, one after the other, all changed something; the last one: {totals}")


def trips(run: Callable[[], float]) -> dict[str, int]:
    """Return how many commands each node was asked to run; the run does not count as a measurement."""
    found: dict[str, int] = {}
    with counted(found):
        run()
    return found


def beside_ansible(times: int, folder: Path) -> dict[str, Any]:
    """Measure on the cluster that is there, which this checkout has deployed."""
    converge(ROOT)
    book: Playbook = prepared(folder)
    runs = {HERE: lambda: unchanging(ROOT), ANSIBLE: book.unchanging}
    with counting():
        asked = {name: trips(run) for name, run in runs.items()}
    return {"seconds": measured(runs, times), "commands": asked}


def kept(top: Path, name: str) -> None:
    """Keep a cluster that a checkout has deployed on bare nodes."""
    lab("reset", timeout=900)
    converge(top)
    lab("save", name, timeout=900)


def beside_another(other: Path, times: int, folder: Path) -> dict[str, Any]:
    """Measure this checkout and Ansible on the one cluster, the other checkout on its own, by turns."""
    kept(ROOT, "bench-this")  # first: a save goes with the secrets of this checkout
    kept(other, "bench-other")
    seconds: dict[str, list[float]] = {HERE: [], ANSIBLE: [], str(other): []}
    asked: dict[str, dict[str, int]] = {}
    for turn in range(times):
        for mine in (True, False) if turn % 2 == 0 else (False, True):
            lab("load", "bench-this" if mine else "bench-other", timeout=900)
            converge(ROOT if mine else other, STARTING)
            if mine:
                room = folder / str(turn)
                room.mkdir()
                runs = {HERE: lambda: unchanging(ROOT), ANSIBLE: prepared(room).unchanging}
            else:
                runs = {str(other): lambda: unchanging(other)}
            if not asked.keys() >= runs.keys():
                with counting():
                    asked |= {name: trips(run) for name, run in runs.items()}
            for name, found in measured(runs, 1).items():
                seconds[name] += found
    return {"seconds": seconds, "commands": asked}


def main() -> None:
    """Measure on the lab that is up."""
    parser = argparse.ArgumentParser(prog="script/bench again")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="another checkout of this project, too")
    parser.add_argument("--times", type=int, default=5, help="runs of each")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    other = checkout(given.against) if given.against else None
    lab("up", timeout=1800)
    slow = [slowness()]
    with TemporaryDirectory(prefix="webha", ignore_cleanup_errors=True) as name:
        folder = Path(name)
        found = beside_another(other, given.times, folder) if other else beside_ansible(given.times, folder)
    slow.append(slowness())
    result = {
        "machine": machine(),
        "slowness": slow,
        "seconds": compared(found["seconds"], ANSIBLE),
        "commands_over_ssh": found["commands"],
    }
    told(result, given.json)


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
