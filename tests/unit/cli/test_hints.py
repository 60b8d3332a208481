"""Under ``webha``, hints are ``webha`` commands. Under pyinfra, they keep pyinfra's form."""

import ast
import io
import re
import shlex
from collections.abc import Iterator
from contextlib import redirect_stderr, redirect_stdout
from functools import cache
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from webha.cli.commands import cli
from webha.cli.hints import translate_hints, translate_output
from webha.ground.manifest import MANAGED_HEADER

from ..lock.control import Control
from ..stubs import ROOT
from .test_commands import KNOWN_KEYS
from .test_runs import run_deploy

HINT = re.compile(r"(?<![\w/])(?:tasks/\w+\.py|deploy\.py)(?: --data \w+=[^\s')]*[^\s').,;:])*")
# Without those that name files, or put hints together.
SOURCE_FILES = sorted(
    path
    for path in (*ROOT.glob("src/**/*.py"), *ROOT.glob("tasks/*.py"))
    if path.parent.name != "cli" and path.name not in ("deploys.py", "folder.py", "hints.py", "html_page.py")
)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("it differs: run tasks/site.py.", "it differs: run webha update."),
        ("run deploy.py, or tasks/galera.py first", "run webha deploy, or webha deploy --step galera first"),
        (
            "then: pyinfra inventory.py tasks/recover.py --data confirm=hacloud --data off=web2,web3",
            "then: webha recover --confirm hacloud --off web2,web3",
        ),
        ("'pyinfra inventory.py tasks/replace.py --data node=web2' does it", "'webha replace web2' does it"),
        ("(tasks/upgrade.py --data reboot=False)", "(webha upgrade --no-reboot)"),
        ("tasks/restart.py --data reboot=False", "webha restart --data reboot=False"),
        (
            "tasks/site.py --data site_code=local --data site_keep=3",
            "webha update --site-code local --data site_keep=3",
        ),
        ("repeat with --data confirm=hacloud; or not", "repeat with --confirm hacloud; or not"),
        ("repeat with --data confirm= and the name", "repeat with --confirm and the name"),
        ("if it is dead: --data takeover=True", "if it is dead: --data takeover=True"),
        ("import them by --data files=ARCHIVE", "import them by webha import --files ARCHIVE"),
        ('say what to run: --data run="cache:rebuild"', 'say what to run: webha drush "cache:rebuild"'),
        ("check inventory.py, and run without --limit", "check inventory.py"),
    ],
)
def test_pyinfra_command_in_a_message_is_rewritten_as_a_webha_command(text: str, expected: str) -> None:
    assert translate_hints(text, "tasks/restore.py") == expected


def test_suggested_webha_command_includes_the_custom_inventory_file_of_the_run() -> None:
    assert translate_hints("run tasks/nodes.py", "deploy.py", "test.py") == "run webha nodes --inventory test.py"


@pytest.mark.parametrize(
    "text",
    [
        'File "tasks/site.py", line 3',
        "/srv/cluster/tasks/site.py",
        "pyinfra error in deploy.py line 3",
        "Starting operation: tasks/galera.py | Galera: packages",
        "Loading: deploy.py",
        f"# {MANAGED_HEADER} (tasks/galera.py)",
        "deploy.py.new",
        "tasks/my_own.py",
    ],
)
def test_task_file_name_in_a_traceback_or_log_line_is_not_rewritten_as_a_webha_command(text: str) -> None:
    assert translate_hints(text, "deploy.py") == text


