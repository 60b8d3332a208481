"""Under ``webha``, hints are ``webha`` commands. Under pyinfra, they keep pyinfra's form."""

import ast
import json
import re
import shlex
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from webha.cli.commands import cli
from webha_node.system.hints import (
    STEPS,
    STYLE_VARIABLE,
    HintStyle,
    OptionHint,
    TaskHint,
    format_logs_command,
    use_style,
)

from ..lock.control import Control
from ..stubs import ROOT
from .test_commands import KNOWN_KEYS
from .test_runs import run_deploy

SOURCE_FILES = sorted((*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py")))


@pytest.mark.parametrize(
    ("hint", "for_pyinfra", "for_webha"),
    [
        (TaskHint("site"), "tasks/site.py", "webha update"),
        (TaskHint("deploy"), "deploy.py", "webha deploy"),
        (TaskHint("galera"), "tasks/galera.py", "webha deploy --step galera"),
        (TaskHint("recover", off="a,b", confirm=""), "tasks/recover.py --data off=a,b", "webha recover --off a,b"),
        (TaskHint("replace", node="web2"), "tasks/replace.py --data node=web2", "webha replace web2"),
        (TaskHint("upgrade", reboot=False), "tasks/upgrade.py --data reboot=False", "webha upgrade --no-reboot"),
        (OptionHint("confirm", "hacloud"), "--data confirm=hacloud", "--confirm hacloud"),
        (OptionHint("revert", "vip"), "--data revert=vip", "--data revert=vip"),  # this command lacks the option
    ],
)
def test_hint_has_the_form_in_which_the_run_was_started(hint, for_pyinfra, for_webha) -> None:
    assert str(hint) == for_pyinfra
    with use_style(HintStyle(options=["confirm"])):
        assert str(hint) == for_webha


def test_suggested_command_includes_the_custom_inventory_file_of_the_run() -> None:
    with use_style(HintStyle(inventory="test.py")):
        assert TaskHint("nodes").line == "webha nodes --inventory test.py"
    with use_style(HintStyle(is_webha=False, inventory="test.py")):
        assert TaskHint("nodes").line == "pyinfra test.py tasks/nodes.py"


def test_hints_know_the_steps_of_a_deploy_in_order() -> None:
    included = re.findall(r'tasks/(\w+)\.py"', (ROOT / "deploy.py").read_text())
    assert (*included, "fencing", "cloud") == STEPS  # tasks/vip.py includes the last two


EXAMPLES = {"point": "1a2b3c4d", "until": "2026-01-31 12:00"}  # for the options that do not accept a number


def list_strings(node: ast.AST) -> Iterator[str]:
    """Yield the strings below ``node``, except docstrings. The values in an f-string become ``13``."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else "13" for part in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
        for child in ast.iter_child_nodes(node):
            yield from list_strings(child)


def describe_parse_error(line: str) -> str:
    words = shlex.split(line)[1:]
    try:
        cli.commands[words[0]].make_context(words[0], words[1:])
    except click.UsageError as error:
        return error.format_message()
    return ""


@cache
def parse_sources() -> ast.Module:
    return ast.Module([statement for path in SOURCE_FILES for statement in ast.parse(path.read_text()).body], [])


def list_calls(name: str) -> Iterator[tuple[str, dict]]:
    """Yield the first argument and the options of each call in the source. A variable's value becomes ``13``."""
    for call in ast.walk(parse_sources()):
        if (
            isinstance(call, ast.Call)
            and getattr(call.func, "id", "") == name
            and isinstance(call.args[0], ast.Constant)
        ):
            values = {option.arg: option.value for option in call.keywords if option.arg}
            yield (
                call.args[0].value,
                {
                    key: value.value if isinstance(value, ast.Constant) else EXAMPLES.get(key, "13")
                    for key, value in values.items()
                },
            )


def test_every_pyinfra_data_key_that_a_message_suggests_is_a_known_setting_or_option() -> None:
    keys = {key for text in list_strings(parse_sources()) for key in re.findall(r"--data ([a-z]\w+)=", text)}
    keys |= {key for key, _ in list_calls("OptionHint")}
    assert {"confirm", "takeover"} <= keys <= set(KNOWN_KEYS)


def test_every_command_suggested_in_a_message_is_a_valid_webha_command_line() -> None:
    with use_style(HintStyle()):
        lines = [TaskHint(task, **options).line for task, options in list_calls("TaskHint") if task != "logs"]
        lines.append(format_logs_command("php", "shop"))
    assert len(lines) > 80
    assert not {line: error for line in set(lines) if (error := describe_parse_error(line))}


def test_no_message_spells_out_a_task_file() -> None:
    assert not [text for text in list_strings(parse_sources()) if re.search(r" (tasks/\w+|deploy)\.py", text)]


RUN_WITH_HINTS = """
from webha.run import summary
from webha_node.system.hints import TaskHint
summary.add_final_note(f"then run {TaskHint('backup')}")
summary.add_final_note("your file deploy.py has --data site=x in it")
if host.name == "nodoha":
    print(f"the screen says: run {TaskHint('galera')}")
"""
FAILURE_WITH_HINT = """says(name="A step", command=f"echo run {TaskHint('site')} >&2; false")\n"""


@pytest.mark.parametrize("options", [[], ["-v"]])
def test_webha_suggests_its_own_commands_and_leaves_the_users_text_as_it_is(tmp_path: Path, options: list[str]) -> None:
    control = Control(tmp_path / "control", tmp_path / "nodes")
    output = run_deploy(control, RUN_WITH_HINTS + FAILURE_WITH_HINT, "-y", *options)[1]
    assert "says: run webha deploy --step galera\n" in output
    assert "then run webha backup\n" in output
    assert "your file deploy.py has --data site=x in it\n" in output
    assert " run webha update\n" in output
    assert "tasks/" not in output


def test_run_started_with_pyinfra_suggests_task_files(tmp_path: Path) -> None:
    run = Control(tmp_path / "control", tmp_path / "nodes").run(RUN_WITH_HINTS + FAILURE_WITH_HINT)
    assert "then run tasks/backup.py\n" in run.err
    assert run.err.endswith("run tasks/site.py\n")


@pytest.mark.parametrize(
    ("line", "hint", "expected"),
    [
        ("update --site shop", TaskHint("rollback"), "webha rollback --site shop"),
        ("update --data site=shop", TaskHint("site"), "webha update --site shop"),
        ("update --site shop", TaskHint("site", site="main"), "webha update --site main"),
        ("update --site shop", TaskHint("status"), "webha status"),
        ("erase --site shop", TaskHint("site"), "webha update"),
    ],
)
def test_hints_repeat_the_site_that_the_command_line_named(monkeypatch, line, hint, expected):
    passed = {}
    monkeypatch.chdir(ROOT)
    monkeypatch.setattr("os.execve", lambda _program, _arguments, environment: passed.update(environment))
    CliRunner().invoke(cli, line.split())
    with use_style(HintStyle(**json.loads(passed[STYLE_VARIABLE]))):
        assert str(hint) == expected
