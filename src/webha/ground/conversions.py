"""Conversions of fact arguments and fact values for the ``pyinfra … fact`` command."""

from collections.abc import Iterable, Mapping
from dataclasses import fields, is_dataclass
from typing import Any


def to_tuple(names: str | Iterable[str]) -> tuple[str, ...]:
    """Return ``names`` as a tuple, treating a string as a single name.

    pyinfra's command line passes a single name as a plain string.
    """
    return (names,) if isinstance(names, str) else tuple(names)


class JsonSerializable:
    """The base class for a fact's dataclass, which lets pyinfra print it as JSON.

    Fields with ``repr=False`` are left out.
    """

    def to_json(self) -> dict[str, Any]:
        return dict(_to_json_value(self))


def _to_json_value(value: Any) -> Any:
    if is_dataclass(value):
        return {field.name: _to_json_value(getattr(value, field.name)) for field in fields(value) if field.repr}
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        value = value._asdict()
    if isinstance(value, Mapping):
        return {str(key): _to_json_value(item) for key, item in value.items()}
    if isinstance(value, (set, frozenset)):
        return sorted((_to_json_value(item) for item in value), key=str)
    if isinstance(value, (list, tuple)):
        return [_to_json_value(item) for item in value]
    return value