def list_strings(node: ast.AST) -> Iterator[str]:
    """Yield the strings below ``node``, except docstrings. The values in an f-string become ``13``."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(str(part.value) if isinstance(part, ast.Constant) else "13" for part in node.values)
    elif isinstance(node, ast.Constant):
        yield str(node.value)
    elif not (isinstance(node, ast.Expr) and re.match(r"""['"]|local\.include""", ast.unparse(node))):
        for child in ast.iter_child_nodes(node):
            yield from list_strings(child)


def describe_parse_error(line: str) -> str:
    program, *words = shlex.split(line)
    if program != "webha":
        return "not translated"
    try:
        cli.commands[words[0]].make_context(words[0], words[1:])
    except click.UsageError as error:
        return error.format_message()
    return ""


@cache
def list_messages() -> list[tuple[str, str]]:
    """Return the path and text of each string in the source that may have a hint."""
    return [
        (str(path.relative_to(ROOT)), re.sub(r"(pyinfra-webha|13) \(tasks/\w+\.py\)", "", text))  # a file's header
        for path in SOURCE_FILES
        if re.search(r"tasks/|deploy\.py|--data ", source := path.read_text())
        for text in list_strings(ast.parse(source))
    ]


def test_every_pyinfra_data_key_that_a_message_suggests_is_a_known_setting_or_option() -> None:
    keys = {key for _, text in list_messages() for key in re.findall(r"--data (\w+)", text)}
    assert {"confirm", "takeover"} <= keys <= KNOWN_KEYS


def test_every_command_suggested_in_a_message_is_a_valid_webha_command_line() -> None:
    hints = {(path, hint) for path, text in list_messages() for hint in HINT.findall(text)}
    assert len(hints) > 80
    errors = {(path, hint): describe_parse_error(translate_hints(hint)) for path, hint in hints}
    rejected = [f"{path}: {hint}: {error}" for (path, hint), error in errors.items() if error]
    assert not rejected, "\n".join(rejected)


RUN_WITH_HINTS = """
from webha.run import summary
summary.set_summary_rows(at_risk="see tasks/status.py")
summary.add_final_note("then run tasks/backup.py")
if host.name == "nodoha":
    print("the screen says: run tasks/galera.py")
"""
FAILURE_WITH_HINT = 'says(name="A step", command="echo run tasks/site.py >&2; false")\n'


@pytest.mark.parametrize("options", [[], ["-v"]])
def test_webha_shows_suggested_pyinfra_commands_as_webha_commands_in_output_summary_and_errors(
    tmp_path: Path, options: list[str]
) -> None:
    control = Control(tmp_path / "control", tmp_path / "nodes")
    output = run_deploy(control, RUN_WITH_HINTS + ("" if options else FAILURE_WITH_HINT), "-y", *options)[1]
    assert "says: run webha deploy --step galera\n" in output
    assert "then run webha backup\n" in output
    assert ("at risk     see webha status\n" if options else "] run webha update\n") in output
    assert "tasks/" not in output


def test_run_started_with_pyinfra_does_not_rewrite_suggested_commands_as_webha_commands(tmp_path: Path) -> None:
    run = Control(tmp_path / "control", tmp_path / "nodes").run(RUN_WITH_HINTS + FAILURE_WITH_HINT)
    assert "then run tasks/backup.py\n" in run.err
    assert run.err.endswith("run tasks/site.py\n")


@pytest.mark.parametrize("line", ["settings site_code", "update --help"])
def test_setting_descriptions_and_help_suggest_webha_commands_instead_of_task_files(line: str) -> None:
    assert "Run webha update to" in " ".join(CliRunner().invoke(cli, line.split()).output.split())


@pytest.mark.parametrize(
    ("task", "hint", "expected"),
    [
        ("site", "tasks/site.py or tasks/rollback.py", "webha update --site shop or webha rollback --site shop"),
        ("site", "tasks/site.py --data site=main", "webha update --site main"),
        ("site", "tasks/status.py", "webha status"),
        ("erase_site", "tasks/site.py", "webha update"),
    ],
)
def test_hints_repeat_the_site_that_the_command_line_named(task, hint, expected):
    with redirect_stdout(io.StringIO()) as output, redirect_stderr(io.StringIO()):
        translate_output(["inventory.py", f"tasks/{task}.py", "--data", 'site="shop"'])
        print(hint, end="")
    assert output.getvalue() == expected
