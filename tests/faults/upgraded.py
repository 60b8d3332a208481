"""A cluster that an older checkout has deployed gets this one: ``script/bench upgraded --against CHECKOUT``.

The older one deploys, with the code on the volume, and makes a restore point. Then, under a client: this checkout's
deploy, tasks/site.py that moves the code to the nodes' disks, and tasks/rollback.py. The old point comes back while the
code is on the volume, and while it is on the disks. One JSON object: of each run its seconds and failed requests; files
that the deploy moved; pages a second at each stage.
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
from tests.faults.again import unchanging
from tests.faults.course import save
from tests.faults.first import release
from tests.faults.points import TARGET, WITH
from tests.faults.report import machine, told
from tests.faults.site import Site
from tests.faults.static import asking, session
from tests.faults.turns import checkout, measured, slowness, told_in_one_line
from tests.lab.nodes import ADDRESSES, DOCROOT, holder, lab, on, whole
from tests.lab.restorepoints import CONFIRM

LOCAL = ("--data", "site_code=local")
MARK = f"{DOCROOT}/sites/default/files/upgraded.txt"
# Of the brick: a file that is renamed, or written anew, has another line. Not what visitors and restore points write.
FILES = (
    "cd /gluster; find . \\( -name .glusterfs -o -name .webha-backup -o -path ./sites/default/files \\) -prune -o "
    "-printf '%i %p\\n'"
)
SECONDS, CLIENTS = 5, 4


def take_secrets(other: Path) -> None:
    """Give this checkout the secrets of the older one, as docs/install.md says. Raises LabError where it has others."""
    ours, theirs = ROOT / "secrets", other / "secrets"
    if ours.exists() and filecmp.dircmp(ours, theirs).diff_files:
        raise LabError(f"{ours} is another cluster's: move it away, and go on with --deployed")
    shutil.copytree(theirs, ours, dirs_exist_ok=True)


def pages(times: int) -> dict[str, Any]:
    """Return pages a second, for strangers and for somebody who is logged in: medians, after a round that does not
    count.
    """
    server, cookie = holder(), session()
    if cookie is None:
        return {}  # the stand-in's pages say nothing of Drupal's
    ask = partial(asking, next(name for name in ADDRESSES if name != server), "/", SECONDS, CLIENTS)
    found = measured({"anonymous": ask(), "logged in": ask(cookie)}, times + 1, "a second")
    return {"slowness": slowness(), **{name: median(each[1:]) for name, each in found.items()}}


def code_on() -> str:
    """Return where the code lies that runs."""
    return "volume" if on("nodoha2", f"readlink -f {DOCROOT}/index.php").startswith(DOCROOT) else "disks"


def visited(site: Site, *words: str) -> dict[str, Any]:
    """Run a task of this checkout while a client reads and writes; return what that saw."""
    with site.client() as requests:
        seconds, _ = time_pyinfra_run(*words, "-y")
    whole()
    seen = measure.summary(requests, requests[0].begin, requests[-1].begin)
    return {"seconds": seconds, "code_on": code_on(), **{key: seen[key] for key in ("requests", "errors", "gap_s")}}


def restored(point: str) -> dict[str, Any]:
    """Spoil an upload and a table, and have the older checkout's point bring both back.

    Raises LabError where it does not.
    """
    before = code_on()
    on("nodoha", f"echo spoilt > {MARK}; mariadb drupal -e 'DELETE FROM upgraded'")
    seconds, _ = time_pyinfra_run("tasks/restore.py", "-y", *WITH, *CONFIRM, "--data", f"point={point}")
    whole()
    found = on("nodoha2", f"cat {MARK}; mariadb -NB drupal -e 'SELECT id FROM upgraded'")
    if found.split() != ["before", "1"]:
        raise LabError(f"after the restore an upload and a table are {found.split()}, not as in the point")
    return {"seconds": seconds, "code_was_on": before, "code_on": code_on()}


def older(other: Path, times: int) -> dict[str, Any]:
    """Measure the older checkout's cluster, and have it make a restore point."""
    result = {"pages_per_s": pages(times), "second_run_s": median(unchanging(other) for _ in range(times))}
    on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}; echo before > {MARK}")
    on("nodoha", "mariadb drupal -e 'CREATE OR REPLACE TABLE upgraded (id INT PRIMARY KEY) SELECT 1 AS id'")
    time_pyinfra_run("tasks/backup.py", "-y", *WITH, checkout=other)
    take_secrets(other)  # the repository's password is new
    return result | {"point": on("nodoha", f"ls {TARGET}/snapshots")[:8]}


def upgraded(site: Site) -> dict[str, Any]:
    """Deploy with this checkout; return what the client saw, which files are not as they were, and what a second run
    changes.
    """
    before = set(on("nodoha", FILES).splitlines())
    result = visited(site, "deploy.py")
    moved = sorted(line.partition(" ")[2] for line in before - set(on("nodoha", FILES).splitlines()))
    return result | {"files": len(before), "moved": moved, "second_run": time_pyinfra_run("deploy.py", "-y")[1]}


def main() -> None:
    """Measure on the lab, which is built where there is none."""
    parser = argparse.ArgumentParser(prog="script/bench upgraded")
    parser.add_argument("--against", type=Path, required=True, metavar="CHECKOUT", help="an older one of this project")
    parser.add_argument("--deployed", action="store_true", help="it has deployed the lab already")
    parser.add_argument("--times", type=int, default=3, help="rounds of pages, and second runs")
    parser.add_argument("--json", type=Path, help="keep the result there, from the first part on")
    given = parser.parse_args()
    other, site = checkout(given.against), Site()
    result: dict[str, Any] = {"machine": machine(), "release": release().name}
    if not given.deployed:
        lab("up", timeout=1800)
        lab("reset", timeout=900)
        time_pyinfra_run("deploy.py", "-y", checkout=other)
    whole()
    take_secrets(other)
    stages: dict[str, Callable[[], dict[str, Any]]] = {
        "older": lambda: older(other, given.times),
        "deploy": lambda: upgraded(site),
        "pages_per_s_from_the_volume": lambda: pages(given.times),
        "restore_on_the_volume": lambda: restored(result["older"]["point"]),
        "update_to_the_disks": lambda: visited(site, "tasks/site.py", *LOCAL),
        "pages_per_s_from_the_disks": lambda: pages(given.times),
        "rollback": lambda: visited(site, "tasks/rollback.py"),
        "update_again": lambda: visited(site, "tasks/site.py", *LOCAL),
        "restore_on_the_disks": lambda: restored(result["older"]["point"]),
    }
    visitor.connect_guest()
    try:
        site.prepare()
        for name, stage in stages.items():
            result[name] = stage()
            print(f"bench: {name}: {result[name]}", file=sys.stderr, flush=True)
            if given.json:
                save(given.json, result)
    finally:
        site.clear()
        visitor.remove_guest()
    told(result, None)


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
