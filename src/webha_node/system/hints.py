"""The commands and options that messages suggest, written in the form in which the user started the run.

``webha`` passes its style to pyinfra in the environment, and a run passes it to the node programs in the same way.
"""

import json
import os
import shlex
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace

from webha_node.system.task_commands import COMMANDS, STEPS, TaskCommand

STYLE_VARIABLE = "_WEBHA_HINT_STYLE"
DEFAULT_INVENTORY = "inventory.py"


@dataclass(frozen=True)
class HintStyle:
    """The way in which the user started the run."""

    is_webha: bool = True  # False for pyinfra's own command
    inventory: str = DEFAULT_INVENTORY
    site: str = ""  # the site that the run concerns
    options: Sequence[str] | None = None  # the options of the running command, if they are known

    def encode(self) -> str:
        return json.dumps(asdict(self))


def _read_environment() -> HintStyle | None:
    """Return the style that the calling program has passed. That may be another version, with other fields."""
    try:
        return HintStyle(**json.loads(os.environ[STYLE_VARIABLE]))
    except (KeyError, TypeError, ValueError):
        return None


PASSED_STYLE = _read_environment()
_styles = [PASSED_STYLE or HintStyle(is_webha=False)]


def get_style() -> HintStyle:
    return _styles[-1]


@contextmanager
def use_style(style: HintStyle) -> Iterator[None]:
    _styles.append(style)
    try:
        yield
    finally:
        _styles.pop()


def build_style_assignment() -> str:
    """Return the shell's assignment that passes the current style to a node program."""
    return f"{STYLE_VARIABLE}={shlex.quote(get_style().encode())}"


def set_inventory(path: str) -> None:
    """Make all further hints name this inventory."""
    _styles[-1] = replace(get_style(), inventory=path)


@dataclass(frozen=True)
class OptionHint:
    """An option to add to the running command."""

    key: str
    value: str | bool

    def __str__(self) -> str:
        style = get_style()
        if style.is_webha and (style.options is None or self.key in style.options):
            return _format_option(self.key, self.value)
        return format_assignment(self.key, self.value)


class TaskHint:
    """A task to run, by the name of its file, such as ``TaskHint("back", node="web2")``. Empty options are left out."""

    def __init__(self, task: str, /, **options: str | int) -> None:
        self.task = task
        self.options = {key: value for key, value in options.items() if value != ""}

    def __str__(self) -> str:
        """Return the hint for use in a sentence. In pyinfra's form, it begins with the task's file."""
        style, options = get_style(), self.options
        command = COMMANDS.get(self.task, TaskCommand(self.task, ""))
        if style.site and command.needs_site:
            options = {"site": style.site, **options}
        if not style.is_webha:
            return " ".join([command.file, *(format_assignment(key, value) for key, value in options.items())])
        words = ["webha", command.name]
        if style.inventory != DEFAULT_INVENTORY:
            words.append(_format_option("inventory", style.inventory))
        if self.task in STEPS:
            words.append(_format_option("step", self.task))
        for key, value in options.items():
            words.append(_quote_value(value) if key in command.arguments else _format_option(key, value))
        return " ".join(words)

    @property
    def line(self) -> str:
        """The complete command line."""
        style = get_style()
        return str(self) if style.is_webha else f"pyinfra {shlex.quote(style.inventory)} {self}"


def format_task_files(files: str) -> str:
    """Return the deploy files of a lock or a journal entry as ``webha`` commands, if the user runs that program."""
    if not get_style().is_webha:
        return files
    commands = []
    for file in files.split(", "):
        task = file.removeprefix("tasks/").removesuffix(".py")
        is_task = file in ("deploy.py", f"tasks/{task}.py")
        with use_style(HintStyle()):
            commands.append(str(TaskHint(task)) if is_task else file)
    return ", ".join(commands)


def format_assignment(key: str, value: str | int) -> str:
    """Return the option that sets a task's option or a setting, in the form that both programs accept."""
    return f"--data {key}={_quote_value(value)}"


def format_console_command(name: str, words: str = "", site: str = "") -> str:
    """Return a command that only ``webha`` has."""
    with use_style(replace(get_style(), is_webha=True)):
        return " ".join(filter(None, (str(TaskHint(name, site=site)), words)))


def format_logs_command(kind: str, site: str = "") -> str:
    """Return the command that shows a kind of logs."""
    return format_console_command("logs", kind + (f" --site {site}" if site else ""))


def format_limit_advice() -> str:
    """Return the end of a sentence that advises against ``--limit``, which only pyinfra has."""
    return "" if get_style().is_webha else ", and run without --limit"


def _format_option(key: str, value: str | int) -> str:
    name = key.replace("_", "-")
    if isinstance(value, bool):
        return f"--{name}" if value else f"--no-{name}"
    return f"--{name} {_quote_value(value)}"


def _quote_value(value: str | int) -> str:
    """Quote a value for the shell, also if its last character could be taken for the end of a sentence."""
    quoted = shlex.quote(str(value))
    return f"'{quoted}'" if quoted.endswith((".", ",", ":")) else quoted
