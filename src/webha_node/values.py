"""Loading and validation of /etc/webha/node.json, which has one section of settings per program."""

import json
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, TypeVar, get_type_hints

T = TypeVar("T")
NODE_CONFIG_PATH = Path("/etc/webha/node.json")
NODE_ARCHIVE = "/usr/local/lib/webha/node.pyz"  # this package as a zip archive
# The supported value types, with their descriptions for error messages.
_TYPE_DESCRIPTIONS: dict[Any, str] = {
    str: "a text",
    str | None: "a text or null",
    int: "a whole number",
    float: "a number",
    dict[str, str]: "names with their addresses",
}


@dataclass(frozen=True)
class NodeName:
    """The values of a program that needs only this node's name."""

    name: str


@dataclass(frozen=True)
class Members(NodeName):
    nodes: dict[str, str]  # the address of each node, in inventory order


class ValuesError(ValueError):
    """Unusable node settings; the message names the file, the value found and what was expected."""


def read_section(program: str, path: Path = NODE_CONFIG_PATH) -> dict[str, Any]:
    """Return the section of node.json for ``program``, without validating it. Raises ValuesError."""
    try:
        document = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError) as error:
        raise ValuesError(f"{path} cannot be read: {error}; deploy again") from error
    values = document.get(program) if isinstance(document, dict) else None
    if not isinstance(values, dict):
        raise ValuesError(f"{path} has no section {program!r}; deploy again")
    return values


def load_values(values_class: type[T], program: str, path: Path = NODE_CONFIG_PATH) -> T:
    """Load the section of node.json for ``program`` into the dataclass ``values_class``.

    Raises ValuesError unless every field is present and has the right type. Keys that a newer version added are
    ignored, because a deploy installs the settings before the code.
    """
    hints = get_type_hints(values_class)
    known = {name: value for name, value in read_section(program, path).items() if name in hints}
    try:
        return validate_values(values_class, known, f"{path}: {program}")
    except ValuesError as error:
        raise ValuesError(f"{error}; deploy again") from error


def validate_values(values_class: type[T], data: dict[str, Any], location: str = "values") -> T:
    """Validate ``data`` and return it as an instance of ``values_class``. Raises ValuesError."""
    hints = get_type_hints(values_class)
    names = [field.name for field in fields(values_class)]  # type: ignore[arg-type]
    missing = [name for name in names if name not in data]
    unknown = [name for name in data if name not in hints]
    if missing or unknown:
        problems = [
            f"{verb} {', '.join(keys)}" for verb, keys in (("lacks", missing), ("does not know", unknown)) if keys
        ]
        raise ValuesError(f"{location} {' and '.join(problems)}")
    for name in names:
        if not _is_valid_value(data[name], hints[name]):
            raise ValuesError(f"{location}.{name} is {data[name]!r}, expected {_TYPE_DESCRIPTIONS[hints[name]]}")
    return values_class(**data)


def select_valid_values(values_class: type[T], data: dict[str, Any]) -> dict[str, Any]:
    """Return the entries of ``data``, which another version may have written, that fit a field of ``values_class``."""
    hints = get_type_hints(values_class)
    return {name: value for name, value in data.items() if name in hints and _is_valid_value(value, hints[name])}


def _is_valid_value(value: Any, expected_type: Any) -> bool:
    if isinstance(value, bool):
        return False
    if expected_type == dict[str, str]:
        return (
            isinstance(value, dict) and bool(value) and all(isinstance(item, str) and item for item in value.values())
        )
    if expected_type is float:
        return isinstance(value, (int, float))
    return isinstance(value, expected_type) and value != ""
