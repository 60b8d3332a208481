"""What `script/test --fast` leaves out, and how a run without the lab ends."""

from pathlib import Path

from tests import without_lab
from tests.without_lab import SLOW, UNIT, unconcerned


def test_without_an_edit_all_slow_files_are_left_out_and_each_of_them_exists():
    assert unconcerned(frozenset()) == [name for name in SLOW if (UNIT / name).is_file()]


def test_an_edit_of_a_slow_test_or_of_what_it_imports_has_it_run():
    edited = frozenset({Path("src/webha_node/monitor/alerts/outbox.py"), Path("tests/unit/test_wheel.py")})
    left = unconcerned(edited)
    assert not {"node/monitor/alerts/test_delivery.py", "test_wheel.py"} & set(left)
    assert "node/backup/test_restic.py" in left


def test_the_last_line_reports_a_failure_in_the_first_half(tmp_path, monkeypatch, capsys):
    (tmp_path / "test_a.py").write_text("def test_a():\n    assert False\n")
    (tmp_path / "test_b.py").write_text("def test_b():\n    assert True\n")
    monkeypatch.setattr(without_lab, "UNIT", tmp_path)
    monkeypatch.setattr(without_lab, "CHECKS", ())
    assert without_lab.everything() == 1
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
    assert without_lab.everything() == 1
    output = capsys.readouterr().out
    assert "SC2086" in output
    assert output.splitlines()[-1] == "FAILED, see above: shellcheck"
