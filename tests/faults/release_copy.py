"""Time the unpacking of a Drupal release on the deployed lab: ``script/bench release-copy``.

It alternates between the nodes' own disks (until all nodes have the release, and until the first has it and
has copied it to the volume), plain ``tar`` on one node as the lower bound, and ``tar`` on all nodes at once, because
they share the CPUs. The site keeps its current release. Prints one JSON object: seconds, medians, and the ratio to tar.
"""

import argparse
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from lab import access
from lab.layout import NODES, LabError
from tests.faults.comparison import compare_medians, measure_in_turn, measure_slowdown, run_benchmark
from tests.faults.first_deploy import get_release_archive
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import DOCROOT, everywhere, on
from webha.ground.manifest import build_program_command
from webha_node.site.layout import LOCAL_RELEASES_DIR, LOCAL_SUFFIX

NAME = "webha-bench"
ARCHIVE = f"/var/tmp/{NAME}.tar"  # noqa: S108 -- on a node of the lab
BY_TAR = "tar"
FIRST, *OTHERS = (node.name for node in NODES)
TIMEOUT = 3600


def time_on_node(node: str, command: str) -> float:
    """Run a command on a node and return its seconds by the node's clock, which excludes SSH overhead."""
    output = on(node, f"begin=$(date +%s%N); {command} && echo $((($(date +%s%N) - begin) / 1000000))", timeout=TIMEOUT)
    return int(output.splitlines()[-1]) / 1000


def build_site_command(request: dict[str, object]) -> str:
    """Return the command that sends a request to a node's site program."""
    return f"{build_program_command('site')} <<'END'\n{json.dumps(request)}\nEND\n[ $? = 0 ]"


def time_placement(name: str, archive: str, spread: bool = True) -> float:
    """Unpack the release as ``name``. Return the seconds until all nodes (without ``spread``: the first) have it."""
    remove_release(name)
    copy = f"{ARCHIVE}.{name}"  # the program removes what it has unpacked
    on(FIRST, f"ln -f {ARCHIVE} {copy} && sync")
    source = {"archive": archive, "checksum": "", "version": None, "app": "drupal"}
    seconds = time_on_node(FIRST, build_site_command({"do": "place", "release": name, "archive": copy, "what": source}))
    if spread and name.endswith(LOCAL_SUFFIX):
        with ThreadPoolExecutor(len(OTHERS)) as pool:
            seconds += max(
                pool.map(lambda node: time_on_node(node, build_site_command({"do": "spread", "release": name})), OTHERS)
            )
    return round(seconds, 2)


def remove_release(name: str) -> None:
    """Take the release away from the volume and from all disks."""
    on(FIRST, build_site_command({"do": "remove", "releases": [name]}), timeout=TIMEOUT)
    for node in OTHERS:
        on(node, f"rm -rf {LOCAL_RELEASES_DIR}/{name} {LOCAL_RELEASES_DIR}/{name}.json")


def time_tar(*nodes: str) -> float:
    """Unpack the archive by tar on the disks of these nodes at once; return the seconds."""
    folder = f"/var/tmp/{NAME}"  # noqa: S108 -- on a node of the lab
    command = f"tar -xf {ARCHIVE} -C {folder} --no-same-owner"
    everywhere(f"rm -rf {folder} && mkdir {folder} && sync")
    try:
        with ThreadPoolExecutor(len(nodes)) as pool:
            return round(max(pool.map(lambda node: time_on_node(node, command), nodes)), 2)
    finally:
        everywhere(f"rm -rf {folder}")


def main() -> None:
    """Measure on the lab that is up and deployed."""
    parser = argparse.ArgumentParser(prog="script/bench release-copy")
    parser.add_argument("--times", type=int, default=3, help="of each")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    archive = get_release_archive()
    if on(FIRST, f"findmnt -n -o FSTYPE --mountpoint {DOCROOT} || :") != "fuse.glusterfs":
        raise LabError(f"the volume is not mounted on {FIRST}: script/demo deploys the lab")
    for node in NODES:
        with archive.open("rb") as file:
            subprocess.run(access.build_ssh_command(node, f"cat > {ARCHIVE}"), stdin=file, check=True)
    name = f"{NAME}{LOCAL_SUFFIX}"
    runs = {
        "each node's own disk": partial(time_placement, name, archive.name),
        "the first node's disk": partial(time_placement, name, archive.name, spread=False),
    }
    try:
        by_tar = {BY_TAR: partial(time_tar, FIRST), "tar on all nodes": partial(time_tar, FIRST, *OTHERS)}
        measurements = measure_in_turn(runs | by_tar, arguments.times)
    finally:
        remove_release(name)
        everywhere(f"rm -f {ARCHIVE}*")
    print_result(
        {
            "machine": describe_machine(),
            "slowness": measure_slowdown(),
            "release": archive.name,
            "seconds": compare_medians(measurements, BY_TAR),
        },
        arguments.json,
    )


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
