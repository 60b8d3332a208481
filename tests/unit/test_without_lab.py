"""What `script/test --fast` leaves out."""

from pathlib import Path

from tests.without_lab import SLOW, UNIT, unconcerned


def test_without_an_edit_all_slow_files_are_left_out_and_each_of_them_exists():
    assert unconcerned(frozenset()) == [name for name in SLOW if (UNIT / name).is_file()]


def test_an_edit_of_a_slow_test_or_of_what_it_imports_has_it_run():
    edited = frozenset({Path("src/webha_node/monitor/alerts/outbox.py"), Path("tests/unit/test_wheel.py")})
    left = unconcerned(edited)
    assert not {"node/monitor/alerts/test_delivery.py", "test_wheel.py"} & set(left)
    assert "node/backup/test_restic.py" in left
