"""Click options built from the tasks' docstrings and the settings' definitions."""

import ast
import re
from dataclasses import dataclass
from typing import Any

import click
from click.shell_completion import CompletionItem

from webha.ground.package_data import DATA_ROOT
from webha.settings.commands import OPTION_LINE_PATTERN
from webha.settings.descriptions import read_descriptions
from webha.settings.schema import VALIDATORS, find_invalid_value_problems
from webha_node.system.hints import DEFAULT_INVENTORY

_OPTIONS_BLOCK_PATTERN = re.compile(r"^Options:\n(    --data .+\n?)+", re.MULTILINE)
_REQUIRED_SUFFIX = " (required)"
FLAG_PLACEHOLDERS = ("True", "False")
_PATH_PLACEHOLDERS = ("ARCHIVE", "DUMP", "FILE", "FOLDER")


@dataclass(frozen=True)
class TaskOption:
    """A line ``--data key=placeholder    description`` in a task's docstring."""

    key: str
    placeholder: str
    description: str

    @property
    def is_required(self) -> bool:
        return self.description.endswith(_REQUIRED_SUFFIX)


def read_task_usage(file: str) -> tuple[str, list[TaskOption]]:
    """Return the description and the options in the docstring of one of the package's deploy files."""
    docstring = ast.get_docstring(ast.parse((DATA_ROOT / file).read_text(encoding="utf-8"))) or ""
    options = [TaskOption(*fields) for fields in OPTION_LINE_PATTERN.findall(docstring)]
    return re.sub(r"\n{3,}", "\n\n", _OPTIONS_BLOCK_PATTERN.sub("", docstring)).strip(), options


def build_task_option(option: TaskOption) -> click.Option:
    """Return the command-line option for a task's option. Its value is None unless it is given."""
    description = option.description.removesuffix(_REQUIRED_SUFFIX)
    description = f"{description[0].upper()}{description[1:]}."
    if option.placeholder in FLAG_PLACEHOLDERS:
        value = option.placeholder == "True"
        return click.Option(
            [format_switch(option.key, option.placeholder), option.key],
            is_flag=True,
            callback=lambda _context, _parameter, is_given: value if is_given else None,
            help=description,
        )
    is_choice = "|" in option.placeholder
    text_type = click.Path(readable=False) if option.placeholder in _PATH_PLACEHOLDERS else click.STRING
    return click.Option(
        [format_flag(option.key), option.key],
        type=click.Choice(option.placeholder.split("|")) if is_choice else text_type,
        metavar=None if is_choice else option.placeholder,
        required=option.is_required,
        multiple=True,  # or click would silently drop all but the last value
        callback=_validate_single_value,
        help=description,
    )


def build_setting_option(key: str, metavar: str = "VALUE", description: str | None = None) -> click.Option:
    """Return the command-line option for a setting that takes a text."""
    return click.Option(
        [format_flag(key), key],
        metavar=metavar,
        callback=_validate_option,
        help=description or read_descriptions()[key],
    )


def build_data_option() -> click.Option:
    """Return ``--data``, which sets any setting for one run."""
    return click.Option(
        ["--data"],
        multiple=True,
        metavar="KEY=VALUE",
        callback=_validate_assignments,
        shell_complete=_complete_setting,
        help="Override a setting for this run; see 'webha settings'.",
    )


def build_inventory_option() -> click.Option:
    return click.Option(
        ["--inventory"], type=click.Path(), default=DEFAULT_INVENTORY, help="Use this file instead of inventory.py."
    )


def format_flag(key: str) -> str:
    return f"--{key.replace('_', '-')}"


def format_switch(key: str, value: str) -> str:
    """Return the option that sets ``key`` to ``value``, which is "True" or "False"."""
    return format_flag(key if value == "True" else f"no_{key}")


def validate_value(key: str, value: Any) -> Any:
    """Return ``value`` if the setting or task option ``key`` allows it; raise BadParameter otherwise."""
    if problems := find_invalid_value_problems({key: value}):
        raise click.BadParameter(problems[0])
    return value


def _validate_option(_context: click.Context, parameter: click.Parameter, value: str | None) -> Any:
    return None if value is None else validate_value(str(parameter.name), value)


def _validate_single_value(context: click.Context, parameter: click.Parameter, values: tuple[str, ...]) -> Any:
    if parameter.metavar in ("NAME,NAME", "ID,ID") and values:
        values = (",".join(values),)
    if len(set(values)) > 1:
        raise click.BadParameter("it takes only one value: run the command once for each")
    return _validate_option(context, parameter, values[0] if values else None)


def _validate_assignments(
    _context: click.Context, _parameter: click.Parameter, assignments: tuple[str, ...]
) -> tuple[str, ...]:
    if not all(re.match(r"\w+=", assignment) for assignment in assignments):
        raise click.BadParameter("expected KEY=VALUE, such as failover=fast")
    return assignments


def _complete_setting(_context: click.Context, _parameter: click.Parameter, typed: str) -> list[CompletionItem]:
    return [CompletionItem(f"{key}=") for key in VALIDATORS if key.startswith(typed)]
