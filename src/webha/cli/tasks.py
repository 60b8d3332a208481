"""The commands that run a task: their parameters, and the pyinfra command line that results."""

import json
import os
import shlex
import sys
from functools import partial
from pathlib import Path
from typing import Any

import click

from webha.cli import exit_codes, options
from webha_node.system import hints
from webha_node.system.task_commands import STEPS, TaskCommand

DEPLOY_FILE = "deploy.py"
_COMMAND_LINE_OPTION = "run"  # takes all remaining words


class FolderError(click.ClickException):
    """The working directory lacks a file that the command needs."""

    exit_code = exit_codes.REFUSED


def build_command(task: TaskCommand) -> click.Command:
    """Return the click command for a task."""
    description, task_options = options.read_task_usage(task.file)
    parameters: list[click.Parameter] = [
        click.Argument([option.key], metavar=option.placeholder if option.is_required and task.arguments[1:] else None)
        if option.key in task.arguments
        else options.build_task_option(option)
        for option in task_options
    ]
    parameters += (options.build_setting_option(key) for key in task.settings)
    if task.file == DEPLOY_FILE:
        step_help = f"Run only this step: {', '.join(STEPS)}."
        parameters.append(click.Option(["--step"], type=click.Choice(STEPS), metavar="STEP", help=step_help))
    if task.asks and not any(option.key == "dry" for option in task_options):
        parameters.append(click.Option(["--dry", "is_preview"], is_flag=True, help="Only show what would change."))
    verbose_help = "Show pyinfra's full output; repeat for more detail."
    if task.name == "status":
        verbose_help = "Also show details, and notes that need no action; repeat for pyinfra's full output."
    else:
        wait_help = "If another run holds the cluster's lock, wait this long for it."
        parameters.append(click.Option(["--wait"], type=click.IntRange(0), metavar="SECONDS", help=wait_help))
    parameters += [
        click.Option(["-y", "--yes"], is_flag=True, hidden=not task.asks, help="Do not ask before changing anything."),
        click.Option(["-v", "--verbose"], count=True, help=verbose_help),
        options.build_data_option(),
        options.build_inventory_option(),
    ]
    return click.Command(
        task.name,
        callback=partial(run_task, task),
        params=parameters,
        help=description,
        short_help=task.summary,
        epilog=f"\b\nExample:  webha {task.name} {task.example}\nRuns:     pyinfra inventory.py {task.file}",
    )


def build_pyinfra_arguments(task: TaskCommand, values: dict[str, Any]) -> list[str]:
    """Return pyinfra's arguments for the values that click has parsed."""
    data = dict(values)
    step, inventory, verbosity = data.pop("step", None), data.pop("inventory"), data.pop("verbose")
    skips_question = data.pop("yes") or not task.asks or data.get("dry")
    flags = ["--dry"] if data.pop("is_preview", False) else ["-y"] if skips_question else []
    if task.name != "status":  # there, the first -v adds details; elsewhere, it only selects pyinfra's own output
        verbosity -= 1
    assignments = list(data.pop("data"))
    for key, value in data.items():
        if value is not None:  # as JSON, so that pyinfra does not turn a text such as "007" into a number
            assignments.append(f"{key}={json.dumps(shlex.join(value) if key == _COMMAND_LINE_OPTION else value)}")
    return [
        inventory,
        f"tasks/{step}.py" if step else task.file,
        *flags,
        *["-v"] * verbosity,
        *(word for assignment in assignments for word in ("--data", assignment)),
    ]


def require_inventory(inventory: str) -> None:
    if not Path(inventory).is_file():
        raise FolderError(
            f"{Path(inventory).absolute()} does not exist. Go to your cluster's folder, check --inventory, or run "
            "'webha init'."
        )


def run_task(task: TaskCommand, **values: Any) -> None:
    """Replace this process by a pyinfra run of the task."""
    arguments = build_pyinfra_arguments(task, values)
    inventory, file = arguments[:2]
    require_inventory(inventory)
    if not Path(file).is_file():
        raise FolderError(f"this folder has no {file}. 'webha refresh' adds the tasks of the installed version.")
    # A new interpreter, because gevent must patch the standard library before anything else imports it.
    compact_levels = (0, 1) if task.name == "status" else (0,)
    output = "full" if values["verbose"] not in compact_levels else "compact"
    environment = {**os.environ, hints.STYLE_VARIABLE: _build_hint_style(task, values).encode()}
    command = [sys.executable, "-P", "-m", "webha.cli.runner", output, *arguments]
    os.execve(sys.executable, command, environment)  # noqa: S606 (the program is this interpreter)


def _build_hint_style(task: TaskCommand, values: dict[str, Any]) -> hints.HintStyle:
    site = ""
    if task.needs_site:
        assignments = dict(assignment.split("=", 1) for assignment in values["data"])
        site = values["site"] or assignments.get("site", "")
    named_options = [key for key in values if key not in task.arguments]
    return hints.HintStyle(inventory=values["inventory"], site=site, options=named_options)
