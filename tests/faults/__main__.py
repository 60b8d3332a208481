"""Run faults against the deployed lab: ``script/bench faults [--times N] [NAME…]``; the last line is one JSON
object.
"""

import argparse
import json
import random
import sys
import tempfile
from pathlib import Path

from lab import disk, visitor
from lab.layout import NODES
from lab.limits import limit_cpu
from tests.faults import node_commands, report
from tests.faults.catalogue import FAULTS, NOT_SHOWN, SHORT
from tests.faults.fault_series import has_passed, plan_fault_order, run_faults
from tests.lab.nodes import converge, use_own_disks


def parse_arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(prog="script/bench faults")
    parser.add_argument("names", nargs="*", metavar="NAME", help="default: all; --list names them")
    parser.add_argument("--times", type=int, default=1, help="how often each")
    parser.add_argument(
        "--failover", choices=node_commands.PROFILES, help="deploy this first; default: what is deployed"
    )
    parser.add_argument("--file-system", choices=disk.FILE_SYSTEMS, help="default: what the nodes have, or ext4")
    parser.add_argument("--cpu", type=float, metavar="SHARE", help="limit each node to this share of a processor")
    parser.add_argument("--short", action="store_true", help=f"only {', '.join(SHORT)}")
    parser.add_argument("--walk", type=int, default=0, metavar="N", help="N faults in random order, of those given")
    parser.add_argument("--seed", type=int, help="the walk that had this seed, again")
    parser.add_argument(
        "--json",
        type=Path,
        nargs="?",
        metavar="FILE",
        help="keep the result there, from the first fault on; the last line of the output is the same JSON",
    )
    parser.add_argument(
        "--docs",
        action="store_true",
        help="write docs/tested-failures.md from this result, and tests/faults/runs/, which script/pictures draws",
    )
    parser.add_argument("--list", action="store_true", help="name the faults and do nothing")
    arguments = parser.parse_args()
    unknown = sorted(set(arguments.names) - set(FAULTS))
    if unknown:
        parser.error(f"no fault {', '.join(unknown)}; there are {', '.join(FAULTS)}")
    return arguments


def main() -> int:
    """Run the selected faults, and return the exit code."""
    arguments = parse_arguments()
    if arguments.list:
        for fault in FAULTS.values():
            target = f"<= {fault.bound:g} s" if fault.bound is not None else ""
            print(f"{fault.name:34} {target:10} {'short' if fault.short else '':6} {fault.hands}".rstrip())
        print(
            "\nnot to be shown in this lab:",
            *(f"{limitation}: {reason}" for limitation, reason in NOT_SHOWN.items()),
            sep="\n  ",
        )
        return 0
    if arguments.failover:
        converge("deploy.py", "--data", f"failover={arguments.failover}")
    seed = None
    if arguments.walk:
        seed = arguments.seed if arguments.seed is not None else random.SystemRandom().randrange(10**6)
        print(f"faults: a walk of {arguments.walk}, --seed {seed}", file=sys.stderr)
    names = plan_fault_order(
        arguments.names or (SHORT if arguments.short else list(FAULTS)), arguments.times, arguments.walk, seed or 0
    )
    file = arguments.json or Path(tempfile.mkdtemp(prefix="webha-faults-")) / "result.json"
    print(f"faults: {len(names)} runs, kept in {file}", file=sys.stderr)
    use_own_disks(arguments.file_system)
    visitor.connect_guest()
    try:
        for node in NODES if arguments.cpu else ():
            limit_cpu(node, arguments.cpu)
        result = run_faults(
            [FAULTS[name] for name in names], arguments.failover or node_commands.detect_failover_profile(), file, seed
        )
    finally:
        visitor.remove_guest()
        for node in NODES if arguments.cpu else ():
            limit_cpu(node, None)
    if arguments.docs:
        report.write_report([result])
    print(json.dumps(result))
    return 0 if has_passed(result) and len(result["runs"]) == len(names) else 1


if __name__ == "__main__":
    sys.exit(main())
