"""Measure candidates in turn, so that background load affects them equally, and compare their medians."""

import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Any

from lab.bench import ROOT
from lab.layout import LabError

HERE = "this checkout"


def rotate_names(names: Sequence[str], times: int) -> Iterator[str]:
    """Yield each name ``times`` times, starting each round with the next name."""
    for turn in range(times):
        first = turn % len(names)
        yield from [*names[first:], *names[:first]]


def measure_in_turn(
    candidates: Mapping[str, Callable[[], float]], times: int, unit: str = "s"
) -> dict[str, list[float]]:
    """Measure all candidates in turn, and print each result to standard error."""
    measurements: dict[str, list[float]] = {name: [] for name in candidates}
    for name in rotate_names(list(candidates), times):
        measurements[name].append(candidates[name]())
        print(f"bench: {name}: {measurements[name][-1]} {unit}", file=sys.stderr, flush=True)
    return measurements


def compare_medians(measurements: Mapping[str, Sequence[float]], baseline: str) -> dict[str, Any]:
    """Return each candidate's median and its ratio to the baseline's."""
    medians = {name: median(values) for name, values in measurements.items()}
    base = medians[baseline]
    return {
        "median": {name: round(value, 2) for name, value in medians.items()},
        "ratio": {
            f"{name} / {baseline}": round(value / base, 2)
            for name, value in medians.items()
            if name != baseline and base
        },
        "all": {name: list(values) for name, values in measurements.items()},
    }


def measure_slowdown() -> float:
    """Return this machine's current slowdown against the reference machine (lab/patience.py). Below 1 is faster."""
    result = subprocess.run(
        [sys.executable, "-m", "lab.patience"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True
    )
    return float(result.stdout)


def prepare_checkout(path: Path) -> Path:
    """Return the path of another checkout, and create its virtual environment if needed. Raises LabError."""
    checkout_dir = path.resolve()
    missing = [name for name in ("deploy.py", "inventory.py", "script/setup") if not (checkout_dir / name).is_file()]
    if missing:
        raise LabError(f"{path} is no checkout of this project: it has no {', '.join(missing)}")
    if checkout_dir == ROOT:
        raise LabError(f"{path} is this checkout: name another one, e.g. of git worktree add /tmp/older TAG")
    if not (checkout_dir / ".venv/bin/pyinfra").exists():
        result = subprocess.run(
            [str(checkout_dir / "script/setup"), "--no-lab"], cwd=checkout_dir, stdout=sys.stderr, check=False
        )
        if result.returncode != 0:
            raise LabError(f"{checkout_dir}/script/setup --no-lab failed with exit code {result.returncode}")
    return checkout_dir


def run_benchmark(main: Callable[[], None]) -> int:
    """Run a benchmark and return its exit code. Expected errors are printed without a traceback."""
    try:
        main()
    except (LabError, AssertionError, subprocess.SubprocessError) as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    return 0
