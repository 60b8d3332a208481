"""Runs with a time limit take turns through the lab tests. The lab's pytest hooks run on tests that need no nodes."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.history import Entry
from tests.lab.rotation import summarize_tests
from tests.run import BOOKWORM, TRIXIE, order_suites
from tests.unit.stubs import ROOT

CONFTEST = """
from pathlib import Path

from tests import history

history.ROOT = Path(__file__).parent
history.SAVED_FILE, history.LOCAL_FILE = history.ROOT / "saved", history.ROOT / ".git/local"
"""
# Each module's first test uses up the run's time.
MODULE = """
from pathlib import Path

def test_that_takes_long(pytestconfig):
    pytestconfig.option.until = 1
    assert not Path("broken").exists()

def test_that_builds_on_it():
    print(f"RAN {__name__}")
"""
NAMES = ["test_alerts", "test_lock", "test_status"]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / ".gitignore").write_text("__pycache__\nbroken\n")
    (tmp_path / "tests/lab").mkdir(parents=True)
    for name in NAMES:
        (tmp_path / f"tests/lab/{name}.py").write_text(MODULE)
    subprocess.run(["git", "init", "-q"], cwd=tmp_path, check=True)
    commit_files(tmp_path)
    return tmp_path


def commit_files(folder: Path) -> None:
    git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
    subprocess.run([*git, "add", "."], cwd=folder, check=True)
    subprocess.run([*git, "commit", "-qm", "Change the tests"], cwd=folder, check=True)


def run_pytest(folder: Path, *arguments: str) -> str:
    command = [sys.executable, "-P", "-m", "pytest", "-qs", "-p", "tests.lab.conftest", *arguments]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False).stdout


def list_not_passed(folder: Path, commit: str) -> list[str]:
    output = run_pytest(folder, f"--since={commit}")
    return [name for name in NAMES if f"{name}.py: " in output]


def run_next_tests(folder: Path, *arguments: str) -> list[str]:
    """Run pytest with a time limit, and return the modules whose test ran."""
    output = run_pytest(folder, f"--until={time.monotonic() + 3600}", *arguments)
    return [name for name in NAMES if f"RAN {name}\n" in output]


def test_every_module_gets_a_whole_turn_and_a_failed_module_keeps_it(folder: Path) -> None:
    (folder / "broken").touch()
    failed = run_next_tests(folder)
    (folder / "broken").unlink()
    turns = [run_next_tests(folder) for _ in NAMES]
    assert turns[0] == failed
    assert sorted(turns) == [[name] for name in NAMES]


def test_a_module_that_would_end_too_late_gives_its_turn_to_a_shorter_one(folder: Path) -> None:
    (folder / "saved").write_text('{"name": "tests/lab/test_alerts.py on trixie", "seconds": 4000}\n')
    assert run_next_tests(folder) == ["test_lock"]


def test_a_short_module_is_left_out_if_there_is_no_time_to_deploy_its_cluster(folder: Path) -> None:
    (folder / "saved").write_text('{"name": "tests/lab/test_alerts.py on trixie", "seconds": 1}\n')
    (folder / "tests/lab/test_alerts.py").write_text(
        f"import pytest\npytestmark = pytest.mark.needs('cluster'){MODULE}"
    )
    (folder / "conftest.py").write_text(f"{CONFTEST}\nfrom lab import saves\nsaves.list_saves = list\n")
    assert "2 skipped" in run_pytest(folder, f"--until={time.monotonic() + 300}", "tests/lab/test_alerts.py")


def test_a_module_counts_as_passed_only_if_all_its_tests_ran_at_that_commit_or_a_later_one(folder: Path) -> None:
    assert run_next_tests(folder, "-k", "builds_on_it") == NAMES
    assert run_next_tests(folder) == NAMES[:1]
    (folder / "uncommitted").touch()
    assert run_next_tests(folder) == NAMES[1:2]
    commit_files(folder)
    assert list_not_passed(folder, "HEAD~") == NAMES[1:]
    assert list_not_passed(folder, "HEAD") == NAMES


def test_a_module_whose_tests_all_skip_themselves_does_not_count_as_passed(folder: Path) -> None:
    (folder / f"tests/lab/{NAMES[0]}.py").write_text(f"import pytest\npytestmark = pytest.mark.skip\n{MODULE}")
    commit_files(folder)
    assert [run_next_tests(folder) for _ in NAMES[1:]] == [[name] for name in NAMES[1:]]
    assert list_not_passed(folder, "HEAD") == NAMES[:1]


def test_the_debian_releases_take_turns_unless_a_module_has_failed() -> None:
    entries = {"a.py on trixie": Entry("", at=2), "a.py on bookworm": Entry("", at=1)}
    assert order_suites(entries | {"a.py core on bookworm": Entry("", at=3)}) == [BOOKWORM, TRIXIE]
    assert order_suites(entries | {"b.py on trixie": Entry("", at=3, has_failed=True)}) == [TRIXIE, BOOKWORM]


def test_omitted_tests_are_counted_by_module_and_debian_release() -> None:
    tests = ["a.py::one on trixie", "a.py::two[x on y] on trixie", "a.py::one on bookworm"]
    assert summarize_tests(tests) == "a.py on trixie (2), a.py on bookworm (1)"
