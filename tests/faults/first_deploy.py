"""Time the first deploy, from three bare nodes to a served page: ``script/bench first-deploy``.

It alternates between this checkout, an equivalent shell script (lab/yardsticks/by_hand.sh) and, optionally, another
checkout. The nodes are reset before each run. Prints one JSON object: seconds, medians, and the ratio to the script.
"""

import argparse
import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from lab import access
from lab.bench import ROOT, time_command, time_pyinfra_run
from lab.layout import SUITES, LabError
from lab.network import build_hub_command
from tests.faults.comparison import (
    HERE,
    compare_medians,
    measure_in_turn,
    measure_slowdown,
    prepare_checkout,
    run_benchmark,
)
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import DOCROOT, VIP, lab, on, page, wait_until
from webha.layers.lists import list_deploy_packages
from webha.settings.schema import Settings

BY_HAND = "by hand"
SCRIPT = ROOT / "lab" / "yardsticks" / "by_hand.sh"


def get_release_archive() -> Path:
    """Return the archive that all candidates install. Raise LabError if none is configured."""
    path = os.environ.get("WEBHA_DRUPAL_ARCHIVE")
    if not path:
        raise LabError("WEBHA_DRUPAL_ARCHIVE=/path/drupal-….tar.gz is needed: the plain script installs a file")
    return Path(path)


def list_packages() -> list[str]:
    """Return the Debian packages that a deploy installs."""
    return sorted(list_deploy_packages(Settings({})))


def cache_packages() -> None:
    """Fill the lab's package cache, so that the first run is no slower than the others."""
    command = (
        "apt-get -q update && apt-get -q -y --download-only --no-install-recommends "
        f"install {' '.join(list_packages())}"
    )
    begin = time.monotonic()
    on("nodoha", command, timeout=1800)
    print(f"bench: packages cached in {time.monotonic() - begin:.0f} s", file=sys.stderr, flush=True)


def time_shell_script() -> float:
    """Run the plain script; return its seconds."""
    seconds, output = time_command(
        "the plain script", build_hub_command(str(SCRIPT), str(get_release_archive())), ROOT, access.build_environment()
    )
    print(output, end="", file=sys.stderr, flush=True)  # what each step took
    return seconds


class Contest:
    """Records each run's machine slowdown and where the site's code is stored."""

    def __init__(self) -> None:
        """Start without any records."""
        self.slowness: list[float] = []
        self.code: dict[str, str] = {}

    def on_bare_nodes(self, name: str, run: Callable[[], float]) -> Callable[[], float]:
        """Wrap ``run`` so that it starts on bare nodes and must end with a served page."""

        def reset_and_run() -> float:
            lab("reset", timeout=900)
            self.slowness.append(measure_slowdown())
            seconds = run()
            wait_until(lambda: "<title>" in page(), 30, f"a page at http://{VIP}/ after {name}")
            index_path = on("nodoha", f"readlink -f {DOCROOT}/index.php")
            self.code[name] = "volume" if index_path.startswith(DOCROOT) else "each node's own disk"
            return seconds

        return reset_and_run


def main() -> None:
    """Measure on the lab, which is built where there is none."""
    parser = argparse.ArgumentParser(prog="script/bench first-deploy")
    parser.add_argument("--against", type=Path, metavar="CHECKOUT", help="another checkout of this project, too")
    parser.add_argument("--times", type=int, default=3, help="runs of each")
    parser.add_argument("--suite", choices=SUITES, help="default: what is up")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    archive = get_release_archive()
    runs: dict[str, Callable[[], float]] = {HERE: lambda: time_pyinfra_run("deploy.py", "-y")[0]}
    if arguments.against:
        other = prepare_checkout(arguments.against)
        runs[str(other)] = lambda: time_pyinfra_run("deploy.py", "-y", checkout=other)[0]
    runs[BY_HAND] = (
        time_shell_script  # last, so that three turns end with the other checkout: upgraded --deployed can follow
    )
    lab("up", "--variant", "plain", *(("--suite", arguments.suite) if arguments.suite else ()), timeout=1800)
    cache_packages()
    contest = Contest()
    measurements = measure_in_turn(
        {name: contest.on_bare_nodes(name, run) for name, run in runs.items()}, arguments.times
    )
    result = {
        "machine": describe_machine(),
        "slowness": contest.slowness,
        "release": archive.name,
        "code_on": contest.code,
        "seconds": compare_medians(measurements, BY_HAND),
    }
    print_result(result, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
