"""One pytest process can list the unit tests and the lab tests together, but must not run them together."""

import subprocess
import sys

import pytest

from ..stubs import ROOT

LAB_MODULE = "tests/lab/test_lock.py"
UNIT_MODULE = "tests/unit/lab/test_imports.py"


def run_pytest_on_both_modules(*options):
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", LAB_MODULE, UNIT_MODULE, *options]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


def test_unit_and_lab_tests_can_be_collected_together():
    result = run_pytest_on_both_modules("--collect-only")
    assert result.returncode == pytest.ExitCode.OK, result.stdout + result.stderr
    assert f"{LAB_MODULE}::" in result.stdout
    assert f"{UNIT_MODULE}::" in result.stdout


def test_running_unit_and_lab_tests_in_one_process_is_refused():
    # The lab tests are deselected, so that they cannot take over the lab if the refusal ever breaks.
    result = run_pytest_on_both_modules("--deselect", LAB_MODULE)
    assert result.returncode == pytest.ExitCode.USAGE_ERROR
    assert "tests/unit and tests/lab cannot run in one process" in result.stderr
