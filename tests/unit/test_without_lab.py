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


def test_test_runner_fails_if_the_first_batch_of_test_files_fails_even_though_the_second_passes(
    tmp_path, monkeypatch, capsys
):
    (tmp_path / "test_a.py").write_text("def test_a():\n    assert False\n")
    (tmp_path / "test_b.py").write_text("def test_b():\n    assert True\n")
    monkeypatch.setattr(without_lab, "UNIT", tmp_path)
    monkeypatch.setattr(without_lab, "CHECKS", ())
    assert without_lab.run_all_checks() == 1
    assert capsys.readouterr().out.splitlines()[-1] == "FAILED, see above: pytest, half 1 of 2"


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
