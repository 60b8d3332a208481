"""Runs of pyinfra's real command line against @fake nodes, with a user who answers every prompt with Enter."""

import sys
from pathlib import Path

import pytest
from pyinfra_cli.util import parse_cli_arg

from webha.run import arguments as run_arguments
from webha.settings.schema import Settings, find_invalid_value_problems

from ..lock.control import Ended, Run, ended

NO_DELAY = {"fake_delay": 0, "fake_delay_jitter": 0}
FAILING_NODE = {"fake_responses": {"step-one": {"success": False}}} | NO_DELAY
INVENTORY = f"nodes = [('@fake/one', {FAILING_NODE}), ('@fake/two', {NO_DELAY}), ('@fake/three', {NO_DELAY})]\n"
DEPLOY = """
from pyinfra.operations import server
from webha.run import context, outcome

outcome.abort_run_on_node_failure(context.state, context.get_cluster_hosts())
server.shell(name="one", commands=["step-one"])
server.shell(name="two", commands=["step-two"])
"""


def run_pyinfra(folder: Path, *arguments: str) -> Ended:
    return ended(Run(folder, folder, *arguments), "\n" * 9)


@pytest.mark.parametrize("yes", [[], ["-y"]])
def test_failure_on_one_node_stops_the_run_on_all_nodes_even_if_the_user_presses_enter(tmp_path, yes):
    (tmp_path / "inventory.py").write_text(INVENTORY)
    (tmp_path / "deploy.py").write_text(DEPLOY)
    run = run_pyinfra(tmp_path, *yes, "inventory.py", "deploy.py")
    output = run.out + run.err
    assert "Starting operation: one" in output
    assert "Starting operation: two" not in output
    assert run.code != 0


CHANGES = """
from pathlib import Path
from pyinfra.operations import python
python.call(name="changes", function=lambda: Path("changed").touch())
"""
HEALTHY = """
from webha.status.screen import print_report_and_exit
from webha.status.state import Report
print_report_and_exit(Report(layers={}), None)
"""


@pytest.mark.parametrize("files", [("deploy.py", "status.py"), ("status.py", "deploy.py"), ("status.py",)])
def test_running_the_status_task_and_a_deploy_in_one_pyinfra_command_fails_and_changes_nothing(tmp_path, files):
    (tmp_path / "inventory.py").write_text("nodes = [('@fake/one', {})]")
    (tmp_path / "deploy.py").write_text(CHANGES)
    (tmp_path / "status.py").write_text(HEALTHY)
    run = run_pyinfra(tmp_path, "-y", "inventory.py", *files)
    assert not (tmp_path / "changed").exists()
    assert (run.code == 0) == (len(files) == 1)
    assert len(files) == 1 or "so it cannot come before deploy.py" in run.err


@pytest.mark.parametrize(
    ("key", "text"),
    [
        *(("point", text) for text in ("01234567", "1234e567", "78e51061", "12345678", "latest")),
        *(
            (key, text)
            for key in ("to", "release", "table", "path", "files")
            for text in ("2024", "0123", "1e5", "true")
        ),
        ("table", "null"),
        ("table", "None"),
        ("path", "[1]"),
        ("site_title", "007"),
    ],
)
def test_text_setting_on_the_command_line_stays_text_even_if_it_looks_like_a_number_or_boolean(monkeypatch, key, text):
    monkeypatch.setattr(sys, "argv", ["pyinfra", "-y", "--data", f"{key}={text}", "inventory.py", "tasks/restore.py"])
    data = {key: parse_cli_arg(text)}
    assert find_invalid_value_problems(data, run_arguments.get_raw_cli_data()) == []
    assert getattr(Settings(data, run_arguments.get_raw_cli_data()), key) == text


def test_numeric_boolean_null_and_quoted_settings_on_the_command_line_keep_their_types(monkeypatch):
    arguments = ("site_keep=3", "site_install=False", 'point="01234567"', "floating_ip=null")
    monkeypatch.setattr(
        sys,
        "argv",
        ["pyinfra", *(argument for assignment in arguments for argument in ("--data", assignment)), "a", "b.py"],
    )
    data = {key: parse_cli_arg(text) for key, _, text in (argument.partition("=") for argument in arguments)}
    settings = Settings(data, run_arguments.get_raw_cli_data())
    assert (settings.site_keep, settings.site_install, settings.point, settings.floating_ip) == (
        3,
        False,
        "01234567",
        None,
    )


@pytest.mark.parametrize(
    ("arguments", "is_status_run"),
    [
        (["inventory.py", "tasks/status.py"], True),
        (["-y", "--data", "report=status.py", "inventory.py", "deploy.py"], False),
        (["inventory.py", "exec", "--", "python3", "/root/status.py"], False),
        (["inventory.py", "deploy.py", "tasks/status.py"], False),
    ],
)
def test_command_line_is_recognised_as_a_status_check_only_if_status_py_is_the_only_file_to_run(
    monkeypatch, arguments, is_status_run
):
    monkeypatch.setattr(sys, "argv", ["pyinfra", *arguments])
    assert (run_arguments.get_deploy_files() == [run_arguments.STATUS_TASK_FILE]) == is_status_run
