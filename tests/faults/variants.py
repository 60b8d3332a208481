"""Test the deploy on customized machines: ``script/bench variants``.

For each variant (lab/variant.py) it runs a first and a second deploy, the status, the short set of faults with a
client, a reset, and another deploy. Manual steps that a deploy asks for are done and listed in the result.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from lab import visitor
from lab.bench import LAB_SCRIPT, time_pyinfra_run
from lab.layout import SUITES, LabError, run_command
from lab.variant import PACKAGED, PLAIN, VARIANTS, Variant
from tests.faults import node_commands
from tests.faults.catalogue import FAULTS, SHORT
from tests.faults.fault_actions import NotDoneError, wait
from tests.faults.fault_series import has_passed, run_faults
from tests.lab.nodes import find_health_problem
from webha.settings.schema import Settings

_DEFAULT = [name for name in VARIANTS if name not in (PLAIN, PACKAGED)]
_RESET = ("tasks/reset.py", "-y", "--data", "confirm=hacloud", "--data", "before=False")
Result = dict[str, Any]


def run_manual_steps(commands: Iterable[tuple[str, str]]) -> None:
    """Run the manual steps that a deploy or a reset asks for."""
    for name, command in commands:
        if failed := node_commands.try_command(name, command, 120):
            raise NotDoneError(failed)


def measure(variant: Variant, suite: str, failover: str, folder: Path) -> Result:
    """Run all steps on the variant. If one fails, the result has its error under ``failed``."""
    record: Result = {"variant": variant.name, "about": variant.about, "by_hand": [*variant.by_hand, *variant.farewell]}
    try:
        for step in (_start_lab, _deploy, _check_status, _inject_faults, _reset):
            print(f"variants: {variant.name}: {step.__name__.strip('_')}", file=sys.stderr, flush=True)
            step(variant, suite, failover, folder, record)
    except (LabError, NotDoneError, OSError, subprocess.SubprocessError, AssertionError) as error:
        record["failed"] = str(error)[-600:]
    return record


def _start_lab(variant: Variant, suite: str, _failover: str, _folder: Path, record: Result) -> None:
    begin = time.monotonic()
    run_command(LAB_SCRIPT, "up", "--suite", suite, "--variant", variant.name)
    run_command(LAB_SCRIPT, "reset")
    record["up_s"] = round(time.monotonic() - begin, 1)


def _deploy(variant: Variant, _suite: str, failover: str, _folder: Path, record: Result) -> None:
    run_manual_steps(variant.by_hand)
    run = ("deploy.py", "-y", "--data", f"failover={failover}")
    for which in ("first", "second"):
        record[f"{which}_run_s"], totals = time_pyinfra_run(*run)
        record[f"{which}_run_changes"] = totals.get("success")


def _check_status(_variant: Variant, _suite: str, _failover: str, _folder: Path, record: Result) -> None:
    code, output = node_commands.status()
    record["healthy"] = code == 0
    if code != 0:
        record["status"] = [line.strip() for line in output.splitlines() if line.lstrip().startswith("- ")]


def _inject_faults(variant: Variant, _suite: str, failover: str, folder: Path, record: Result) -> None:
    visitor.connect_guest()
    try:
        result = run_faults([FAULTS[name] for name in SHORT], failover, folder / f"{variant.name}.json")
    finally:
        visitor.remove_guest()
    record |= {"faults": result["faults"], "sound": has_passed(result), "at_the_end": result["at_the_end"]}
    record["lost_writes"] = sum(figures["lost_writes"] for figures in result["faults"].values())


def _reset(variant: Variant, _suite: str, failover: str, _folder: Path, record: Result) -> None:
    wait(lambda: find_health_problem() == "", 240, "whole before the reset", 1)
    run_manual_steps(variant.farewell)
    record["reset_s"], _ = time_pyinfra_run(*_RESET)
    run_manual_steps(variant.by_hand)
    record["again_s"], _ = time_pyinfra_run("deploy.py", "-y", "--data", f"failover={failover}")
    record["healthy_again"] = node_commands.status()[0] == 0


def has_variant_passed(record: Result) -> bool:
    """Return whether the variant passed every check."""
    return (
        "failed" not in record
        and record["second_run_changes"] == 0
        and bool(record["healthy"] and record["healthy_again"] and record["sound"])
        and record["lost_writes"] == 0
    )


def main() -> int:
    """Measure the selected variants. The last line of the output is one JSON object."""
    parser = argparse.ArgumentParser(prog="script/bench variants")
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"default: {', '.join(_DEFAULT)}")
    parser.add_argument("--suite", choices=SUITES, default=SUITES[0])
    parser.add_argument("--failover", choices=("document", "balanced", "fast"), default=Settings.failover)
    arguments = parser.parse_args()
    if unknown := sorted(set(arguments.names) - set(VARIANTS)):
        parser.error(f"no variant {', '.join(unknown)}; there are {', '.join(VARIANTS)}")
    folder = Path(tempfile.mkdtemp(prefix="webha-variants-"))
    print(f"variants: every fault's run is kept in {folder}", file=sys.stderr)
    results = []
    for name in arguments.names or _DEFAULT:
        results.append(measure(VARIANTS[name], arguments.suite, arguments.failover, folder))
        print(json.dumps(results[-1]), file=sys.stderr, flush=True)
    print(json.dumps({"suite": arguments.suite, "failover": arguments.failover, "variants": results}))
    return 0 if all(map(has_variant_passed, results)) else 1


if __name__ == "__main__":
    sys.exit(main())
