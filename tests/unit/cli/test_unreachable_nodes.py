"""No command succeeds, or ends with a traceback, if it cannot log in to the nodes.

The table is made from the catalogue of commands, so a new command joins it by itself.
"""

import shlex
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from webha.cli.catalog import SECTIONS, TaskCommand

from ..stubs import NAMES, ROOT

TASKS = [task for section in SECTIONS.values() for task in section if task.name != "status"]
MESSAGE = f"cannot log in to {', '.join(NAMES)}. Check the machines, and their addresses and login in inventory.py."


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A cluster's folder whose nodes refuse connections."""
    path = tmp_path_factory.mktemp("unreachable")
    for name in ("config.py", "deploy.py"):
        shutil.copy(ROOT / name, path)
    shutil.copytree(ROOT / "tasks", path / "tasks")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        login = {"ssh_hostname": "127.0.0.1", "ssh_port": closed.getsockname()[1], "ssh_allow_agent": False}
        nodes = [(name, login | {"address": f"10.0.0.{number}"}) for number, name in enumerate(NAMES, 133)]
        (path / "inventory.py").write_text(f"nodes = {nodes}\ncontrol = ['@local']\n")
        yield path


def run(folder: Path, *arguments: str) -> tuple[int, str]:
    """Run a Python module without a terminal; return its exit code and its last line."""
    result = subprocess.run(
        [sys.executable, "-P", "-m", *arguments], cwd=folder, input="", capture_output=True, text=True, check=False
    )
    assert "Traceback" not in result.stderr + result.stdout
    return result.returncode, [line for line in result.stderr.splitlines() if line and "Disconnecting" not in line][-1]


@pytest.mark.parametrize("task", TASKS, ids=lambda task: task.name)
def test_webha_fails_and_names_the_nodes(folder: Path, task: TaskCommand) -> None:
    assert run(folder, "webha", task.name, "-y", *shlex.split(task.example)) == (1, f"Failed: {MESSAGE}")


@pytest.mark.parametrize("task", TASKS, ids=lambda task: task.name)
def test_pyinfra_fails_and_names_the_nodes(folder: Path, task: TaskCommand) -> None:
    exit_code, last_line = run(folder, "pyinfra", "inventory.py", task.file)
    assert (exit_code, last_line.endswith(MESSAGE)) == (1, True), last_line


def test_the_status_is_not_healthy(folder: Path) -> None:
    assert run(folder, "webha", "status")[0] == 1


@pytest.mark.parametrize("file", ["deploy.py", "tasks/backup.py"])
def test_a_limit_that_leaves_out_every_node_is_refused(folder: Path, file: str) -> None:
    exit_code, last_line = run(folder, "pyinfra", "inventory.py", file, "-y", "--limit", "control")
    assert (exit_code, "--limit leaves out every node" in last_line) == (1, True), last_line


def test_a_question_without_a_terminal_names_the_option_that_skips_it(folder: Path) -> None:
    exit_code, last_line = run(folder, "pyinfra", "inventory.py", "tasks/cloud.py", "--limit", "control")
    assert (exit_code, last_line.endswith("add -y")) == (1, True), last_line
