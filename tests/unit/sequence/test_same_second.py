"""A case that the sequences reach only when the machine is fast enough."""

import os
import shutil

import pytest

from webha_node.backup import file_restore


@pytest.mark.skipif(shutil.which("rsync") is None, reason="needs rsync")
def test_restore_replaces_a_file_that_was_rewritten_with_the_same_size_in_the_second_of_the_backup(tmp_path):
    saved, current = tmp_path / "point/stock.txt", tmp_path / "volume/stock.txt"
    for path, text, timestamp in ((saved, "10", 1000.1), (current, "11", 1000.9)):
        path.parent.mkdir()
        path.write_text(text)
        os.utime(path, (timestamp, timestamp))
    file_restore.restore_directory(saved.parent, current.parent)
    assert current.read_text() == "10"
