"""Rendering of the Jinja templates for the files that are installed on the nodes."""

import re
import shlex

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from webha.ground.manifest import build_archive_check
from webha.ground.package_data import TEMPLATES_DIR


def _quote_php_string(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def _quote_ini_value(value: object, name: str = "") -> str:
    """Format a value for php.ini, in single quotes if it contains characters special to the parser.

    An expression of PHP constants, such as E_ALL & ~E_DEPRECATED, stays unquoted, because PHP would not evaluate it
    otherwise.
    """
    if isinstance(value, bool):
        return "On" if value else "Off"
    text = str(value)
    if name == "session.cookie_samesite":  # without quotes, PHP reads its value None as an empty string
        return f"'{text}'"
    operand = r"[ (~!]*(?:[A-Z_][A-Z0-9_]*|-?\d+)[ )]*"
    is_expression = re.fullmatch(rf"{operand}(?:[&|^]{operand})*", text) and text.count("(") == text.count(")")
    is_plain = is_expression or re.fullmatch(r"[A-Za-z0-9_.,:/+-]*", text)
    return text if is_plain else f"'{text}'"


_environment = Environment(
    loader=FileSystemLoader(TEMPLATES_DIR),
    undefined=StrictUndefined,
    keep_trailing_newline=True,
    trim_blocks=True,
    lstrip_blocks=True,
    autoescape=False,  # noqa: S701 (configuration files, not HTML)
)
_environment.globals["archive_check"] = build_archive_check()
_environment.filters["phpquote"] = _quote_php_string
_environment.filters["shellquote"] = shlex.quote
_environment.filters["iniquote"] = _quote_ini_value


def render(template: str, **values: object) -> str:
    """Render ``templates/<template>`` with ``values``; an undefined variable is an error."""
    return _environment.get_template(template).render(values)
