"""The distance between a test and a changed file, counted in imports from the test or from the tasks that it runs."""

import ast
import re
import subprocess
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
FAR = 9  # the distance of an unrelated file
_MODULE_PATTERN = re.compile(r'"(webha(?:\.\w+)+)"')  # modules that are run with python -m
_TASK_PATTERN = re.compile(r"tasks/\w+\.py")


def changed_since(commit: str) -> frozenset[Path]:
    """Return the files that differ from the commit, or none if the commit is unknown."""
    result = subprocess.run(
        ["git", "diff", "--name-only", commit, "--"], cwd=ROOT, capture_output=True, text=True, check=False
    )
    return frozenset(map(Path, result.stdout.splitlines())) if result.returncode == 0 else frozenset()


@cache
def distance(test: Path, changed: frozenset[Path]) -> int:
    """Return the number of imports from the test, or a task that it runs, to the nearest changed file."""
    if not changed:
        return FAR
    affected = _list_affected_files(changed)
    starts = {test, *(ROOT / name for name in _TASK_PATTERN.findall(test.read_text()))}
    nearest = FAR
    for start in filter(Path.is_file, starts):
        for path, steps in measure_import_distances(start).items():
            if path in affected:
                nearest = min(nearest, steps)
    return nearest


@cache
def _list_affected_files(changed: frozenset[Path]) -> frozenset[Path]:
    """Return the changed files as absolute paths. A changed template affects every module of its layer."""
    files = {ROOT / path for path in changed}
    templates = ROOT / "templates"
    layers = {file.relative_to(templates).parts[0] for file in files if file.is_relative_to(templates)}
    for layer in layers:
        files.update((ROOT / "src/webha" / layer).rglob("*.py"))
    return frozenset(files)


@cache
def measure_import_distances(start: Path) -> dict[Path, int]:
    """Return the file and all repository files that it imports, directly or not, each with its distance."""
    distances, queue = {start: 0}, [start]
    for path in queue:
        for dependency in _list_imports(path):
            if dependency not in distances:
                distances[dependency] = min(distances[path] + 1, FAR)
                queue.append(dependency)
    return distances


@cache
def _list_imports(file: Path) -> tuple[Path, ...]:
    text = file.read_text()
    names = set(_MODULE_PATTERN.findall(text))
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            names |= {node.module} | {f"{node.module}.{alias.name}" for alias in node.names}
    stems = (ROOT.joinpath(*part, *name.split(".")) for name in sorted(names) for part in ((), ("src",)))
    candidates = (candidate for stem in stems for candidate in (stem.with_suffix(".py"), stem / "__init__.py"))
    return tuple(candidate for candidate in candidates if candidate.is_file())
