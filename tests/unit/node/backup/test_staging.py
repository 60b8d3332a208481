"""rsync's code 24, which says that files went while it copied."""

import pytest

from webha_node.backup.repository import BackupError
from webha_node.backup.staging import run_rsync


def test_files_may_vanish_from_a_live_volume_and_from_no_restore_point(tmp_path, monkeypatch):
    (tmp_path / "rsync").write_text("#!/bin/sh\necho vanished >&2\nexit 24\n")
    (tmp_path / "rsync").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    run_rsync("the volume could not be copied", "a/", "b/", live=True)
    with pytest.raises(BackupError, match="the files could not be restored: vanished"):
        run_rsync("the files could not be restored", "a/", "b/")
