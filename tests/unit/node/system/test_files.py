"""Files on a node are written atomically and with the requested mode."""

import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from webha_node.system import files


@pytest.fixture(autouse=True)
def _restrictive_umask():
    old_umask = os.umask(0o077)
    yield
    os.umask(old_umask)


@pytest.mark.parametrize("mode", [0o644, 0o600])
def test_atomic_write_sets_the_file_mode_regardless_of_umask(tmp_path, mode):
    path = tmp_path / "state.json"
    for text in ("old", "new"):
        files.write_atomically(path, text, mode)
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("new", mode)
    assert list(tmp_path.iterdir()) == [path]


def test_simultaneous_writers_of_one_file_all_succeed_and_publish_only_complete_content(tmp_path):
    """A deploy and a node's own timer may both write a site's mode."""
    path, texts = tmp_path / "mode.json", [letter * 5000 for letter in "abcd"]

    def write_and_read(text):
        files.write_atomically(path, text)
        return path.read_text()

    with ThreadPoolExecutor(4) as pool:
        assert set(pool.map(write_and_read, texts * 20)) <= set(texts)
    assert list(tmp_path.iterdir()) == [path]


def test_failed_atomic_write_leaves_no_temporary_file(tmp_path):
    (tmp_path / "folder").mkdir()
    with pytest.raises(IsADirectoryError):
        files.write_atomically(tmp_path / "folder", "text")
    assert list(tmp_path.iterdir()) == [tmp_path / "folder"]


def test_rewriting_a_file_keeps_its_mode_and_non_utf8_bytes(tmp_path):
    path = tmp_path / "settings.php"
    path.write_bytes(b"caf\xe9")
    path.chmod(0o640)
    files.rewrite_keeping_permissions(path, path.read_text(errors="surrogateescape") + "!")
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"caf\xe9!", 0o640)
    assert list(tmp_path.iterdir()) == [path]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can create files for others")
def test_files_created_as_another_user_belong_to_that_user_and_later_files_to_root():
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        folder = Path(name)
        folder.chmod(0o777)
        with files.create_files_as("nobody"):
            (folder / "folder").mkdir()
            (folder / "folder/upload").touch()
        (folder / "other").touch()
        owners = [(folder / path).owner() for path in ("folder", "folder/upload", "other")]
    assert owners == ["nobody", "nobody", "root"]
