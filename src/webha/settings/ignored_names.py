"""Warnings about assignments in the user's files that look like settings, but have no effect."""

import ast
from collections.abc import Iterator
from difflib import get_close_matches

from webha.settings.retired import RETIRED_SETTINGS
from webha.settings.schema import VALIDATORS, Settings

_SYNONYMS = {
    **dict.fromkeys(("site_branch", "site_tag", "site_commit"), "site_ref"),
    **dict.fromkeys(("site_repo", "site_repository"), "site_source"),
    **dict.fromkeys(("site_url", "site_domain"), "server_name"),
    "site_name": "site_title",
    "site_locale": "site_language",
}


def find_ignored_assignments(source: str) -> Iterator[str]:
    """Yield a warning for each such assignment. A name that the file itself reads is the user's own variable."""
    tree = ast.parse(source)
    read = {node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)}
    collections: dict[str, int] = {}  # the line of each list or dictionary that differs from the default
    for statement in tree.body:
        if not isinstance(statement, ast.Assign) or not isinstance(target := statement.targets[0], ast.Name):
            continue
        if target.id in read:
            continue
        if target.id in collections:
            yield (
                f"line {target.lineno}: {target.id} replaces its value in line {collections[target.id]}: merge the two"
            )
        elif target.id not in {*VALIDATORS, *RETIRED_SETTINGS} and (problem := _describe_unknown_name(target.id)):
            yield f"line {target.lineno}: {problem}"
        if _is_own_collection(target.id, statement.value):
            collections[target.id] = target.lineno


def _is_own_collection(name: str, value: ast.expr) -> bool:
    has_entries = getattr(value, "keys", None) or getattr(value, "elts", None)
    return bool(has_entries) and name in VALIDATORS and ast.unparse(value) != repr(getattr(Settings, name))


def _describe_unknown_name(name: str) -> str:
    lowered = name.lower()
    if lowered in VALIDATORS:
        return f"{name} is ignored, because settings are in lower case: write {lowered}"
    if not lowered.startswith("site_"):
        return ""
    suggestions = [_SYNONYMS[lowered]] if lowered in _SYNONYMS else get_close_matches(lowered, VALIDATORS, 1)
    advice = f"did you mean {suggestions[0]}?" if suggestions else "webha settings lists them all"
    return f"{name} is ignored, because it is not a setting: {advice}"
