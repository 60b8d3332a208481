"""Hypothesis strategies for settings: the defaults, with characters inserted that are special in some file format."""

import runpy
from collections.abc import Callable
from typing import Any

from hypothesis import strategies as st

from webha.settings.schema import VALIDATORS

from ..stubs import ROOT

DEFAULTS = {key: value for key, value in runpy.run_path(str(ROOT / "group_data/all.py")).items() if key[0] != "_"}
NEW_ITEMS = (
    r"^a\.org$",
    "10.0.0.0/24",
    "2001:db8::/32",
    "udp 60000-61000 from 10.0.0.0/8",
)  # items to append to a list
# Delimiters and escape sequences of the file formats that settings end up in.
PIECES = [
    *"'\"%$`\\{}[]()<>#;=&|!^~*?@:,. \n\r\t\x00\x0b\x7f\x85\u2028\ud800\uffff\u0663é",
    *("${x}", "$(id)", "%n", "{{x}}", "{% x %}", "{#", "?>", "*/", "<!--", "--", "\\'"),
    *("\n[x]\n", "]]>", "é", ";y=1", "..", "/", "-"),
]  # fmt: skip


def _insert_piece(draw: Callable[..., Any], value: str) -> str:
    index, piece = draw(st.integers(0, len(value))), draw(st.sampled_from(PIECES))
    return draw(st.sampled_from([value[:index] + piece + value[index:], value[:index] + piece, piece + value, piece]))  # type: ignore[no-any-return]


def _mutate_value(draw: Callable[..., Any], value: Any) -> Any:
    """Change one string anywhere inside ``value``."""
    if isinstance(value, dict):
        mapping = value or {"evs.x": "PT1S"}
        key = draw(st.sampled_from(sorted(mapping)))
        if draw(st.booleans()):
            return {(_insert_piece(draw, name) if name == key else name): inner for name, inner in mapping.items()}
        return mapping | {key: _mutate_value(draw, mapping[key])}
    if isinstance(value, (list, tuple)):
        index = draw(st.integers(0, len(value)))
        item = value[index] if index < len(value) else draw(st.sampled_from(NEW_ITEMS))
        return [*value[:index], item if draw(st.booleans()) else _mutate_value(draw, item), *value[index + 1 :]]
    if isinstance(value, bool) or value is None:
        return draw(st.sampled_from([True, False, None, "x"]))
    if isinstance(value, (int, float)):
        return draw(st.one_of(st.integers(), st.floats(), st.just(str(value)), st.just(value + 1)))
    return _insert_piece(draw, value)


@st.composite
def mutated_setting(draw: Callable[..., Any], keys: tuple[str, ...] = tuple(sorted(VALIDATORS))) -> tuple[str, Any]:
    """Draw one setting and a value for it."""
    key = draw(st.sampled_from(keys))
    value = DEFAULTS[key]
    for _ in range(draw(st.integers(1, 2))):
        value = _mutate_value(draw, value)
    return key, value


@st.composite
def valid_settings(draw: Callable[..., Any], keys: tuple[str, ...] = tuple(sorted(VALIDATORS))) -> dict[str, Any]:
    """Draw a new value for every setting, and keep the default where validation rejects the new value."""
    values = {}
    for key in keys:
        value = _mutate_value(draw, DEFAULTS[key])
        values[key] = value if VALIDATORS[key].fits(value) else DEFAULTS[key]
    return values
