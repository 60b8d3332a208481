"""A banner that the login shell prints is never part of a command's result."""

import subprocess
from types import SimpleNamespace

import pytest
from pyinfra.connectors.util import CommandOutput, OutputLine

from webha.ground import shell
from webha.run import remote

COMMAND = shell.build_script("echo activating; printf '{}'")


@pytest.fixture
def create_node(monkeypatch):
    """Return a function that creates a node whose shell runs ``login_script`` before each command."""
    monkeypatch.setattr(remote, "pop_global_arguments", lambda *_: ({}, []))

    def create(login_script):
        def run_shell_command(command, **_arguments):
            script = f"{login_script}\n{command.get_raw_value()}"
            result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
            return result.returncode == 0, CommandOutput(
                [OutputLine("stdout", line) for line in result.stdout.splitlines()]
            )

        return SimpleNamespace(name="web1", run_shell_command=run_shell_command)

    return create


@pytest.mark.parametrize("login_script", ["", "echo Authorised use only; echo", "printf 'No newline'"])
def test_remote_command_output_excludes_the_login_banner(create_node, login_script):
    node = create_node(login_script)
    assert remote.run_or_none(node, COMMAND, 60) == ["activating", "{}"]
    assert remote.run_or_raise(node, COMMAND, 60) == "activating\n{}"


def test_remote_command_output_is_empty_if_the_shell_exits_after_the_login_banner(create_node):
    assert remote.run_or_none(create_node("echo Authorised use only; exit 1"), COMMAND, 60) == []
