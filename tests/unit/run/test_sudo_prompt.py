"""A run without a terminal, on nodes whose sudo wants a password."""

import subprocess
import sys
from pathlib import Path

from ..cli.table import create_folder

# Only the SSH client is replaced, so pyinfra's own handling of sudo runs.
CONFIG = """
from unittest.mock import MagicMock
from pyinfra.connectors.ssh import SSHConnector

def exec_command(*_, **__):
    output = MagicMock()
    output.channel.recv_exit_status.return_value = 1
    return MagicMock(), output, ["sudo: a password is required"]

client = MagicMock(exec_command=exec_command, get_transport=lambda: None)
SSHConnector._connect = lambda self: setattr(self, "client", client)
"""


def run_deploy(folder: Path, piped: str) -> subprocess.CompletedProcess[str]:
    config = create_folder(folder) / "config.py"
    config.write_text(CONFIG + config.read_text())
    command = [sys.executable, "-P", "-m", "webha", "deploy", "-y"]
    return subprocess.run(
        command, cwd=folder, input=piped, capture_output=True, text=True, start_new_session=True, check=False
    )


def test_run_without_a_terminal_reads_a_piped_sudo_password(tmp_path: Path) -> None:
    assert "sudo password:" in run_deploy(tmp_path, "secret\n" * 9).stderr


def test_run_without_a_terminal_explains_that_sudo_needs_a_password_instead_of_prompting(tmp_path: Path) -> None:
    run = run_deploy(tmp_path, "")
    assert "sudo password:" not in run.stderr
    assert "sudo on nodoha2 asks for a password; give the SSH user NOPASSWD" in run.stderr
    assert run.returncode == 3
