"""Write docs/failures.md and the data for script/pictures: ``python -m tests.faults.report RESULTS.json…``.

The result files come from script/bench faults.
"""

import hashlib
import json
import os
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from tests.faults.catalogue import FAULTS, NOT_SHOWN
from tests.faults.node_commands import PROFILES
from tests.faults.site import STAND_IN

DOCS = Path(__file__).parents[2] / "docs"
RUNS = Path(__file__).parent / "runs"  # a file for each picture of docs/failures
Run = Mapping[str, Any]
Setting = tuple[str, str]  # failover, and what served

_BEGIN = """\
# Failures: what a client sees

`script/bench faults` puts the deployed lab through each fault while a client reads and writes through the virtual IP.
`python -m tests.faults.report` writes this page; do not edit it. Each fault links to a chart of its worst run.

- **Machine:** {machine}, shared by the three nodes and the client.
- **Client:** opens 20 connections a second, half of them writes. It waits 5 s for an answer and never retries.
- **Reads, writes:** the longest time without a successful one, in the worst run. The **target** applies to reads.
- **Errors:** requests that got no status 200 within 5 s.
- **After return:** the share of requests that failed in the two minutes after the node came back.
- **Lost writes:** an acknowledged write is a synced row in Galera and a synced file on GlusterFS. It is lost if any
  node lacks either afterwards.
- **Two owners:** how long two running nodes had the virtual IP, sampled every 20 ms. **Two served:** how long two
  nodes answered in turn.
- **Healthy after:** the time until all layers are complete and all files are healed. It counts from the repair
  (power, cable or the manual step), or from the fault if there was no repair.

After each fault, an audit compares all nodes' configuration, membership, databases and files, and runs the status.
"""

_LIMITS = """\
## What this lab cannot show

{limits}

Booting, healing and deploying compete for the same processors here, which
[can delay writes](performance.md#while-a-node-catches-up). A container boots faster than a real machine.
"""

_HEAD = (
    "| fault | runs | reads, s | writes, s | target, s | errors | after return | lost writes | two owners, s | "
    "two served, s | healthy after, s | manual step |\n|---|---|---|---|---|---|---|---|---|---|---|---|"
)


def escape_cell(text: object) -> str:
    """Escape the text for a Markdown table cell."""
    return str(text).replace("\\", "\\\\").replace("|", "\\|").replace("<", "&lt;").replace("\n", " ")


def format_number(value: float | None, digits: int = 1) -> str:
    """Format a number, or "-" for None."""
    return "-" if value is None else f"{value:.{digits}f}"


def format_row(name: str, setting: Setting, runs: Sequence[Run]) -> str:
    """Return a fault's table row."""
    measured = [record for record in runs if "gap_s" in record]
    after_return = [
        record["return_error_percent"] for record in measured if record.get("return_error_percent") is not None
    ]
    recovery_times = [
        record["whole_after_mend_s"] for record in measured if record.get("whole_after_mend_s") is not None
    ]
    fault = FAULTS.get(name)
    bound = fault.bound if fault and setting[0] == "fast" else None
    failed = sum(record["outcome"] != "whole" for record in runs)
    cells = [
        f"[{escape_cell(name)}](failures/{get_picture_name(name, setting)})"
        if any("series" in record for record in runs)
        else escape_cell(name),
        f"{len(runs)}" + (f", **{failed} not healthy**" if failed else ""),
        format_number(max((record["read_gap_s"] for record in measured), default=None)),
        format_number(max((record["write_gap_s"] for record in measured), default=None)),
        f"{bound:g}" if bound is not None else "-",
        max((record["errors"] for record in measured), default="-"),
        f"{max(after_return):.1f}%" if after_return else "-",
        sum(sum(record.get("missing", {}).values()) for record in runs),
        format_number(max((record.get("two_owners_s", 0.0) for record in runs), default=0.0), 2),
        format_number(max((record.get("two_served_s", 0.0) for record in runs), default=0.0), 2),
        format_number(max(recovery_times, default=None)),
        escape_cell(fault.hands if fault and fault.hands else "-"),
    ]
    return f"| {' | '.join(map(str, cells))} |"


def get_picture_name(name: str, setting: Setting) -> str:
    """Return the file name of a fault's chart. The fast profile and the stand-in site add no suffix."""
    failover, site = setting
    words = [name, *([failover] if failover != "fast" else []), *([site.replace(" ", "-")] if site != STAND_IN else [])]
    return f"{'-'.join(words)}.svg"


def group_runs(results: Iterable[Mapping[str, Any]]) -> dict[Setting, dict[str, list[Run]]]:
    """Return the runs by setting and fault, both in order: the catalogue's, then by name."""
    known = list(FAULTS)
    groups: dict[Setting, dict[str, list[Run]]] = {}
    for result in results:
        for record in result["runs"]:
            setting = (record.get("failover") or result.get("failover") or "unknown", result.get("site", STAND_IN))
            groups.setdefault(setting, {}).setdefault(record["fault"], []).append(record)
    return {
        setting: dict(sorted(by_fault.items(), key=lambda item: (_get_position(item[0], known), item[0])))
        for setting, by_fault in sorted(
            groups.items(), key=lambda item: (_get_position(item[0][0], PROFILES), item[0][1] == STAND_IN)
        )
    }


