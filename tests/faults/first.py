"""How long three bare nodes take until the page is served: ``script/bench first``.

By turns: this checkout, the same by a plain script (lab/yardsticks/by_hand.sh), and another checkout where one is
named. The lab's nodes are made bare before each. One JSON object: seconds, medians, and how many times the plain
script's.
"""

import argparse
import os
import runpy
import sys
import time
from collections.abc import Callable
from pathlib import Path

from lab import access
from lab.bench import ROOT, time_command, time_pyinfra_run
from lab.layout import SUITES, LabError
from lab.network import build_hub_command
from tests.faults.report import machine, told
from tests.faults.turns import HERE, checkout, compared, measured, slowness, told_in_one_line
from tests.lab.nodes import DOCROOT, VIP, eventually, lab, on, page

BY_HAND = "by hand"
SCRIPT = ROOT / "lab" / "yardsticks" / "by_hand.sh"


def release() -> Path:
    """Return the archive that all contenders install. Raises LabError where none is named."""
    named = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
    if not named:
        raise LabError("WEBHA_DRUPAL_ARCHIVE=/path/drupal-….tar.gz is needed: the plain script installs a file")
    return Path(named)


def packages() -> list[str]:
    """Return Debian's packages that a deploy installs."""
    data = runpy.run_path(str(ROOT / "group_data" / "all.py"))
    return sorted({name for key, names in data.items() if key.endswith("_packages") for name in names})


def cache_packages() -> None:
    """Have the lab's cache fetch the packages, so that the first run is no slower than the others."""
    command = (
        f"apt-get -q update && apt-get -q -y --download-only --no-install-recommends install {' '.join(packages())}"
    )
    begin = time.monotonic()
    on("nodoha", command, timeout=1800)
    print(f"bench: packages cached in {time.monotonic() - begin:.0f} s", file=sys.stderr, flush=True)


def by_hand() -> float:
    """Run the plain script; return its seconds."""
    seconds, said = time_command(
        "the plain script", build_hub_command(str(SCRIPT), str(release())), ROOT, access.build_environment()
    )
    print(said, end="", file=sys.stderr, flush=True)  # what each step took
    return seconds


class Contest:
    """What is measured, and what is seen beside the time: how slow the machine was, and where the code lies."""

    def __init__(self) -> None:
        """Nothing is seen yet."""
        self.slowness: list[float] = []
        self.code: dict[str, str] = {}

    def on_bare_nodes(self, name: str, run: Callable[[], float]) -> Callable[[], float]:
        """Return a run that finds bare nodes, and has to leave a served page."""

        def whole() -> float:
            lab("reset", timeout=900)
            self.slowness.append(slowness())
            seconds = run()
            eventually(lambda: "<title>" in page(), 30, f"a page at http://{VIP}/ after {name}")
            place = on("nodoha", f"readlink -f {DOCROOT}/index.php")
            self.code[name] = "volume" if place.startswith(DOCROOT) else "each node's own disk"
            return seconds

        return whole


def main() -> None:
    """Measure on the lab, which is built where there is none."""
    parser = argparse.ArgumentParser(prog="script/bench first")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="another checkout of this project, too")
    parser.add_argument("--times", type=int, default=3, help="runs of each")
    parser.add_argument("--code", choices=("volume", "local"), help="site_code of this checkout; default: its own")
    parser.add_argument("--suite", choices=SUITES, help="default: what is up")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    archive = release()
    data = ("--data", f"site_code={given.code}") if given.code else ()
    runs: dict[str, Callable[[], float]] = {HERE: lambda: time_pyinfra_run("deploy.py", "-y", *data)[0]}
    if given.against:
        other = checkout(given.against)
        runs[str(other)] = lambda: time_pyinfra_run("deploy.py", "-y", checkout=other)[0]
    runs[BY_HAND] = by_hand  # last, so that three turns end with the other checkout: upgraded --deployed can follow
    lab("up", "--variant", "plain", *(("--suite", given.suite) if given.suite else ()), timeout=1800)
    cache_packages()
    contest = Contest()
    found = measured({name: contest.on_bare_nodes(name, run) for name, run in runs.items()}, given.times)
    result = {
        "machine": machine(),
        "slowness": contest.slowness,
        "release": archive.name,
        "code_on": contest.code,
        "seconds": compared(found, BY_HAND),
    }
    told(result, given.json)


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
