"""Runs with a time limit take turns through the lab tests. The lab's pytest hooks run on tests that need no nodes."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.lab.rotation import summarize_tests
from tests.unit.stubs import ROOT

CONFTEST = """
from pathlib import Path

from tests.lab import priority, rotation

rotation.ROUND_FILE = Path(__file__).with_name("round")
priority.GREEN = Path(__file__).with_name("green")
"""
# Each module's first test uses up the run's time.
MODULE = """
from pathlib import Path

def test_that_takes_long(pytestconfig):
    pytestconfig.option.until = 1
    assert not Path(__file__).with_name("broken").exists()

def test_that_builds_on_it():
    print(f"RAN {__name__}")
"""
NAMES = ["test_alerts", "test_lock", "test_status"]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    (tmp_path / "conftest.py").write_text(CONFTEST)
    for name in NAMES:
        (tmp_path / f"{name}.py").write_text(MODULE)
    return tmp_path


def run_next_tests(folder: Path) -> list[str]:
    """Run pytest with a time limit, and return the modules whose test ran."""
    command = [sys.executable, "-m", "pytest", "-qs", "-p", "tests.lab.conftest", f"--until={time.monotonic() + 3600}"]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    output = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False).stdout
    return [name for name in NAMES if f"RAN {name}\n" in output]


def test_every_module_gets_a_whole_turn_and_a_failed_module_keeps_it(folder: Path) -> None:
    (folder / "broken").touch()
    failed = run_next_tests(folder)
    (folder / "broken").unlink()
    turns = [run_next_tests(folder) for _ in NAMES]
    assert turns[0] == failed
    assert sorted(turns) == [[name] for name in NAMES]


def test_omitted_tests_are_counted_by_module_and_debian_release() -> None:
    tests = ["a.py::one on trixie", "a.py::two[x on y] on trixie", "a.py::one on bookworm"]
    assert summarize_tests(tests) == "a.py on trixie (2), a.py on bookworm (1)"
