"""Timing a benchmark's command, and the error message when it fails."""

import os
import tempfile

import pytest

from lab.bench import time_command
from lab.layout import LabError


@pytest.fixture(autouse=True)
def logs(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


def test_timing_a_benchmark_command_returns_its_duration_and_standard_output(tmp_path):
    seconds, output = time_command("it", ["sh", "-c", "echo page; echo progress >&2"], tmp_path, os.environ)
    assert (seconds < 60, output) == (True, "page\n")


def test_failed_benchmark_command_reports_its_exit_code_log_file_and_last_output(tmp_path):
    with pytest.raises(
        LabError, match=r"(?s)^it failed with exit code 3 after .*all it said: .*\.log.*step one.*disk full"
    ):
        time_command("it", ["sh", "-c", "echo step one; echo disk full >&2; exit 3"], tmp_path, os.environ)


def test_failed_benchmark_command_leaves_json_output_out_of_its_error_message(tmp_path):
    with pytest.raises(LabError) as error:
        time_command("it", ["sh", "-c", "echo '{}'; echo refused >&2; exit 1"], tmp_path, os.environ)
    assert str(error.value).endswith("lines:\n    refused")