def _get_position(name: str, known: Sequence[str]) -> int:
    return known.index(name) if name in known else len(known)


def list_findings(runs: Iterable[Run]) -> list[str]:
    """Return one line for each failed recovery and each audit finding."""
    lines = []
    for record in runs:
        outcomes = [record["outcome"]] if record["outcome"] != "whole" else []
        lines += [
            f"- **{escape_cell(record['fault'])}**: {escape_cell(finding)}"
            for finding in [*outcomes, *record.get("audit", ())]
        ]
    return lines


def describe_durations(results: Iterable[Mapping[str, Any]], setting: Setting) -> list[str]:
    """Return a sentence with the duration of each run that covered most of the catalogue."""
    return [
        f"{len(result['runs'])} consecutive runs took {result['minutes']:.0f} minutes."
        for result in results
        if result.get("minutes")
        and len({record["fault"] for record in result["runs"]}) > len(FAULTS) / 2
        and setting == (result.get("failover"), result.get("site", STAND_IN))
    ]


def render_page(results: Sequence[Mapping[str, Any]], machine: str) -> str:
    """Return docs/failures.md."""
    machines = {result["machine"] for result in results if result.get("machine")}
    parts = [_BEGIN.format(machine="; ".join(sorted(machines)) or machine)]
    for setting, by_fault in group_runs(results).items():
        problems = list_findings(record for runs in by_fault.values() for record in runs)
        parts += [
            f"## failover = {setting[0]}, {setting[1]}\n",
            *[f"{sentence}\n" for sentence in describe_durations(results, setting)],
            "\n".join([_HEAD, *(format_row(name, setting, runs) for name, runs in by_fault.items())]),
            "\nFindings:\n" if problems else "\nThe audit found nothing.\n",
            *(["\n".join(problems) + "\n"] if problems else []),
        ]
    ends = sorted({sentence for result in results for sentence in result.get("at_the_end", ())})
    if ends:
        parts.append("After all faults: " + "; ".join(map(escape_cell, ends)) + "\n")
    parts.append(
        _LIMITS.format(limits="\n".join(f"- **{finding}**: {reason}." for finding, reason in NOT_SHOWN.items()))
    )
    return "\n".join(parts)


def describe_machine() -> str:
    """Return this machine's number of cores and its memory."""
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return f"{os.cpu_count()} cores, {memory:.0f} GiB"


def print_result(result: Mapping[str, Any], file: Path | None) -> None:
    """Print a benchmark's result as one line of JSON, and also write it to ``file`` if one is given."""
    if file:
        file.write_text(json.dumps(result, indent=1) + "\n")
    print(json.dumps(result))


def write_report(results: Sequence[Mapping[str, Any]], docs: Path = DOCS, runs_dir: Path = RUNS) -> None:
    """Write the page, and the chart data of each fault's run with the longest outage."""
    for setting, by_fault in group_runs(results).items():
        for name, runs in by_fault.items():
            drawn = [record for record in runs if "series" in record]
            if drawn:
                worst = max(drawn, key=lambda record: record["gap_s"])
                run = {"fault": name, "failover": setting[0], "site": setting[1]} | {
                    key: worst[key] for key in ("mended_after_s", "series", "held_s", "noticed_s") if key in worst
                }
                (runs_dir / get_picture_name(name, setting)).with_suffix(".json").write_text(json.dumps(run) + "\n")
    (docs / "failures.md").write_text(render_page(results, describe_machine()))


def parse_readme_gaps(text: str) -> dict[str, list[list[float]]]:
    """Return the README's table: for each failure and setting, the gaps of reads and of writes."""
    rows = re.findall(r"^\| ([^|]+) \|" + r" ([\d.]+ / [\d.]+) s \|" * len(PROFILES) + "$", text, re.MULTILINE)
    return {name: [[float(gap) for gap in cell.split(" / ")] for cell in cells] for name, *cells in rows}


def list_pictures(docs: Path = DOCS, runs_dir: Path = RUNS) -> dict[Path, dict[str, Any]]:
    """Return each picture's file and the results that it shows."""
    runs = {
        docs / "failures" / f"{file.stem}.svg": json.loads(file.read_text()) for file in sorted(runs_dir.glob("*.json"))
    }
    return {docs / "gaps.svg": parse_readme_gaps((docs.parent / "README.md").read_text()), **runs}


def compute_digest(results: Mapping[str, Any]) -> str:
    """Return the digest that ties a chart to the results that it was drawn from."""
    return hashlib.sha256(json.dumps(results).encode()).hexdigest()[:16]


def main(files: Sequence[str]) -> int:
    """Write the page from the files of results."""
    if not files:
        print("python -m tests.faults.report RESULTS.json…", file=sys.stderr)
        return 2
    write_report([json.loads(Path(file).read_text()) for file in files])
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
