"""A file on a node is written whole, with the mode that it is to have."""

import os
import tempfile
from pathlib import Path

import pytest

from webha_node.system import files


@pytest.fixture(autouse=True)
def secretive():
    before = os.umask(0o077)
    yield
    os.umask(before)


@pytest.mark.parametrize("mode", [0o644, 0o600])
def test_a_file_has_its_mode_whatever_the_umask_is(tmp_path, mode):
    path = tmp_path / "state.json"
    for text in ("old", "new"):
        files.write_atomically(path, text, mode)
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("new", mode)
    assert list(tmp_path.iterdir()) == [path]


def test_an_edited_file_keeps_its_mode_and_bytes_that_are_no_text(tmp_path):
    path = tmp_path / "settings.php"
    path.write_bytes(b"caf\xe9")
    path.chmod(0o640)
    files.rewrite_keeping_permissions(path, path.read_text(errors="surrogateescape") + "!")
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"caf\xe9!", 0o640)
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can create files for others")
def test_what_a_thread_creates_for_the_web_server_is_its_own_and_what_comes_after_is_roots():
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        folder = Path(name)
        folder.chmod(0o777)
        with files.create_files_as("nobody"):
            (folder / "folder").mkdir()
            (folder / "folder/upload").touch()
        (folder / "other").touch()
        owners = [(folder / one).owner() for one in ("folder", "folder/upload", "other")]
    assert owners == ["nobody", "nobody", "root"]
