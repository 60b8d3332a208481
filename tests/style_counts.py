"""Count signs of hard-to-read code in a checkout: ``python -m tests.style_counts [CHECKOUT]``."""

import ast
import json
import re
import sys
from pathlib import Path

_PARTICIPLE = re.compile(
    r"[a-z]+[^e]ed|kept|brought|held|told|said|known|made|taken|given|begun|written|sent|found|lost|left|seen|chosen|"
    r"gone|done|shut|bound|built|spent|broken|drawn|shown|heard|meant|hidden|stuck"
)
_VAGUE_OPENING = re.compile(r"(What|Say which|Say|Which|Whether|Who|Whom|Whose|How|Where)\b")


def count_style(root: Path) -> dict[str, str | int]:
    """Return the share of participle names and vague docstrings, and the number of long lines."""
    texts = [path.read_text() for folder in ("src", "tasks", "lab") for path in (root / folder).rglob("*.py")]
    nodes = [node for text in texts for node in ast.walk(ast.parse(text))]
    names = [node.name.strip("_") for node in nodes if isinstance(node, ast.FunctionDef)]
    documented = [node for node in nodes if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef))]
    docstrings = list(filter(None, map(ast.get_docstring, documented)))
    return {
        "participle names": f"{sum(bool(_PARTICIPLE.fullmatch(name)) for name in names) / len(names):.1%}",
        "vague openings": f"{sum(bool(_VAGUE_OPENING.match(text)) for text in docstrings) / len(docstrings):.1%}",
        "lines over 120 columns": sum(len(line) > 120 for text in texts for line in text.splitlines()),
    }


def count_structure(root: Path, package: str) -> dict[str, int]:
    """Return the number of a package's top-level entries, and of the pairs in which one imports the other."""
    folder = root / "src" / package.replace(".", "/")
    entries = {path: path.relative_to(folder).parts[0].removesuffix(".py") for path in folder.rglob("*.py")}
    imports = {
        (entry, f"{node.module}.{alias.name}".removeprefix(f"{package}.").partition(".")[0])
        for path, entry in entries.items()
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.ImportFrom) and f"{node.module}.".startswith(f"{package}.")
        for alias in node.names
    }
    names = set(entries.values())
    return {"entries": len(names), "imports": sum(target in names - {entry} for entry, target in imports)}


if __name__ == "__main__":
    checkout = Path(sys.argv[1] if len(sys.argv) > 1 else ".")
    structure = {package: count_structure(checkout, package) for package in ("webha_node", "webha.site")}
    print(json.dumps({**count_style(checkout), **structure}))
