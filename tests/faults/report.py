"""Write docs/failures.md, and what script/pictures draws: ``python -m tests.faults.report RESULTS.json…``, as
script/bench faults keeps them.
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
from tests.faults.reach import PROFILES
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


def cell(text: object) -> str:
    """Return the text fit for a cell of a Markdown table."""
    return str(text).replace("\\", "\\\\").replace("|", "\\|").replace("<", "&lt;").replace("\n", " ")


def number(value: float | None, digits: int = 1) -> str:
    """Return the number as a person reads it."""
    return "-" if value is None else f"{value:.{digits}f}"


def row(name: str, setting: Setting, runs: Sequence[Run]) -> str:
    """Return a fault's line."""
    measured = [one for one in runs if "gap_s" in one]
    after_return = [one["return_error_percent"] for one in measured if one.get("return_error_percent") is not None]
    whole = [one["whole_after_mend_s"] for one in measured if one.get("whole_after_mend_s") is not None]
    fault = FAULTS.get(name)
    bound = fault.bound if fault and setting[0] == "fast" else None
    failed = sum(one["outcome"] != "whole" for one in runs)
    cells = [
        f"[{cell(name)}](failures/{picture_name(name, setting)})"
        if any("series" in one for one in runs)
        else cell(name),
        f"{len(runs)}" + (f", **{failed} not healthy**" if failed else ""),
        number(max((one["read_gap_s"] for one in measured), default=None)),
        number(max((one["write_gap_s"] for one in measured), default=None)),
        f"{bound:g}" if bound is not None else "-",
        max((one["errors"] for one in measured), default="-"),
        f"{max(after_return):.1f}%" if after_return else "-",
        sum(sum(one.get("missing", {}).values()) for one in runs),
        number(max((one.get("two_owners_s", 0.0) for one in runs), default=0.0), 2),
        number(max((one.get("two_served_s", 0.0) for one in runs), default=0.0), 2),
        number(max(whole, default=None)),
        cell(fault.hands if fault and fault.hands else "-"),
    ]
    return f"| {' | '.join(map(str, cells))} |"


def picture_name(name: str, setting: Setting) -> str:
    """Return the file of the fault's picture; the plain name is the faster setting's, with the stand-in."""
    failover, site = setting
    words = [name, *([failover] if failover != "fast" else []), *([site.replace(" ", "-")] if site != STAND_IN else [])]
    return f"{'-'.join(words)}.svg"


def grouped(results: Iterable[Mapping[str, Any]]) -> dict[Setting, dict[str, list[Run]]]:
    """Return the runs by setting and fault, both in order: the catalogue's, then by name."""
    known = list(FAULTS)
    found: dict[Setting, dict[str, list[Run]]] = {}
    for result in results:
        for one in result["runs"]:
            setting = (one.get("failover") or result.get("failover") or "unknown", result.get("site", STAND_IN))
            found.setdefault(setting, {}).setdefault(one["fault"], []).append(one)
    return {
        setting: dict(sorted(ones.items(), key=lambda item: (_place(item[0], known), item[0])))
        for setting, ones in sorted(
            found.items(), key=lambda item: (_place(item[0][0], PROFILES), item[0][1] == STAND_IN)
        )
    }


def _place(name: str, known: Sequence[str]) -> int:
    return known.index(name) if name in known else len(known)


def findings(runs: Iterable[Run]) -> list[str]:
    """Return what was not as it should be, a line each."""
    lines = []
    for one in runs:
        told = [one["outcome"]] if one["outcome"] != "whole" else []
        lines += [f"- **{cell(one['fault'])}**: {cell(what)}" for what in [*told, *one.get("audit", ())]]
    return lines


def took(results: Iterable[Mapping[str, Any]], setting: Setting) -> list[str]:
    """Return a sentence for each catalogue that was run in one piece."""
    return [
        f"{len(result['runs'])} consecutive runs took {result['minutes']:.0f} minutes."
        for result in results
        if result.get("minutes")
        and len({one["fault"] for one in result["runs"]}) > len(FAULTS) / 2
        and setting == (result.get("failover"), result.get("site", STAND_IN))
    ]


def page(results: Sequence[Mapping[str, Any]], machine: str) -> str:
    """Return docs/failures.md."""
    where = {result["machine"] for result in results if result.get("machine")}
    parts = [_BEGIN.format(machine="; ".join(sorted(where)) or machine)]
    for setting, by_fault in grouped(results).items():
        wrong = findings(one for runs in by_fault.values() for one in runs)
        parts += [
            f"## failover = {setting[0]}, {setting[1]}\n",
            *[f"{said}\n" for said in took(results, setting)],
            "\n".join([_HEAD, *(row(name, setting, runs) for name, runs in by_fault.items())]),
            "\nFindings:\n" if wrong else "\nThe audit found nothing.\n",
            *(["\n".join(wrong) + "\n"] if wrong else []),
        ]
    ends = sorted({sentence for result in results for sentence in result.get("at_the_end", ())})
    if ends:
        parts.append("After all faults: " + "; ".join(map(cell, ends)) + "\n")
    parts.append(_LIMITS.format(limits="\n".join(f"- **{what}**: {why}." for what, why in NOT_SHOWN.items())))
    return "\n".join(parts)


def machine() -> str:
    """Return what this machine is."""
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    return f"{os.cpu_count()} cores, {memory:.0f} GiB"


def told(result: Mapping[str, Any], file: Path | None) -> None:
    """Print a bench's result as its last line; keep it in ``file`` too, where one was given."""
    if file:
        file.write_text(json.dumps(result, indent=1) + "\n")
    print(json.dumps(result))


def write(results: Sequence[Mapping[str, Any]], docs: Path = DOCS, kept: Path = RUNS) -> None:
    """Write the page and, of each fault's run with the longest gap, what script/pictures draws."""
    for setting, by_fault in grouped(results).items():
        for name, runs in by_fault.items():
            drawn = [one for one in runs if "series" in one]
            if drawn:
                worst = max(drawn, key=lambda one: one["gap_s"])
                run = {"fault": name, "failover": setting[0], "site": setting[1]} | {
                    key: worst[key] for key in ("mended_after_s", "series", "held_s", "noticed_s") if key in worst
                }
                (kept / picture_name(name, setting)).with_suffix(".json").write_text(json.dumps(run) + "\n")
    (docs / "failures.md").write_text(page(results, machine()))


def gaps(text: str) -> dict[str, list[list[float]]]:
    """Return the README's table: for each failure and setting, the gaps of reads and of writes."""
    rows = re.findall(r"^\| ([^|]+) \|" + r" ([\d.]+ / [\d.]+) s \|" * len(PROFILES) + "$", text, re.MULTILINE)
    return {name: [[float(gap) for gap in cell.split(" / ")] for cell in cells] for name, *cells in rows}


def pictures(docs: Path = DOCS, kept: Path = RUNS) -> dict[Path, dict[str, Any]]:
    """Return each picture's file and the results that it shows."""
    runs = {
        docs / "failures" / f"{file.stem}.svg": json.loads(file.read_text()) for file in sorted(kept.glob("*.json"))
    }
    return {docs / "gaps.svg": gaps((docs.parent / "README.md").read_text()), **runs}


def digest(results: Mapping[str, Any]) -> str:
    """Return what a picture says of the results that it was drawn from."""
    return hashlib.sha256(json.dumps(results).encode()).hexdigest()[:16]


def main(files: Sequence[str]) -> int:
    """Write the page from the files of results."""
    if not files:
        print("python -m tests.faults.report RESULTS.json…", file=sys.stderr)
        return 2
    write([json.loads(Path(file).read_text()) for file in files])
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
