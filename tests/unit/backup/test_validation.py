"""A new backup target and new credentials are tried with the real restic before they replace working ones."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.backup.access import build_credentials
from webha.backup.validation import try_target
from webha.run.remote import CommandError, NodeRunner

pytestmark = pytest.mark.skipif(shutil.which("restic") is None, reason="needs restic")


class LocalRunner(NodeRunner):
    """Runs every node's commands on this machine."""

    def __init__(self) -> None:
        self.command_lines: list[str] = []

    def run(self, name, command, seconds=120):
        line, stdin = command.get_raw_value(), command.connector_arguments.get("_stdin", "")
        self.command_lines.append(line)
        result = subprocess.run(
            ["sh", "-c", line], input=stdin, capture_output=True, text=True, timeout=seconds, check=False
        )
        if result.returncode:
            raise CommandError(name, result.stdout)
        return result.stdout


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("the repository")
    subprocess.run(["restic", "-q", "-r", path, "init"], env=os.environ | {"RESTIC_PASSWORD": "it's right"}, check=True)
    return path


def try_folder(folder: Path, password: str, *, may_create: bool = False) -> list[str]:
    runner, credentials = LocalRunner(), build_credentials(str(folder), password, None)
    try_target(runner, ["web1", "web2"], str(folder), credentials, may_create=may_create)
    return runner.command_lines


def test_right_password_is_tried_on_every_node_and_appears_in_no_command_line(repository: Path) -> None:
    command_lines = try_folder(repository, "it's right")
    assert len(command_lines) == 2
    assert "right" not in "".join(command_lines)


@pytest.mark.parametrize("may_create", [False, True])
def test_wrong_password_is_refused(repository: Path, *, may_create: bool) -> None:
    with pytest.raises(PyinfraError, match=r"web1: .* wrong password .* secrets/backup_password"):
        try_folder(repository, "typo", may_create=may_create)


@pytest.mark.parametrize("may_create", [False, True])
def test_empty_target_gets_a_repository_only_if_it_is_to_replace_one(tmp_path: Path, *, may_create: bool) -> None:
    try_folder(tmp_path, "new", may_create=may_create)
    assert (tmp_path / "config").exists() is may_create


def test_target_in_which_no_repository_can_be_created_is_refused(tmp_path: Path) -> None:
    (tmp_path / "data").touch()
    with pytest.raises(PyinfraError, match="not a directory"):
        try_folder(tmp_path, "new", may_create=True)
