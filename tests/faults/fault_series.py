"""Run a series of faults on the deployed lab, and summarize the runs."""

import json
import random
import subprocess
import sys
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from statistics import median
from typing import Any

from lab.layout import LabError
from tests.faults import report
from tests.faults.audit import audit
from tests.faults.catalogue import Fault
from tests.faults.fault_actions import NotDoneError
from tests.faults.fault_run import repair, run_audit, run_fault
from tests.faults.site import Site, detect_application

Run = dict[str, Any]


def summarize_runs(runs: Iterable[Run]) -> dict[str, Any]:
    """Return a summary of each fault's runs."""
    by_fault: dict[str, list[Run]] = {}
    for record in runs:
        by_fault.setdefault(record["fault"], []).append(record)
    return {
        name: {
            "times": len(records),
            "whole": sum(record["outcome"] == "whole" for record in records),
            "gap_median_s": median(gaps)
            if (gaps := [record["gap_s"] for record in records if "gap_s" in record])
            else None,
            "gap_worst_s": max(gaps, default=None),
            "errors_worst": max((record["errors"] for record in records if "errors" in record), default=None),
            "lost_writes": sum(sum(record.get("missing", {}).values()) for record in records),
            "duplicates": sum(record.get("duplicates", 0) for record in records),
            "two_owners_worst_s": max((record.get("two_owners_s", 0) for record in records), default=0),
            "findings": sum(len(record.get("audit", ())) for record in records),
        }
        for name, records in by_fault.items()
    }


def plan_fault_order(names: Sequence[str], times: int, walk: int, seed: int) -> list[str]:
    """Return the faults to run: each ``times`` times, or ``walk`` random ones chosen by ``seed``."""
    if not walk:
        return [name for name in names for _ in range(times)]
    return random.Random(seed).choices(list(names), k=walk)  # noqa: S311 -- reproducible on purpose


def has_passed(result: dict[str, Any]) -> bool:
    """Return whether the cluster recovered by itself from every fault and no audit found anything."""
    return not result["at_the_end"] and all(
        record["outcome"] == "whole" and not record.get("audit") for record in result["runs"]
    )


def save_result(file: Path, result: dict[str, Any]) -> None:
    """Write the result atomically."""
    temporary = file.with_name(f"{file.name}.new")
    temporary.write_text(json.dumps(result))
    temporary.replace(file)


def run_fault_with_repair(fault: Fault, site: Site, failover: str) -> Run:
    """Run the fault. If the cluster does not recover, repair it and record that."""
    try:
        result = run_fault(fault, site, failover, observe_return=True)
    except (NotDoneError, LabError, OSError, subprocess.SubprocessError) as error:
        result = {"fault": fault.name, "failover": failover, "outcome": f"not begun: {error}"}
    if result["outcome"] != "whole":
        print(f"faults: {fault.name}: {result['outcome']}; the lab is repaired", file=sys.stderr, flush=True)
        problem = repair(failover)
        result["repair"] = f"not whole either: {problem}" if problem else "whole"
        if not problem and "gap_s" in result:
            result |= run_audit(site, result["said"])
    return result


def run_faults(faults: Iterable[Fault], failover: str, file: Path, seed: int | None = None) -> dict[str, Any]:
    """Run the faults in order, and save the result after each. The visitor must be connected."""
    begin = time.monotonic()
    site = Site()
    site.prepare()
    result: dict[str, Any] = {
        "failover": failover,
        "site": detect_application(),
        "machine": report.describe_machine(),
        "seed": seed,
    }
    result |= {"faults": {}, "runs": [], "at_the_end": []}
    try:
        for fault in faults:
            record = run_fault_with_repair(fault, site, failover)
            result["runs"].append(record)
            result["faults"] = summarize_runs(result["runs"])
            result["minutes"] = round((time.monotonic() - begin) / 60, 1)
            save_result(file, result)
            print(
                json.dumps({key: value for key, value in record.items() if key != "series"}),
                file=sys.stderr,
                flush=True,
            )
            if record.get("repair", "whole") != "whole":
                print("faults: the lab is beyond repair, the rest is not run", file=sys.stderr)
                break
        result["at_the_end"] = audit(site.acknowledged).sentences
        save_result(file, result)
    finally:
        site.clear()
    return result
