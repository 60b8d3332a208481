"""The failures that script/test repeats at its end."""

import subprocess
import sys

from tests.failures import summarize_failures

MODULE = """
def test_passes(): pass
def test_fails(): raise ValueError("beginning " + "long " * 9000 + "the cause")
def test_lacks_a_fixture(missing): pass
"""


def test_summary_names_failures_and_errors_and_shortens_the_first_message(tmp_path):
    (tmp_path / "test_sample.py").write_text(MODULE)
    command = [sys.executable, "-m", "pytest", "--junitxml=core-trixie.xml", "test_sample.py"]
    subprocess.run(command, cwd=tmp_path, capture_output=True, check=False)
    summary = summarize_failures([tmp_path / "core-trixie.xml"])
    assert summary.splitlines()[-2:] == [
        "FAILED in core-trixie: test_sample::test_fails",
        "FAILED in core-trixie: test_sample::test_lacks_a_fixture",
    ]
    assert "ValueError: beginning" in summary
    assert "long the cause" in summary
    assert len(summary) < 3000
    assert summarize_failures([]) == ""
