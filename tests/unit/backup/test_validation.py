"""New backup credentials are tried with the real restic before they replace working ones."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from webha.backup.validation import RESTIC
from webha.ground.render import render

pytestmark = pytest.mark.skipif(shutil.which("restic") is None, reason="needs restic")


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> str:
    path = str(tmp_path_factory.mktemp("the repository"))
    subprocess.run(["restic", "-q", "-r", path, "init"], env=os.environ | {"RESTIC_PASSWORD": "right"}, check=True)
    return path


@pytest.mark.parametrize(
    ("installed", "new", "suffix", "is_accepted"),
    [
        ("right", "typo", "", False),
        ("typo", "right", "", True),
        ("typo", "other", "", True),
        (None, "first", "", True),
        ("right", "other", "/locks", True),
    ],
    ids=["typo", "correction", "neither works", "first deploy", "new target"],
)
def test_changed_backup_password_is_refused_only_if_it_cannot_open_the_repository_but_the_old_one_can(
    repository: str, tmp_path: Path, *, installed: str | None, new: str, suffix: str, is_accepted: bool
) -> None:
    for name, target, password in (("new", repository + suffix, new), ("installed", repository, installed)):
        if password:
            (tmp_path / name).write_text(render("backup/backup.env.j2", target=target, password=password, more={}))
    command = ["sh", "-euc", RESTIC.script, "restic", tmp_path / "new", tmp_path / "installed"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode == 0) is is_accepted, result.stderr
    assert ("correct secrets/backup_password" in result.stdout) is not is_accepted


@pytest.mark.parametrize(("suffix", "phrase"), [("-typo", "does not exist"), ("/", "Write the password")])
def test_unusable_folder_does_not_replace_the_deployed_target(repository: str, tmp_path: Path, suffix, phrase) -> None:
    for name, target, password in (("new", repository + suffix, "other"), ("installed", repository, "right")):
        (tmp_path / name).write_text(render("backup/backup.env.j2", target=target, password=password, more={}))
    command = ["sh", "-euc", RESTIC.script, "restic", tmp_path / "new", tmp_path / "installed"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (result.returncode, phrase in result.stdout) == (1, True)
