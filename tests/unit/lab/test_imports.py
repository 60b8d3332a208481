"""The import structure of the lab."""

import ast
from graphlib import TopologicalSorter

from ..stubs import ROOT


def list_lab_imports(path):
    """Return the lab modules that a file imports, including imports inside functions."""
    names = []
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            package = ".".join(filter(None, ["lab" if node.level else None, node.module]))
            names += [f"{package}.{alias.name}" for alias in node.names]
    return {name.split(".")[1] for name in names if name.startswith("lab.")}


def test_python_modules_of_the_test_cluster_tooling_have_no_circular_imports():
    graph = {path.stem: list_lab_imports(path) for path in (ROOT / "lab").glob("*.py")}
    assert "tenant" in graph["cloud"]  # imported inside a function
    TopologicalSorter(graph).prepare()  # raises CycleError
