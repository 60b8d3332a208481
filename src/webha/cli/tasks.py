"""The commands that run a task: their parameters, and the pyinfra command line that results."""

import json
import os
import re
import shlex
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import click

from webha.cli import exit_codes, options
from webha.cli.catalog import TaskCommand
from webha.ground.package_data import DATA_ROOT
from webha.settings.descriptions import read_descriptions

DEPLOY_FILE = "deploy.py"
_NESTED_STEPS = ("fencing", "cloud")  # tasks/vip.py includes them
_COMMAND_LINE_OPTION = "run"  # takes all remaining words


class FolderError(click.ClickException):
    """The working directory lacks a file that the command needs."""

    exit_code = exit_codes.REFUSED


def build_command(task: TaskCommand, translate: Callable[[str], str]) -> click.Command:
    """Return the click command for a task. ``translate`` rewrites the hints in its help."""
    description, task_options = options.read_task_usage(task.file)
    parameters: list[click.Parameter] = [
        click.Argument([option.key], metavar=option.placeholder if option.is_required and task.arguments[1:] else None)
        if option.key in task.arguments
        else options.build_task_option(option)
        for option in task_options
    ]
    parameters += (
        options.build_setting_option(key, description=translate(read_descriptions()[key])) for key in task.settings
    )
    if task.file == DEPLOY_FILE:
        steps = list_steps()
        step_help = f"Run only this step: {', '.join(steps)}."
        parameters.append(click.Option(["--step"], type=click.Choice(steps), metavar="STEP", help=step_help))
    if task.asks and not any(option.key == "dry" for option in task_options):
        parameters.append(click.Option(["--dry", "is_preview"], is_flag=True, help="Only show what would change."))
    if task.name != "status":
        wait_help = "If another run holds the cluster's lock, wait this long for it."
        parameters.append(click.Option(["--wait"], type=click.IntRange(0), metavar="SECONDS", help=wait_help))
    parameters += [
        click.Option(["-y", "--yes"], is_flag=True, hidden=not task.asks, help="Do not ask before changing anything."),
        click.Option(["-v", "--verbose"], count=True, help="Show pyinfra's full output; repeat for more detail."),
        options.build_data_option(),
        options.build_inventory_option(),
    ]
    return click.Command(
        task.name,
        callback=partial(run_task, task),
        params=parameters,
        help=translate(description),
        short_help=task.summary,
        epilog=f"\b\nExample:  webha {task.name} {task.example}\nRuns:     pyinfra inventory.py {task.file}",
    )


def list_steps() -> list[str]:
    """Return the steps of a deploy that can run alone, in order."""
    return [*re.findall(r"tasks/(\w+)\.py\"", (DATA_ROOT / DEPLOY_FILE).read_text(encoding="utf-8")), *_NESTED_STEPS]


def build_pyinfra_arguments(task: TaskCommand, values: dict[str, Any]) -> list[str]:
    """Return pyinfra's arguments for the values that click has parsed."""
    data = dict(values)
    step, inventory, verbosity = data.pop("step", None), data.pop("inventory"), data.pop("verbose")
    skips_question = data.pop("yes") or not task.asks or data.get("dry")
    flags = ["--dry"] if data.pop("is_preview", False) else ["-y"] if skips_question else []
    assignments = list(data.pop("data"))
    for key, value in data.items():
        if value is not None:  # as JSON, so that pyinfra does not turn a text such as "007" into a number
            assignments.append(f"{key}={json.dumps(shlex.join(value) if key == _COMMAND_LINE_OPTION else value)}")
    return [
        inventory,
        f"tasks/{step}.py" if step else task.file,
        *flags,
        *["-v"] * (verbosity - 1),
        *(word for assignment in assignments for word in ("--data", assignment)),
    ]


def require_inventory(inventory: str) -> None:
    if not Path(inventory).is_file():
        raise FolderError(
            f"{Path(inventory).absolute()} does not exist. Go to your cluster's folder, or run 'webha init'."
        )


def run_task(task: TaskCommand, **values: Any) -> None:
    """Replace this process by a pyinfra run of the task."""
    arguments = build_pyinfra_arguments(task, values)
    inventory, file = arguments[:2]
    require_inventory(inventory)
    if not Path(file).is_file():
        raise FolderError(f"this folder has no {file}. 'webha refresh' adds the tasks of the installed version.")
    # A new interpreter, because gevent must patch the standard library before anything else imports it.
    output = "full" if values["verbose"] else "compact"
    os.execv(sys.executable, [sys.executable, "-P", "-m", "webha.cli.runner", output, *arguments])  # noqa: S606
