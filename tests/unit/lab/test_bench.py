"""A program that a bench runs: its time and words, and what is said where it fails."""

import os
import tempfile

import pytest

from lab.bench import time_command
from lab.layout import LabError


@pytest.fixture(autouse=True)
def logs(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


def test_a_run_has_a_time_and_its_output(tmp_path):
    seconds, said = time_command("it", ["sh", "-c", "echo page; echo progress >&2"], tmp_path, os.environ)
    assert (seconds < 60, said) == (True, "page\n")


def test_a_failure_says_where_and_with_which_words(tmp_path):
    with pytest.raises(
        LabError, match=r"(?s)^it failed with exit code 3 after .*all it said: .*\.log.*step one.*disk full"
    ):
        time_command("it", ["sh", "-c", "echo step one; echo disk full >&2; exit 3"], tmp_path, os.environ)


def test_a_json_answer_is_no_last_word(tmp_path):
    with pytest.raises(LabError) as error:
        time_command("it", ["sh", "-c", "echo '{}'; echo refused >&2; exit 1"], tmp_path, os.environ)
    assert str(error.value).endswith("lines:\n    refused")
