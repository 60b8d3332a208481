"""rsync's exit code 24, which means that files vanished during the copy."""

import pytest

from webha_node.backup.repository import BackupError
from webha_node.backup.staging import run_rsync


def test_rsync_vanished_files_error_is_ignored_when_backing_up_the_live_volume_but_fails_a_restore(
    tmp_path, monkeypatch
):
    (tmp_path / "rsync").write_text("#!/bin/sh\necho vanished >&2\nexit 24\n")
    (tmp_path / "rsync").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    run_rsync("the volume could not be copied", "a/", "b/", live=True)
    with pytest.raises(BackupError, match="the files could not be restored: vanished"):
        run_rsync("the files could not be restored", "a/", "b/")
