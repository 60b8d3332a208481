"""How long it takes to place a release of Drupal: ``script/bench place``, on the deployed lab.

By turns: on the volume, on each node's own disk (until all nodes have it, and until the first one has it and has
written it to the volume), by ``tar`` on one node's disk, which is what the archive costs at least, and by ``tar`` on
all at once: the lab's nodes share their processors. The site goes on with the release that it has. One JSON object:
seconds, medians, and how many times tar's.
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
from tests.faults.first import release
from tests.faults.report import machine, told
from tests.faults.turns import compared, measured, slowness, told_in_one_line
from tests.lab.nodes import DOCROOT, everywhere, on
from webha.ground.manifest import build_program_command
from webha_node.site.layout import LOCAL_RELEASES_DIR, LOCAL_SUFFIX

NAME = "webha-bench"
ARCHIVE = f"/var/tmp/{NAME}.tar"  # noqa: S108 -- on a node of the lab
BY_TAR = "tar"
FIRST, *OTHERS = (one.name for one in NODES)
LONG = 3600


def clocked_on(node: str, command: str) -> float:
    """Run a command on a node; return its seconds, by the node's clock: how it is asked does not count."""
    said = on(node, f"begin=$(date +%s%N); {command} && echo $((($(date +%s%N) - begin) / 1000000))", timeout=LONG)
    return int(said.splitlines()[-1]) / 1000


def site(asked: dict[str, object]) -> str:
    """Return the command line that asks the site's program on a node for something."""
    return f"{build_program_command('site')} <<'END'\n{json.dumps(asked)}\nEND\n[ $? = 0 ]"


def placed(name: str, archive: str, spread: bool = True) -> float:
    """Place the release under this name; return the seconds until every node can run it, without ``spread`` until
    the first one can.
    """
    remove(name)
    copy = f"{ARCHIVE}.{name}"  # the program removes what it has unpacked
    on(FIRST, f"ln -f {ARCHIVE} {copy} && sync")
    what = {"archive": archive, "checksum": "", "version": None, "app": "drupal"}
    seconds = clocked_on(FIRST, site({"do": "place", "release": name, "archive": copy, "what": what}))
    if spread and name.endswith(LOCAL_SUFFIX):
        with ThreadPoolExecutor(len(OTHERS)) as pool:
            seconds += max(pool.map(lambda node: clocked_on(node, site({"do": "spread", "release": name})), OTHERS))
    return round(seconds, 2)


def remove(name: str) -> None:
    """Take the release away from the volume and from all disks."""
    on(FIRST, site({"do": "remove", "releases": [name]}), timeout=LONG)
    for node in OTHERS:
        on(node, f"rm -rf {LOCAL_RELEASES_DIR}/{name} {LOCAL_RELEASES_DIR}/{name}.json")


def unpacked(*nodes: str) -> float:
    """Unpack the archive by tar on the disks of these nodes at once; return the seconds."""
    folder = f"/var/tmp/{NAME}"  # noqa: S108 -- on a node of the lab
    command = f"tar -xf {ARCHIVE} -C {folder} --no-same-owner"
    everywhere(f"rm -rf {folder} && mkdir {folder} && sync")
    try:
        with ThreadPoolExecutor(len(nodes)) as pool:
            return round(max(pool.map(lambda node: clocked_on(node, command), nodes)), 2)
    finally:
        everywhere(f"rm -rf {folder}")


def main() -> None:
    """Measure on the lab that is up and deployed."""
    parser = argparse.ArgumentParser(prog="script/bench place")
    parser.add_argument("--times", type=int, default=3, help="of each")
    parser.add_argument("--code", choices=("volume", "local"), help="default: both")
    parser.add_argument("--json", type=Path, help="keep the result there")
    given = parser.parse_args()
    archive = release()
    if on(FIRST, f"findmnt -n -o FSTYPE --mountpoint {DOCROOT} || :") != "fuse.glusterfs":
        raise LabError(f"the volume is not mounted on {FIRST}: script/demo deploys the lab")
    for node in NODES:
        with archive.open("rb") as file:
            subprocess.run(access.build_ssh_command(node, f"cat > {ARCHIVE}"), stdin=file, check=True)
    names = {"volume": NAME} if given.code != "local" else {}
    names |= {"each node's own disk": f"{NAME}{LOCAL_SUFFIX}"} if given.code != "volume" else {}
    runs = {kind: partial(placed, name, archive.name) for kind, name in names.items()}
    if given.code != "volume":
        runs["the first node's disk"] = partial(placed, f"{NAME}{LOCAL_SUFFIX}", archive.name, spread=False)
    try:
        by_tar = {BY_TAR: partial(unpacked, FIRST), "tar on all nodes": partial(unpacked, FIRST, *OTHERS)}
        found = measured(runs | by_tar, given.times)
    finally:
        for name in names.values():
            remove(name)
        everywhere(f"rm -f {ARCHIVE}*")
    told(
        {"machine": machine(), "slowness": slowness(), "release": archive.name, "seconds": compared(found, BY_TAR)},
        given.json,
    )


if __name__ == "__main__":
    sys.exit(told_in_one_line(main))
