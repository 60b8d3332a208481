"""The commands' help, and the pyinfra command lines that they result in."""

import re
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner
from pyinfra_cli.util import parse_cli_arg

from webha.cli import console, options
from webha.cli.commands import cli
from webha.console import tools
from webha.settings import folder
from webha.settings.descriptions import read_descriptions
from webha.settings.schema import TASK_OPTION_NAMES, VALIDATORS
from webha_node.system import task_commands
from webha_node.system.task_commands import STEPS

from ..stubs import ROOT

TASKS = [task for section in (*task_commands.SECTIONS.values(), [task_commands.DRUSH_TASK]) for task in section]
KNOWN_KEYS = {*VALIDATORS, *TASK_OPTION_NAMES}
Translate = Callable[[str], list[str]]


@pytest.fixture
def translate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Translate:
    """A function that returns pyinfra's arguments for a ``webha`` command line in a new project folder."""
    folder.create_project_folder(tmp_path)
    monkeypatch.chdir(tmp_path)
    executed: list[list[str]] = []
    monkeypatch.setattr("os.execve", lambda _program, arguments, _environment: executed.append(arguments))

    def translate_line(line: str) -> list[str]:
        result = CliRunner().invoke(cli, shlex.split(line))
        assert result.exit_code == 0, f"webha {line}: {result.output}"
        return executed.pop()[5:]

    return translate_line


def parse_data(arguments: list[str]) -> dict[str, object]:
    """Return the data as pyinfra reads them."""
    pairs = (arguments[index + 1].split("=", 1) for index, word in enumerate(arguments) if word == "--data")
    return {key: parse_cli_arg(value) for key, value in pairs}


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("deploy", "deploy.py"),
        ("deploy --step galera -y", "tasks/galera.py -y"),
        ("deploy --dry -y", "deploy.py --dry"),
        ("deploy -vv --data failover=fast", "deploy.py -v --data failover=fast"),
        ("status", "tasks/status.py -y"),
        ("upgrade --dry", "tasks/upgrade.py -y --data dry=true"),
        ("restart --reboot", "tasks/restart.py --data reboot=true"),
    ],
)
def test_webha_command_is_translated_to_the_matching_pyinfra_task_and_options(
    translate: Translate, line: str, expected: str
) -> None:
    assert translate(line) == ["inventory.py", *expected.split()]


@pytest.mark.parametrize("text", ["007", "true", "null", "[1]", 'it\'s a "disk" = $HOME', "café"])
def test_text_value_of_a_webha_option_reaches_the_pyinfra_task_unchanged(translate: Translate, text: str) -> None:
    assert parse_data(translate(f"maintenance web2 --reason {shlex.quote(text)}")) == {"node": "web2", "reason": text}


@pytest.mark.parametrize("tool", ["drush", "wp", "sql"])
@pytest.mark.parametrize(
    "words", [["set", "Ana's shop", "-y", "--help", "--data", "--"], ["-Nhe", "SELECT 1"], ["--uri=x"]]
)
def test_webha_passes_options_and_quoted_arguments_unchanged_to_the_tool(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, tool: str, words: list[str]
) -> None:
    folder.create_project_folder(tmp_path)
    monkeypatch.chdir(tmp_path)
    calls = []
    monkeypatch.setattr(tools, "run_tool", lambda _cluster, words, **_: calls.append(words) or 42)
    assert CliRunner().invoke(cli, [tool, "--data", "https=off", *words]).exit_code == 42
    assert calls == [(tool, *words)]


def test_webha_drush_runs_its_task_if_the_inventory_logs_in_with_a_password(translate: Translate) -> None:
    words = ["config:set", "system.site", "name", "Ana's shop", "-y", "--help"]
    arguments = translate(f"drush --data ssh_password=secret {shlex.join(words)}")
    assert shlex.split(str(parse_data(arguments)["run"])) == words


def test_every_webha_command_line_in_the_documentation_is_valid(translate: Translate) -> None:
    text = "\n".join(page.read_text() for page in [*ROOT.glob("*.md"), *ROOT.glob("docs/*.md")]).replace("\\\n", "")
    lines = re.findall(r"^(?:\$ )?webha ((?:'[^'\n]*'|[^#&|<>\n])+)", text, re.MULTILINE)
    lines += re.findall(r"`webha (\w+ [^`]+)`", text)
    task_lines = {line for line in lines if line.split()[0] not in ("init", "refresh", "settings", "COMMAND")}
    assert len(task_lines) > 20
    for documented_line in sorted(task_lines):
        line = documented_line.replace("$CI_COMMIT_SHA", "0123abcd")
        name, *arguments = shlex.split(line)
        if name in ("pull", "check") or cli.commands[name] in console.COMMANDS:  # these would use the examples
            assert cli.commands[name].make_context(name, arguments).params
        else:
            assert line.endswith("--help") or translate(line)


def test_every_task_file_is_available_as_a_webha_command_or_a_deploy_step() -> None:
    files = {task.file for task in TASKS} | {f"tasks/{step}.py" for step in STEPS}
    files.add("tasks/sbd.py")  # a part of the step fencing
    assert {f"tasks/{path.name}" for path in ROOT.glob("tasks/*.py")} | {"deploy.py"} == files


@pytest.mark.parametrize("task", TASKS, ids=lambda task: task.name)
def test_every_option_documented_in_a_task_file_is_a_known_webha_option(task: task_commands.TaskCommand) -> None:
    description, task_options = options.read_task_usage(task.file)
    assert "Options:" not in description
    assert {option.key for option in task_options} <= KNOWN_KEYS


def test_webha_settings_has_a_description_for_every_setting() -> None:
    assert read_descriptions().keys() == VALIDATORS.keys()
    assert "backup_target (default: None)" in CliRunner().invoke(cli, ["settings", "backup"]).output


@pytest.mark.parametrize(
    ("line", "exit_code", "message"),
    [
        ("status", 3, "Go to your cluster's folder"),
        ("deploy --step database", 2, "'galera'"),
        ("deploy --data failover", 2, "expected KEY=VALUE"),
        ("update --drupal-version latest", 2, "drupal_version"),
        ("maintenance", 2, "NODE"),
        ("settings nothing_like_it", 2, "lists them all"),
        ("settings bakup_target", 2, "did you mean backup_target"),
    ],
)
def test_wrong_webha_usage_exits_with_an_error_code_and_an_explanation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, line: str, exit_code: int, message: str
) -> None:
    monkeypatch.chdir(tmp_path)
    result = CliRunner().invoke(cli, line.split())
    assert result.exit_code == exit_code
    assert message in result.output


@pytest.mark.parametrize(
    ("typed", "expected"), [("resto", "restore"), ("deploy --step gal", "galera"), ("deploy --data failo", "failover=")]
)
def test_bash_completion_completes_webha_commands_steps_and_setting_names(typed: str, expected: str) -> None:
    words = {"COMP_WORDS": f"webha {typed}", "COMP_CWORD": str(len(typed.split()))}
    result = CliRunner().invoke(cli, prog_name="webha", env={"_WEBHA_COMPLETE": "bash_complete", **words})
    assert f"plain,{expected}" in result.output.splitlines()


@pytest.mark.parametrize(
    "line", ["restore --table a --table b", "restore --path a --path b", "backup --site a --site b"]
)
@pytest.mark.usefixtures("translate")
def test_option_with_two_values_is_a_usage_error_instead_of_ignoring_one(line: str) -> None:
    result = CliRunner().invoke(cli, line.split())
    assert (result.exit_code, "only one value" in result.output) == (2, True)
