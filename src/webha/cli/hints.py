"""Rewrite the hints in a run's output as ``webha`` commands.

Messages name a task in pyinfra's form, such as ``tasks/site.py`` or ``pyinfra inventory.py tasks/back.py --data
node=web2``, because a node program cannot know how the user started the run.
"""

import re
import shlex
import sys
from collections.abc import Callable, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any, TextIO

from webha.cli import catalog, options, tasks
from webha.cli.catalog import TaskCommand
from webha.settings.further_sites import SITE_TASKS

_ASSIGNMENT = r"""--data (?P<key>\w+)(?:=(?P<value>"[^"]*"|'[^']*'(?:"'"'[^']*')*|[^\s'"`)]*[^\s'"`).,;:])?)?"""
_HINT_PATTERN = re.compile(
    # A file's name is no hint in a path, a traceback or the header of a managed file, nor in pyinfra's own log.
    r"""(?<![\w/"-])(?<!Loading: )(?<!Ready: )(?<!occurred in: )(?<!pyinfra-webha \()"""
    r"(?:pyinfra \S+\.py )?(?P<file>tasks/\w+\.py|deploy\.py)(?! \||( line |:)\d|\.?\w)"
    rf"(?P<assignments>(?: {re.sub(r'[?]P<[a-z]+>', '?:', _ASSIGNMENT)})*)|{_ASSIGNMENT}"
)
_LIMIT_ADVICE_PATTERN = re.compile(r",? and run without --limit")  # webha has no such option
_COMMANDS_BY_FILE = {
    command.file: command for section in (*catalog.SECTIONS.values(), [catalog.DRUSH_TASK]) for command in section
}


def translate_hints(
    text: str, current_file: str = "", inventory: str = options.DEFAULT_INVENTORY, site: str = ""
) -> str:
    """Return ``text`` with its hints as ``webha`` commands. The task ``current_file`` is running, for ``site``."""
    inventory_option = [] if inventory == options.DEFAULT_INVENTORY else ["--inventory", shlex.quote(inventory)]

    def translate(hint: re.Match[str]) -> str:
        file = hint["file"] or _find_task_for_option(hint["key"], current_file)
        step = file.removeprefix("tasks/").removesuffix(".py")
        if file in _COMMANDS_BY_FILE:
            command, step_option = _COMMANDS_BY_FILE[file], []
        elif step in tasks.list_steps():
            command, step_option = _COMMANDS_BY_FILE[tasks.DEPLOY_FILE], ["--step", step]
        else:
            return hint[0]
        words = [_translate_assignment(command, assignment) for assignment in re.finditer(_ASSIGNMENT, hint[0])]
        if file == current_file and hint["key"] not in (None, *command.arguments):
            return words[0]  # an option to add to the same command line
        if site and step in SITE_TASKS and "--data site=" not in hint[0]:
            words = ["--site", site, *words]
        return " ".join(filter(None, ["webha", command.name, *inventory_option, *step_option, *words]))

    return _HINT_PATTERN.sub(translate, _LIMIT_ADVICE_PATTERN.sub("", text))


def _find_task_for_option(key: str, current_file: str) -> str:
    """Return the task that a hint with only an option means: the only one with that option, or else the current one."""
    files = [file for file in _COMMANDS_BY_FILE if key in _read_placeholders(file)]
    return files[0] if len(files) == 1 else current_file


def _translate_assignment(command: TaskCommand, assignment: re.Match[str]) -> str:
    key, value = assignment["key"], assignment["value"] or ""
    placeholder = "VALUE" if key in command.settings else _read_placeholders(command.file).get(key)
    if key in command.arguments:
        return value
    if placeholder in options.FLAG_PLACEHOLDERS:
        return options.format_switch(key, placeholder) if value == placeholder else assignment[0]
    return assignment[0] if placeholder is None else f"{options.format_flag(key)} {value}".rstrip()


@cache
def _read_placeholders(file: str) -> dict[str, str]:
    return {option.key: option.placeholder for option in options.read_task_usage(file)[1]}


def translate_output(pyinfra_arguments: Sequence[str]) -> None:
    """Translate all that this process prints from now on, except through ``sys.__stderr__``."""
    inventory, file, *words = pyinfra_arguments
    sites = [word.removeprefix("site=").strip('"') for word in words if word.startswith("site=")]
    site = sites[-1] if sites and Path(file).stem in SITE_TASKS else ""
    translate = partial(translate_hints, current_file=file, inventory=inventory, site=site)
    sys.stdout = _TranslatingStream(sys.stdout, translate)
    sys.stderr = _TranslatingStream(sys.stderr, translate)


class _TranslatingStream:
    def __init__(self, stream: TextIO, translate: Callable[[str], str]) -> None:
        self._stream, self._translate = stream, translate

    def write(self, text: str) -> int:
        self._stream.write(self._translate(text))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)
