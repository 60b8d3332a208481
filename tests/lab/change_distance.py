"""How far a test is from a changed file: by the tasks that it names, and by what those import."""

import ast
import re
import subprocess
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
FAR = 9  # imports away: not concerned
_STARTED = re.compile(r'"(webha(?:\.\w+)+)"')  # as a process: python -m
_TASK = re.compile(r"tasks/\w+\.py")


def changed_since(commit: str) -> frozenset[Path]:
    """Return the files that differ from those of the commit; none where it is not known here."""
    done = subprocess.run(
        ["git", "diff", "--name-only", commit, "--"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    return frozenset(map(Path, done.stdout.splitlines())) if done.returncode == 0 else frozenset()


def distance(test: Path, changed: frozenset[Path]) -> int:
    """Return by how many imports the nearest of the changed files is away from the test, or from a task that it
    runs.
    """
    starts = [test, *(ROOT / name for name in _TASK.findall(test.read_text()))]
    return min((_steps(start, ROOT / one) for start in starts if start.is_file() for one in changed), default=FAR)


def _steps(start: Path, file: Path) -> int:
    found = imported(start)
    if file.is_relative_to(ROOT / "templates"):  # as near as the layer whose folder it is in
        layer = ROOT / "src/webha" / file.relative_to(ROOT / "templates").parts[0]
        return min((steps for one, steps in found.items() if one.is_relative_to(layer)), default=FAR)
    return found.get(file, FAR)


@cache
def imported(start: Path) -> dict[Path, int]:
    """Return the file and all of this repository that it imports, directly or not, each with the number of steps."""
    found, waiting = {start: 0}, [start]
    for one in waiting:
        for other in _imports(one):
            if other not in found:
                found[other] = min(found[one] + 1, FAR)
                waiting.append(other)
    return found


@cache
def _imports(file: Path) -> tuple[Path, ...]:
    text = file.read_text()
    names = set(_STARTED.findall(text))
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            names |= {one.name for one in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            names |= {node.module} | {f"{node.module}.{one.name}" for one in node.names}
    tops = (ROOT.joinpath(*part, *name.split(".")) for name in sorted(names) for part in ((), ("src",)))
    places = (place for top in tops for place in (top.with_suffix(".py"), top / "__init__.py"))
    return tuple(place for place in places if place.is_file())
