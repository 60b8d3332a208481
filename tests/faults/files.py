"""Measure the cost of file operations on the volume of the deployed lab: ``script/bench files``.

It creates, touches, reads and removes small files in the site's folder on the active node, one at a time. Prints one
JSON object: the median milliseconds per operation, and whether Gluster uses TLS.
"""

import argparse
import json
import sys
from pathlib import Path
from statistics import median

from tests.faults.report import describe_machine, print_result
from tests.faults.scenarios import find_active_node
from tests.lab.nodes import DOCROOT, on

FOLDER = f"{DOCROOT}/sites/default/files/webha-bench"
# The operations are sequential, like those of a self-heal or an upload.
_PROGRAM = """
import json, os, sys, time
folder, count = sys.argv[1], int(sys.argv[2])
os.makedirs(folder, exist_ok=True)
def make(path):
    with open(path, "wb") as file:
        file.write(b"x" * 200); file.flush(); os.fsync(file.fileno())
def read(path):
    with open(path, "rb") as file:
        file.read()
found = {}
for name, act in (("make, synced", make), ("change its time", os.utime), ("read", read), ("remove", os.unlink)):
    begin = time.monotonic()
    for number in range(count):
        act(f"{folder}/{number}")
    found[name] = (time.monotonic() - begin) / count * 1000
os.rmdir(folder)
print(json.dumps(found))
"""


def main() -> int:
    """Run the benchmark, and return the exit code."""
    parser = argparse.ArgumentParser(prog="script/bench files")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--files", type=int, default=150, help="in each round")
    parser.add_argument("--json", type=Path, help="write the result to this file too")
    arguments = parser.parse_args()
    node = find_active_node()
    if node is None:
        raise SystemExit("nobody, or more than one node, holds the virtual IP: script/demo deploys the lab")
    rounds = []
    for _ in range(arguments.rounds):
        rounds.append(json.loads(on(node, f"python3 -c '{_PROGRAM}' {FOLDER} {arguments.files}")))
        print(rounds[-1], file=sys.stderr)
    result = {
        "machine": describe_machine(),
        "tls": "on" in on(node, "gluster volume get fs_ha client.ssl | tail -n 1").split(),
        "files": arguments.files,
        "ms": {name: round(median(timings[name] for timings in rounds), 2) for name in rounds[0]},
    }
    print_result(result, arguments.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
