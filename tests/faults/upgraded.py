"""Upgrade a cluster from an older checkout to this one: ``script/bench upgraded --against CHECKOUT``.

The older checkout deploys, and saves a restore point. This checkout then deploys while a client runs, and restores the
old point. Prints one JSON object: each run's seconds and failed requests, the files that the deploy moved, and the page
rate before and after.
"""

import argparse
import filecmp
import shutil
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from lab import visitor
from lab.bench import ROOT, time_pyinfra_run
from lab.layout import LabError
from tests.faults import measure
from tests.faults.comparison import measure_in_turn, measure_slowdown, prepare_checkout, run_benchmark
from tests.faults.fault_series import save_result
from tests.faults.first_deploy import get_release_archive
from tests.faults.report import describe_machine, print_result
from tests.faults.rerun import time_unchanged_deploy
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.faults.site import Site
from tests.faults.static import build_ab_runner, get_session_cookie
from tests.lab.nodes import ADDRESSES, DOCROOT, find_active_node, lab, on, wait_for_healthy_cluster
from tests.lab.restorepoints import CONFIRM

MARK = f"{DOCROOT}/sites/default/files/upgraded.txt"
# Lists the brick's files with their inodes, so a renamed or rewritten file changes its line. Uploads and backups are
# excluded.
FILES = (
    "cd /gluster; find . \\( -name .glusterfs -o -name .webha-backup -o -name .webha-bricks "
    "-o -path ./sites/default/files \\) -prune -o -printf '%i %p\\n'"
)
SECONDS, CLIENTS = 5, 4


def take_secrets(other: Path) -> None:
    """Copy the older checkout's secrets, as docs/upgrade-webha.md says. Raise LabError if this one has others."""
    own_secrets, older_secrets = ROOT / "secrets", other / "secrets"
    if own_secrets.exists() and filecmp.dircmp(own_secrets, older_secrets).diff_files:
        raise LabError(f"{own_secrets} is another cluster's: move it away, and go on with --deployed")
    shutil.copytree(older_secrets, own_secrets, dirs_exist_ok=True)


def measure_page_rates(times: int) -> dict[str, Any]:
    """Return the median page rates for anonymous and logged-in visitors, after a warm-up round."""
    server, cookie = find_active_node(), get_session_cookie()
    if cookie is None:
        return {}  # the stand-in's pages say nothing of Drupal's
    build_runner = partial(build_ab_runner, next(name for name in ADDRESSES if name != server), "/", SECONDS, CLIENTS)
    measurements = measure_in_turn(
        {"anonymous": build_runner(), "logged in": build_runner(cookie)}, times + 1, "a second"
    )
    return {"slowness": measure_slowdown(), **{name: median(values[1:]) for name, values in measurements.items()}}


def run_with_client(site: Site, *arguments: str) -> dict[str, Any]:
    """Run a task of this checkout while a client reads and writes, and return the client's figures."""
    with site.client() as requests:
        seconds, _ = time_pyinfra_run(*arguments, "-y")
    wait_for_healthy_cluster()
    figures = measure.summarize_requests(requests, requests[0].begin, requests[-1].begin)
    return {
        "seconds": seconds,
        **{key: figures[key] for key in ("requests", "errors", "gap_s")},
    }


def restore_old_point(point: str) -> dict[str, Any]:
    """Damage an upload and a table, and restore the older checkout's point. Raise LabError unless both are restored."""
    on("nodoha", f"echo spoilt > {MARK}; mariadb drupal -e 'DELETE FROM upgraded'")
    seconds, _ = time_pyinfra_run("tasks/restore.py", "-y", *TARGET_OPTIONS, *CONFIRM, "--data", f"point={point}")
    wait_for_healthy_cluster()
    output = on("nodoha2", f"cat {MARK}; mariadb -NB drupal -e 'SELECT id FROM upgraded'")
    if output.split() != ["before", "1"]:
        raise LabError(f"after the restore an upload and a table are {output.split()}, not as in the point")
    return {"seconds": seconds}


def measure_older_checkout(other: Path, times: int) -> dict[str, Any]:
    """Measure the older checkout's cluster, and have it make a restore point."""
    result = {
        "pages_per_s": measure_page_rates(times),
        "second_run_s": median(time_unchanged_deploy(other) for _ in range(times)),
    }
    on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}; echo before > {MARK}")
    on("nodoha", "mariadb drupal -e 'CREATE OR REPLACE TABLE upgraded (id INT PRIMARY KEY) SELECT 1 AS id'")
    time_pyinfra_run("tasks/backup.py", "-y", *TARGET_OPTIONS, checkout=other)
    take_secrets(other)  # the repository's password is new
    return result | {"point": on("nodoha", f"ls {TARGET}/snapshots")[:8]}


def deploy_this_checkout(site: Site) -> dict[str, Any]:
    """Deploy with this checkout. Return the client's figures, the moved files, and the changes of a second run."""
    before = set(on("nodoha", FILES).splitlines())
    result = run_with_client(site, "deploy.py")
    moved = sorted(line.partition(" ")[2] for line in before - set(on("nodoha", FILES).splitlines()))
    return result | {"files": len(before), "moved": moved, "second_run": time_pyinfra_run("deploy.py", "-y")[1]}


def main() -> None:
    """Measure on the lab, which is built where there is none."""
    parser = argparse.ArgumentParser(prog="script/bench upgraded")
    parser.add_argument("--against", type=Path, required=True, metavar="CHECKOUT", help="an older one of this project")
    parser.add_argument("--deployed", action="store_true", help="it has deployed the lab already")
    parser.add_argument("--times", type=int, default=3, help="rounds of pages, and second runs")
    parser.add_argument("--json", type=Path, help="keep the result there, from the first part on")
    arguments = parser.parse_args()
    other, site = prepare_checkout(arguments.against), Site(folder=f"{DOCROOT}/sites/default/files/probe")
    result: dict[str, Any] = {"machine": describe_machine(), "release": get_release_archive().name}
    if not arguments.deployed:
        lab("up", timeout=1800)
        lab("reset", timeout=900)
        time_pyinfra_run("deploy.py", "-y", checkout=other)
    wait_for_healthy_cluster()
    take_secrets(other)
    stages: dict[str, Callable[[], dict[str, Any]]] = {
        "older": lambda: measure_older_checkout(other, arguments.times),
        "deploy": lambda: deploy_this_checkout(site),
        "pages_per_s": lambda: measure_page_rates(arguments.times),
        "restore": lambda: restore_old_point(result["older"]["point"]),
    }
    visitor.connect_guest()
    try:
        site.prepare()
        for name, stage in stages.items():
            result[name] = stage()
            print(f"bench: {name}: {result[name]}", file=sys.stderr, flush=True)
            if arguments.json:
                save_result(arguments.json, result)
    finally:
        site.clear()
        visitor.remove_guest()
    print_result(result, None)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
