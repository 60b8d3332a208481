"""Validators from which the settings' types are built, each with a check and a description."""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from types import NoneType
from typing import Annotated, Any, Literal, get_args, get_origin

_MAX_TEXT_LENGTH, _MAX_ITEMS, _NUMBER_LIMIT = 4096, 1000, 10**18


def _return_unchanged(value: Any) -> Any:
    return value


@dataclass(frozen=True)
class Validator:
    """A check for a setting's value.

    ``allowed`` describes the valid values for error messages. ``fits`` returns True for a valid value. ``read``
    converts a valid value to the normalized form that the rest of the code uses.
    """

    allowed: str
    fits: Callable[[Any], bool]
    read: Callable[[Any], Any] = _return_unchanged


# Characters that cannot appear in a single line or in XML, and surrogates for undecodable command-line bytes.
FORBIDDEN_CHARACTERS = "\\x00-\\x1f\\x7f-\\x9f\\u2028\\u2029\\ud800-\\udfff\\ufffe\\uffff"

BOOLEAN_VALIDATOR = Validator("True or False", lambda value: isinstance(value, bool))
ANY_VALUE_VALIDATOR = Validator("anything", lambda _: True)


def accept_text(pattern: str = f"[^{FORBIDDEN_CHARACTERS}]+", allowed: str = "a text of one line") -> Validator:
    """Return a validator for strings that fully match ``pattern``."""
    return Validator(
        allowed, lambda value: isinstance(value, str) and re.fullmatch(pattern, value, re.ASCII) is not None
    )


def accept_number(minimum: float, maximum: float, integer_only: bool = True) -> Validator:
    """Return a validator for numbers from ``minimum`` to ``maximum``. Booleans are rejected."""
    number_types = (int,) if integer_only else (int, float)
    return Validator(
        f"{'a whole number' if integer_only else 'a number'} from {minimum:g} to {maximum:g}",
        lambda value: isinstance(value, number_types) and not isinstance(value, bool) and minimum <= value <= maximum,
    )


def add_normalizer(normalize: Callable[[str], str], inner: Validator) -> Validator:
    """Return a validator that applies ``normalize`` to a string before ``inner`` checks it."""

    def normalize_if_string(value: Any) -> Any:
        return normalize(value) if isinstance(value, str) else value

    return Validator(inner.allowed, lambda value: inner.fits(normalize_if_string(value)), normalize_if_string)


def allow_none(inner: Validator, empty: bool = False) -> Validator:
    """Return a validator that accepts None as well as the values that ``inner`` accepts.

    With ``empty``, an empty string is accepted too.
    """
    return Validator(
        f"None (on the command line: null) or {inner.allowed}",
        lambda value: value is None or (empty and value == "") or (value != "None" and inner.fits(value)),
        inner.read,
    )


def accept_list(item_validator: Validator, min_length: int = 0) -> Validator:
    """Return a validator for lists of at least ``min_length`` items that all pass ``item_validator``."""
    return Validator(
        f"a list, each {item_validator.allowed}",
        lambda value: (
            isinstance(value, (list, tuple)) and len(value) >= min_length and all(map(item_validator.fits, value))
        ),
        lambda value: type(value)(map(item_validator.read, value)) if type(value) in (list, tuple) else value,
    )


def accept_mapping(value_validator: Validator, keys: Iterable[str] = ()) -> Validator:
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


def accept_either(*alternatives: Validator) -> Validator:
    """Return a validator for values that pass at least one of ``alternatives``."""
    return Validator(
        " or ".join(alternative.allowed for alternative in alternatives),
        lambda value: any(alternative.fits(value) for alternative in alternatives),
    )


def describe_oversized_value(value: Any) -> str:
    """Return a message if ``value`` is too large to be intended or to fit on a command line.

    Lists and mappings are checked recursively. Returns an empty string if the size is acceptable.
    """
    if isinstance(value, str) and len(value) > _MAX_TEXT_LENGTH:
        return f"a text of {len(value)} characters, and {_MAX_TEXT_LENGTH} are taken"
    if isinstance(value, int) and abs(value) >= _NUMBER_LIMIT:
        return "a number of more than 18 digits"
    if not isinstance(value, (list, tuple, Mapping)):
        return ""
    if len(value) > _MAX_ITEMS:
        return f"{len(value)} values, and {_MAX_ITEMS} are taken"
    inner = [*value, *value.values()] if isinstance(value, Mapping) else value
    return next(filter(None, map(describe_oversized_value, inner)), "")


def accept_choices(*choices: str) -> Validator:
    """Return a validator that accepts only the given strings."""
    return accept_text(
        "|".join(map(re.escape, choices)), " or ".join(filter(None, (", ".join(choices[:-1]), choices[-1])))
    )


def get_type_validator(hint: Any) -> Validator:
    """Return the validator for the type annotation ``hint``.

    An ``Annotated`` type may carry its validator. Otherwise it is derived from the type itself.
    """
    inner = get_args(hint)
    if get_origin(hint) is Annotated:
        return inner[1] if isinstance(inner[1], Validator) else get_type_validator(inner[0])
    if get_origin(hint) is Literal:
        return accept_choices(*inner)
    if get_origin(hint) is Sequence:
        return accept_list(get_type_validator(inner[0]))
    if inner:  # a union type, A | B
        alternatives = [get_type_validator(member) for member in inner if member is not NoneType]
        combined = accept_either(*alternatives) if len(alternatives) > 1 else alternatives[0]
        return allow_none(combined) if NoneType in inner else combined
    return {bool: BOOLEAN_VALIDATOR, str: accept_text(), Any: ANY_VALUE_VALIDATOR}[hint]


def collect_field_validators(*classes: type) -> dict[str, Validator]:
    """Return the validator of each field of the given classes, by field name."""
    return {
        name: get_type_validator(hint)
        for settings_class in classes
        for name, hint in settings_class.__annotations__.items()
    }
