"""Which tests ``script/test --fast`` skips, and how a run without the lab reports failures."""

from pathlib import Path

import pytest

from tests import history, without_lab
from tests.without_lab import list_unaffected_slow_files

SLOW = ["node/backup/test_restic.py", "node/monitor/alerts/test_delivery.py", "test_wheel.py"]


@pytest.fixture(autouse=True)
def entries(monkeypatch):
    seconds = {"test_docs.py": 1, "test_removed.py": 900, **dict.fromkeys(SLOW, 60)}
    entries = {f"tests/unit/{name}": history.Entry(f"tests/unit/{name}", seconds[name]) for name in seconds}
    monkeypatch.setattr(history, "read_entries", lambda: entries)
    return entries


def test_quick_test_run_skips_all_slow_test_files_if_nothing_was_edited():
    assert list_unaffected_slow_files(frozenset()) == SLOW


def test_quick_test_run_includes_a_slow_test_file_that_has_failed(entries):
    entries["tests/unit/test_wheel.py"] = history.Entry("tests/unit/test_wheel.py", 60, has_failed=True)
    assert list_unaffected_slow_files(frozenset()) == SLOW[:-1]


def test_quick_test_run_includes_a_slow_test_file_if_it_or_a_module_it_imports_was_edited():
    edited = frozenset({Path("src/webha_node/monitor/alerts/outbox.py"), Path("tests/unit/test_wheel.py")})
    skipped = list_unaffected_slow_files(edited)
    assert not {"node/monitor/alerts/test_delivery.py", "test_wheel.py"} & set(skipped)
    assert "node/backup/test_restic.py" in skipped


def test_test_runner_fails_and_names_the_folder_if_only_the_first_folder_of_tests_fails(tmp_path, monkeypatch, capsys):
    unit = tmp_path / "tests/unit"
    for name, passes in (("a", False), ("b", True)):
        (unit / name).mkdir(parents=True)
        (unit / name / "test_it.py").write_text(f"def test_it():\n    assert {passes}\n")
    monkeypatch.setattr(without_lab, "UNIT", unit)
    monkeypatch.setattr(without_lab, "CHECKS", ())
    assert without_lab.run_all_checks() == 1
    assert capsys.readouterr().out.splitlines()[-1] == "FAILED, see above: pytest tests/unit/a"


def test_the_folder_whose_tests_took_longest_starts_first():
    files = [without_lab.UNIT / name for name in ("new/test_new.py", *SLOW[1:], "test_docs.py")]
    assert list(without_lab.group_by_folder(files).values()) == [files[2:], files[1:2], files[:1]]


def test_shellcheck_covers_sh_files_the_script_folder_and_the_ci_entry_point():
    assert {"lab/variants/vm.sh", "script/setup", ".ci/run"} <= set(without_lab.list_shell_scripts())


def test_a_shellcheck_finding_fails_the_checks(tmp_path, monkeypatch, capsys):
    (tmp_path / "unquoted.sh").write_text("#!/bin/sh\necho $1\n")
    for name in ("test_a.py", "test_b.py"):
        (tmp_path / name).write_text("def test_passes():\n    pass\n")
    monkeypatch.setattr(without_lab, "UNIT", tmp_path)
    monkeypatch.setattr(without_lab, "CHECKS", [check for check in without_lab.CHECKS if "shellcheck" in check])
    monkeypatch.setattr(without_lab, "list_shell_scripts", lambda: [tmp_path / "unquoted.sh"])
    assert without_lab.run_all_checks() == 1
    output = capsys.readouterr().out
    assert "SC2086" in output
    assert output.splitlines()[-1] == "FAILED, see above: shellcheck"
