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
from webha_node.backup.restic_errors import explain_restic_error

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


def try_folder(folder: Path, password: str, *, may_write: bool = False) -> list[str]:
    runner, credentials = LocalRunner(), build_credentials(str(folder), password, None)
    try_target(runner, ["web1", "web2"], str(folder), credentials, may_write=may_write)
    return runner.command_lines


def test_right_password_is_tried_on_every_node_and_appears_in_no_command_line(repository: Path) -> None:
    command_lines = try_folder(repository, "it's right")
    assert len(command_lines) == 2
    assert "right" not in "".join(command_lines)


@pytest.mark.parametrize("may_write", [False, True])
def test_wrong_password_is_refused(repository: Path, *, may_write: bool) -> None:
    with pytest.raises(PyinfraError, match=r"web1: .* wrong password .* secrets/backup_password"):
        try_folder(repository, "typo", may_write=may_write)


def test_empty_target_gets_a_repository_only_if_it_may_be_written(tmp_path: Path) -> None:
    with pytest.raises(PyinfraError, match="has no repository"):
        try_folder(tmp_path, "new")
    assert not list(tmp_path.iterdir())
    try_folder(tmp_path, "new", may_write=True)
    assert (tmp_path / "config").exists()


def test_target_in_which_no_repository_can_be_created_is_refused(tmp_path: Path) -> None:
    (tmp_path / "data").touch()
    with pytest.raises(PyinfraError, match="not a directory"):
        try_folder(tmp_path, "new", may_write=True)


@pytest.mark.parametrize(
    ("error", "phrase"),
    [
        ("The request signature we calculated does not match the signature you provided.", "access denied"),
        ("The AWS Access Key Id you provided does not exist in our records.", "access denied"),
        ("The specified bucket does not exist", "create it, or correct backup_target"),
    ],
)
@pytest.mark.parametrize("ending", ["", "\nconnection timed out after 60 s"])
def test_s3_mistake_is_named_even_if_restic_retried_until_the_timeout(error: str, phrase: str, ending: str) -> None:
    assert phrase in explain_restic_error(f"unable to open config file: Stat: {error}{ending}", "s3:host/bucket")
