"""The marker file that blocks page requests during a database restore."""

import os
import stat
from pathlib import Path

import pytest

from webha_node.site import application, replacement


@pytest.mark.parametrize("mode", [0o700, 0o770])
def test_pid_file_that_blocks_pages_during_a_database_restore_is_world_readable_and_removed_afterwards(
    tmp_path, monkeypatch, mode
):
    marker = tmp_path / "site.restoring"
    monkeypatch.setattr(application, "RESTORE_PID_FILE", marker)
    tmp_path.chmod(mode)
    with application.block_pages_during_restore(Path("/srv")):
        assert marker.read_text() == str(os.getpid())
        assert tmp_path.stat().st_mode & stat.S_IXOTH
        assert marker.stat().st_mode & stat.S_IROTH
    assert not marker.exists()


def test_failed_copy_keeps_the_site_closed_on_the_volume_and_on_this_node_until_one_succeeds(tmp_path, monkeypatch):
    monkeypatch.setattr(application, "RESTORE_PID_FILE", tmp_path / "site.restoring")
    copy = replacement.Replacement("copy", saved_point="0a1b2c3d")
    with pytest.raises(OSError, match="full"), replacement.close_site(tmp_path, copy):
        raise OSError("full")
    assert (replacement.read_marker(tmp_path), application.RESTORE_PID_FILE.read_text()) == (copy, "1")
    with replacement.close_site(tmp_path, copy):
        pass
    assert (replacement.read_marker(tmp_path), application.RESTORE_PID_FILE.exists()) == (None, False)
