"""The PyPI release: an sdist that builds the wheel, and a wheel that works without this repository."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from .stubs import ROOT

SHIPPED = ("tasks", "templates", "docs", "monitoring")


def run_python(*arguments: str, folder: Path, **variables: str) -> str:
    result = subprocess.run(
        [sys.executable, *arguments],
        cwd=folder,
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked sdist."""
    folder = tmp_path_factory.mktemp("sdist")
    run_python("-m", "hatchling", "build", "-t", "sdist", "-d", str(folder), folder=ROOT)
    (archive,) = folder.glob("*.tar.gz")
    subprocess.run(["tar", "-xf", archive, "-C", folder], check=True)
    return folder / archive.name.removesuffix(".tar.gz")


@pytest.fixture(scope="module")
def wheel(source: Path) -> Path:
    """The unpacked wheel, built from the sdist."""
    run_python("-m", "hatchling", "build", "-t", "wheel", "-d", str(source.parent), folder=source)
    (archive,) = source.parent.glob("*.whl")
    shutil.unpack_archive(archive, source.parent / "wheel", "zip")
    return source.parent / "wheel"


def list_files(folder: Path) -> set[str]:
    return {
        str(path.relative_to(folder))
        for path in folder.rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }


def test_wheel_contains_exactly_the_source_modules_and_shipped_data_files(wheel: Path) -> None:
    shipped = {f"{name}/{path}" for name in SHIPPED for path in list_files(ROOT / name)} | {
        "CHANGELOG.md",
        "inventory.py",
        "config.py",
        "deploy.py",
    }
    expected = list_files(ROOT / "src") | {f"webha/shipped/{path}" for path in shipped}
    assert {path for path in list_files(wheel) if ".dist-info/" not in path} == expected


def test_wheel_metadata_has_the_license_readme_and_entry_point(wheel: Path) -> None:
    (metadata,) = wheel.glob("*.dist-info/METADATA")
    text = metadata.read_text()
    assert "\nLicense-Expression: MIT\n" in text
    assert "\n# pyinfra-webha\n" in text, "the page on PyPI is the README"
    assert (metadata.parent / "licenses/LICENSE").is_file()
    assert "webha = webha.__main__:main" in (metadata.parent / "entry_points.txt").read_text()


def test_sdist_contains_the_tests_and_no_secrets(source: Path) -> None:
    names = {path.name for path in source.iterdir()}
    assert {"tests", "docs", "examples", "script", "LICENSE"} <= names
    assert names & {"secrets", "secrets.before-tests", ".venv"} == set()


def test_webha_init_works_from_the_wheel_and_uses_its_bundled_tasks(wheel: Path, tmp_path: Path) -> None:
    run_python("-m", "webha", "init", "own", folder=tmp_path, PYTHONPATH=str(wheel))
    assert list_files(tmp_path / "own/tasks") == list_files(ROOT / "tasks") - {"README.md"}
    tasks_dir = run_python(
        "-c",
        "from webha.ground import package_data; print(package_data.TASKS_DIR)",
        folder=tmp_path,
        PYTHONPATH=str(wheel),
    )
    assert Path(tasks_dir.strip()) == wheel / "webha/shipped/tasks"
