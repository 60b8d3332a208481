"""A unit test fails if it changes this machine's system folders. A temporary folder stands in for them."""

import subprocess

import pytest

from . import host_files


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda path: path.write_text("new"), id="write"),
        pytest.param(lambda path: path.unlink(), id="delete"),
        pytest.param(lambda path: path.rename(path.with_name("other")), id="rename"),
        pytest.param(lambda path: path.with_name("other").mkdir(), id="mkdir"),
    ],
)
def test_change_to_a_system_folder_fails_the_test_before_it_happens(tmp_path, monkeypatch, change):
    (tmp_path / "file").write_text("old")
    monkeypatch.setattr(host_files, "PROTECTED_FOLDERS", (f"{tmp_path}/",))
    monkeypatch.setattr(host_files, "ALLOWED_FOLDERS", ())
    with pytest.raises(pytest.fail.Exception, match="would change this machine's"):
        change(tmp_path / "file")
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"file": "old"}


def test_change_by_a_child_process_fails_the_module_unless_the_path_is_the_labs(tmp_path, monkeypatch):
    monkeypatch.setattr(host_files, "WATCHED_PATTERNS", {tmp_path: ("webha*",)})
    watcher = host_files.watch_host_files()
    next(watcher)
    subprocess.run(["mkdir", tmp_path / "webha", tmp_path / "webha-lab"], check=True)
    with pytest.raises(pytest.fail.Exception, match=f"changed {tmp_path}/webha$"):
        next(watcher)
