"""Contenders that are measured by turns, so that what else the machine does meets all of them; medians and ratios of
it.
"""

import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any

from lab.bench import ROOT
from lab.layout import LabError

HERE = "this checkout"


def by_turns(names: Sequence[str], times: int) -> Iterator[str]:
    """Return each name ``times`` times; who comes first changes from round to round."""
    for turn in range(times):
        first = turn % len(names)
        yield from [*names[first:], *names[:first]]


def measured(contenders: Mapping[str, Callable[[], float]], times: int, unit: str = "s") -> dict[str, list[float]]:
    """Measure all contenders by turns, and say each result on standard error."""
    found: dict[str, list[float]] = {name: [] for name in contenders}
    for name in by_turns(list(contenders), times):
        found[name].append(contenders[name]())
        print(f"bench: {name}: {found[name][-1]} {unit}", file=sys.stderr, flush=True)
    return found


def compared(found: Mapping[str, Sequence[float]], yardstick: str) -> dict[str, Any]:
    """Return each contender's median, and how many times the yardstick's that is."""
    middle = {name: median(each) for name, each in found.items()}
    base = middle[yardstick]
    return {
        "median": {name: round(value, 2) for name, value in middle.items()},
        "ratio": {(
f"{name} / {yardstick}"
): round(value / base, 2) for name, value in middle.items() if name != yardstick and base},
        "all": {name: list(each) for name, each in found.items()},
    }  # fmt: skip


def slowness() -> float:
    """Return how many times slower than the project's usual machine this one is now (lab/patience.py); below 1:
    faster.
    """
    done = subprocess.run(
        [sys.executable, "-m", "lab.patience"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True
    )
    return float(done.stdout)


def checkout(path: Path) -> Path:
    """Return another checkout of this project, ready to run: with its own virtual environment. Raises LabError."""
    top = path.resolve()
    lacking = [name for name in ("deploy.py", "inventory.py", "script/setup") if not (top / name).is_file()]
    if lacking:
        raise LabError(f"{path} is no checkout of this project: it has no {', '.join(lacking)}")
    if top == ROOT:
        raise LabError(f"{path} is this checkout: name another one, e.g. of git worktree add /tmp/older TAG")
    if not (top / ".venv/bin/pyinfra").exists():
        done = subprocess.run([str(top / "script/setup"), "--no-lab"], cwd=top, stdout=sys.stderr, check=False)
        if done.returncode != 0:
            raise LabError(f"{top}/script/setup --no-lab failed with exit code {done.returncode}")
    return top


def told_in_one_line(main: Callable[[], None]) -> int:
    """Run a bench; return its exit code. What keeps it from a result is said without a traceback."""
    try:
        main()
    except (LabError, AssertionError, subprocess.SubprocessError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    return 0
