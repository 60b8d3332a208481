"""What a release on PyPI consists of: an sdist from which the wheel can be built, and a wheel that works without
this repository.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from .stubs import ROOT

SHIPPED = ("tasks", "templates", "docs", "monitoring")


def run(*words: str, folder: Path, **variables: str) -> str:
    done = subprocess.run(
        [sys.executable, *words], cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked sdist."""
    place = tmp_path_factory.mktemp("sdist")
    run("-m", "hatchling", "build", "-t", "sdist", "-d", str(place), folder=ROOT)
    (archive,) = place.glob("*.tar.gz")
    subprocess.run(["tar", "-xf", archive, "-C", place], check=True)
    return place / archive.name.removesuffix(".tar.gz")


@pytest.fixture(scope="module")
def wheel(source: Path) -> Path:
    """The unpacked wheel, built from the sdist."""
    run("-m", "hatchling", "build", "-t", "wheel", "-d", str(source.parent), folder=source)
    (archive,) = source.parent.glob("*.whl")
    shutil.unpack_archive(archive, source.parent / "wheel", "zip")
    return source.parent / "wheel"


def files(folder: Path) -> set[str]:
    return {
        str(path.relative_to(folder))
        for path in folder.rglob("*")
        if path.is_file() and "__pycache__" not in path.parts
    }


def test_wheel_contains_exactly_the_source_modules_and_shipped_data_files(wheel: Path) -> None:
    shipped = {f"{name}/{one}" for name in SHIPPED for one in files(ROOT / name)} | {
        "inventory.py",
        "config.py",
        "deploy.py",
    }
    wanted = files(ROOT / "src") | {f"webha/shipped/{one}" for one in shipped}
    assert {one for one in files(wheel) if ".dist-info/" not in one} == wanted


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
    run("-m", "webha", "init", "own", folder=tmp_path, PYTHONPATH=str(wheel))
    assert len(files(tmp_path / "own/tasks")) == len(files(ROOT / "tasks"))
    place = run(
        "-c",
        "from webha.ground import package_data; print(package_data.TASKS_DIR)",
        folder=tmp_path,
        PYTHONPATH=str(wheel),
    )
    assert Path(place.strip()) == wheel / "webha/shipped/tasks"
