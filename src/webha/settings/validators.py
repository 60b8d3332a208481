"""Validators from which the settings' types are built, each with a check and a description."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from types import NoneType
from typing import Annotated, Any, Literal, get_args, get_origin

_LONGEST, _MOST, _LARGEST = 4096, 1000, 10**18


def _unchanged(value: Any) -> Any:
    return value


@dataclass(frozen=True)
class Validator:
    """A check for a setting's value.

    ``allowed`` describes the valid values for error messages. ``fits`` returns True for a valid value. ``read``
    converts a valid value to the normalized form that the rest of the code uses.
    """

    allowed: str
    fits: Callable[[Any], bool]
    read: Callable[[Any], Any] = _unchanged


# Characters that cannot appear in a single line or in XML, and surrogates for undecodable command-line bytes.
NO_TEXT = "\\x00-\\x1f\\x7f-\\x9f\\u2028\\u2029\\ud800-\\udfff\\ufffe\\uffff"

FLAG = Validator("True or False", lambda value: isinstance(value, bool))
ANYTHING = Validator("anything", lambda _: True)


def text(pattern: str = f"[^{NO_TEXT}]+", allowed: str = "a text of one line") -> Validator:
    """Return a validator for strings that fully match ``pattern``."""
    return Validator(
        allowed, lambda value: isinstance(value, str) and re.fullmatch(pattern, value, re.ASCII) is not None
    )


def number(minimum: float, maximum: float, whole: bool = True) -> Validator:
    """Return a validator for numbers from ``minimum`` to ``maximum``. Booleans are rejected."""
    number_types = (int,) if whole else (int, float)
    return Validator(
        f"{'a whole number' if whole else 'a number'} from {minimum:g} to {maximum:g}",
        lambda value: isinstance(value, number_types) and not isinstance(value, bool) and minimum <= value <= maximum,
    )


def read_by(normalize: Callable[[str], str], inner: Validator) -> Validator:
    """Return a validator that applies ``normalize`` to a string before ``inner`` checks it."""

    def normalize_if_string(value: Any) -> Any:
        return normalize(value) if isinstance(value, str) else value

    return Validator(inner.allowed, lambda value: inner.fits(normalize_if_string(value)), normalize_if_string)


def none_or(inner: Validator, empty: bool = False) -> Validator:
    """Return a validator that accepts None as well as the values that ``inner`` accepts.

    With ``empty``, an empty string is accepted too.
    """
    return Validator(
        f"None (on the command line: null) or {inner.allowed}",
        lambda value: value is None or (empty and value == "") or (value != "None" and inner.fits(value)),
        inner.read,
    )


def all_of(item_validator: Validator, least: int = 0) -> Validator:
    """Return a validator for lists of at least ``min_length`` items that all pass ``item_validator``."""
    return Validator(
        f"a list, each {item_validator.allowed}",
        lambda value: isinstance(value, (list, tuple)) and len(value) >= least and all(map(item_validator.fits, value)),
    )


def pairs(value_validator: Validator, keys: Iterable[str] = ()) -> Validator:
    """Return a validator for mappings from option names to values that pass ``value_validator``.

    If ``keys`` are given, the mapping must have exactly those. Names are limited to characters that are safe at the
    start of a configuration line and in an XML ID.
    """
    required_keys = set(keys)
    return Validator(
        "names of letters, digits, ., - and _ with a value each, "
        + value_validator.allowed
        + (f", for {', '.join(sorted(required_keys))}" if required_keys else ""),
        lambda value: (
            isinstance(value, Mapping)
            and all(isinstance(key, str) and re.fullmatch(r"[A-Za-z_][A-Za-z0-9_.-]*", key) for key in value)
            and all(map(value_validator.fits, value.values()))
            and (not required_keys or set(value) == required_keys)
        ),
    )


def any_of(*alternatives: Validator) -> Validator:
    """Return a validator for values that pass at least one of ``alternatives``."""
    return Validator(" or ".join(alternative.allowed for alternative in alternatives), lambda value: any(alternative.fits(value) for alternative in alternatives))


def huge(value: Any) -> str:
    """Return a message if ``value`` is too large to be intended or to fit on a command line.

    Lists and mappings are checked recursively. Returns an empty string if the size is acceptable.
    """
    if isinstance(value, str) and len(value) > _LONGEST:
        return f"a text of {len(value)} characters, and {_LONGEST} are taken"
    if isinstance(value, int) and abs(value) >= _LARGEST:
        return "a number of more than 18 digits"
    if not isinstance(value, (list, tuple, Mapping)):
        return ""
    if len(value) > _MOST:
        return f"{len(value)} values, and {_MOST} are taken"
    inner = [*value, *value.values()] if isinstance(value, Mapping) else value
    return next(filter(None, map(huge, inner)), "")


def one_of(*choices: str) -> Validator:
    """Return a validator that accepts only the given strings."""
    return text("|".join(map(re.escape, choices)), " or ".join(filter(None, (", ".join(choices[:-1]), choices[-1]))))


def validator(hint: Any) -> Validator:
    """Return the validator for the type annotation ``hint``.

    An ``Annotated`` type carries its validator. For other types it is derived from the type itself.
    """
    inner = get_args(hint)
    if get_origin(hint) is Annotated:
        attached: Validator = hint.__metadata__[0]
        return attached
    if get_origin(hint) is Literal:
        return one_of(*inner)
    if get_origin(hint) is Sequence:
        return all_of(validator(inner[0]))
    if inner:  # a union type, A | B
        alternatives = [validator(member) for member in inner if member is not NoneType]
        combined = any_of(*alternatives) if len(alternatives) > 1 else alternatives[0]
        return none_or(combined) if NoneType in inner else combined
    return {bool: FLAG, str: text(), Any: ANYTHING}[hint]


def validators(*classes: type) -> dict[str, Validator]:
    """Return the validator of each field of the given classes, by field name."""
    return {name: validator(hint) for settings_class in classes for name, hint in settings_class.__annotations__.items()}
