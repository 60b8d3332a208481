"""What pyinfra's own command line makes of a run: nodes of its @fake connector, and a person who only presses Enter."""

import sys
from pathlib import Path

import pytest
from pyinfra_cli.util import parse_cli_arg

from webha.run import command_line
from webha.settings.schema import Settings, find_invalid_value_problems

from ..lock.control import Ended, Run, ended

AT_ONCE = {"fake_delay": 0, "fake_delay_jitter": 0}
FAILS = {"fake_responses": {"step-one": {"success": False}}} | AT_ONCE
INVENTORY = f"nodes = [('@fake/one', {FAILS}), ('@fake/two', {AT_ONCE}), ('@fake/three', {AT_ONCE})]\n"
DEPLOY = """
from pyinfra.operations import server
from webha.run import context

context._abort_run_on_node_failure(context.get_cluster_hosts())
server.shell(name="one", commands=["step-one"])
server.shell(name="two", commands=["step-two"])
"""


def pyinfra(folder: Path, *words: str) -> Ended:
    return ended(Run(folder, folder, *words), "\n" * 9)


@pytest.mark.parametrize("yes", [[], ["-y"]])
def test_failure_on_one_node_stops_the_run_on_all_nodes_even_if_the_user_presses_enter(tmp_path, yes):
    (tmp_path / "inventory.py").write_text(INVENTORY)
    (tmp_path / "deploy.py").write_text(DEPLOY)
    run = pyinfra(tmp_path, *yes, "inventory.py", "deploy.py")
    said = run.out + run.err
    assert "Starting operation: one" in said
    assert "Starting operation: two" not in said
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
def test_status_task_runs_alone_but_is_refused_together_with_a_deploy_file(tmp_path, files):
    (tmp_path / "inventory.py").write_text("nodes = [('@fake/one', {})]")
    (tmp_path / "deploy.py").write_text(CHANGES)
    (tmp_path / "status.py").write_text(HEALTHY)
    run = pyinfra(tmp_path, "-y", "inventory.py", *files)
    assert not (tmp_path / "changed").exists()
    assert (run.code == 0) == (len(files) == 1)
    assert len(files) == 1 or "the status ended the run before deploy.py" in run.err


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
        ("drupal_site_name", "007"),
    ],
)
def test_text_setting_on_the_command_line_stays_text_even_if_it_looks_like_a_number_or_boolean(monkeypatch, key, text):
    monkeypatch.setattr(sys, "argv", ["pyinfra", "-y", "--data", f"{key}={text}", "inventory.py", "tasks/restore.py"])
    data = {key: parse_cli_arg(text)}
    assert find_invalid_value_problems(data, command_line.get_raw_cli_data()) == []
    assert getattr(Settings(data, command_line.get_raw_cli_data()), key) == text


def test_numeric_boolean_null_and_quoted_settings_on_the_command_line_keep_their_types(monkeypatch):
    words = ("site_keep=3", "drupal_install=False", 'point="01234567"', "floating_ip=null")
    monkeypatch.setattr(sys, "argv", ["pyinfra", *(one for word in words for one in ("--data", word)), "a", "b.py"])
    data = {key: parse_cli_arg(text) for key, _, text in (one.partition("=") for one in words)}
    found = Settings(data, command_line.get_raw_cli_data())
    assert (found.site_keep, found.drupal_install, found.point, found.floating_ip) == (3, False, "01234567", None)


@pytest.mark.parametrize(
    ("words", "looks"),
    [
        (["inventory.py", "tasks/status.py"], True),
        (["-y", "--data", "report=status.py", "inventory.py", "deploy.py"], False),
        (["inventory.py", "exec", "--", "python3", "/root/status.py"], False),
        (["inventory.py", "deploy.py", "tasks/status.py"], False),
    ],
)
def test_run_counts_as_a_status_run_only_if_status_py_is_its_sole_deploy_file(monkeypatch, words, looks):
    monkeypatch.setattr(sys, "argv", ["pyinfra", *words])
    assert (command_line.get_deploy_files() == [command_line.STATUS_TASK_FILE]) == looks
