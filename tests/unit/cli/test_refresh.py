"""``webha refresh`` on folders that released versions created."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from webha.cli.commands import cli
from webha.settings import folder

from ..prepared import prepare
from ..stubs import ROOT

RELEASE_COMMITS = {"0.7.0": "52516109"}
USER_FILES = ("inventory.py", "group_data/all.py", ".gitignore")


def run_refresh(directory: Path) -> Result:
    return CliRunner().invoke(cli, ["refresh", str(directory)])


def read_files(directory: Path) -> dict[str, str]:
    return {str(path.relative_to(directory)): path.read_text() for path in directory.rglob("*") if path.is_file()}


@pytest.fixture(scope="module", params=RELEASE_COMMITS)
def released_folder(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder that the released version's own ``webha init`` created."""
    source = tmp_path_factory.mktemp("release")
    command = ["git", "-C", str(ROOT), "archive", RELEASE_COMMITS[request.param]]
    archive = subprocess.run(command, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip("this clone does not have the released commits")
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
    environment = {**os.environ, "PYTHONPATH": str(source / "src")}
    subprocess.run([sys.executable, "-P", "-m", "webha", "init", source / "folder"], env=environment, check=True)
    return source / "folder"


@pytest.fixture
def project(released_folder: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(released_folder, tmp_path / "project"))


def test_webha_refresh_updates_a_project_folder_from_an_earlier_version_and_keeps_the_users_files(
    project: Path,
) -> None:
    for name in ("secrets/drupal_db_password", "tasks/mine.py", "docs/notes.txt"):
        (project / name).parent.mkdir(exist_ok=True)
        (project / name).write_text("mine")
    before = read_files(project)
    assert "docs/faulty-node.md" not in before
    assert run_refresh(project).exit_code == 0
    after = read_files(project)
    del after[folder.CHECKSUMS_FILE]
    assert after.pop(".gitignore").startswith(before.pop(".gitignore"))
    kept = {name: text for name, text in before.items() if name in USER_FILES or text == "mine"}
    assert after == folder.build_package_files() | kept
    assert prepare("deploy.py", root=project).operations
    assert run_refresh(project).output == "0 files updated, 0 removed.\n"


def test_webha_refresh_keeps_an_edited_file_and_writes_the_new_version_beside_it(project: Path) -> None:
    edited = (project / "deploy.py").read_text() + 'local.include("tasks/mine.py")\n'
    (project / "deploy.py").write_text(edited)
    assert "deploy.py has your changes" in run_refresh(project).output
    assert (project / "deploy.py").read_text() == edited
    assert (project / "deploy.py.new").read_text() == folder.build_package_files()["deploy.py"]
    assert "your changes" not in run_refresh(project).output, "the package's version has not changed since"


def test_webha_refresh_does_not_overwrite_an_existing_dot_new_file(project: Path) -> None:
    (project / "deploy.py").write_text("edited")
    (project / "deploy.py.new").write_text("half merged")
    (project / folder.CHECKSUMS_FILE).unlink(missing_ok=True)
    assert "Compare it with deploy.py.new.new" in run_refresh(project).output
    assert (project / "deploy.py.new").read_text() == "half merged"


def test_webha_refresh_does_not_treat_windows_line_endings_as_a_user_edit(project: Path) -> None:
    (project / "deploy.py").write_bytes((project / "deploy.py").read_bytes().replace(b"\n", b"\r\n"))
    assert "your changes" not in run_refresh(project).output


def test_webha_refresh_removes_obsolete_package_files_unless_the_user_edited_them(tmp_path: Path) -> None:
    folder.create_project_folder(tmp_path)
    (tmp_path / folder.CHECKSUMS_FILE).write_text(folder.format_checksums({"tasks/a.py": "old", "tasks/b.py": "old"}))
    (tmp_path / "tasks/a.py").write_text("old")
    (tmp_path / "tasks/b.py").write_text("edited")
    assert "1 removed" in run_refresh(tmp_path).output
    assert [(tmp_path / f"tasks/{name}.py").exists() for name in "ab"] == [False, True]


def test_webha_refresh_refuses_an_empty_folder_and_a_clone_of_the_source_repository(tmp_path: Path) -> None:
    assert run_refresh(tmp_path).exit_code == 3
    assert list(tmp_path.iterdir()) == []
    for name in ("tasks", "src/webha"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "inventory.py").touch()
    assert "update it with git" in run_refresh(tmp_path).output


def test_git_ignores_the_dumps_and_archives_that_the_manual_puts_into_the_folder(project: Path) -> None:
    assert run_refresh(project).exit_code == 0
    private = ["site.sql", "site.sql.gz", "files.tar.gz", "backup.zip", "export/code.tar.gz", "uploads/invoice.pdf"]
    subprocess.run(["git", "init", "-q", project], check=True)
    command = ["git", "-C", str(project), "check-ignore", *private, "group_data/all.py", "site/plugin/schema.sql"]
    assert subprocess.check_output(command, text=True).split() == private
