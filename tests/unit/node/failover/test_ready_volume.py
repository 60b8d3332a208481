"""The readiness check of the volume: mounted, readable and writable."""

import errno
import os
import socket
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from webha_node.failover import ready
from webha_node.site import layout

from .test_ready import build_checks


@pytest.fixture
def mounted(tmp_path, monkeypatch):
    """The docroot's parent on another file system than the docroot, as far as stat tells."""
    root = tmp_path / "drupal"
    root.mkdir()
    checks = build_checks(root)

    def stat(path):
        return SimpleNamespace(st_dev=1 if str(path) == str(tmp_path) else os.stat(path).st_dev)  # noqa: PTH116

    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path)
    (tmp_path / "www").symlink_to(root)
    monkeypatch.setattr(
        ready, "os", SimpleNamespace(stat=stat, readlink=os.readlink, path=os.path, fsync=os.fsync, unlink=os.unlink)
    )
    return checks, root


def test_volume_check_fails_if_the_docroot_is_not_a_mount_point(tmp_path):
    (tmp_path / "drupal").mkdir()
    checks = build_checks(tmp_path / "drupal")
    with pytest.raises(ready.CheckFailedError, match=f"not mounted at {tmp_path}/drupal"):
        checks.check_volume()


def test_volume_check_fails_if_the_docroot_is_missing(tmp_path):
    with pytest.raises(FileNotFoundError):
        build_checks(tmp_path / "drupal").check_volume()


def test_volume_check_writes_a_heartbeat_file_on_a_mounted_volume_with_a_site(mounted):
    checks, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    checks.check_volume()
    written = root / f".webha-ready.{socket.gethostname()}"
    assert abs(int(written.read_text().split()[0]) - time.time()) < 5
    assert {path.name for path in root.iterdir()} == {".webha-release", written.name}


def test_volume_check_writes_its_heartbeat_file_only_once_per_interval(mounted):
    checks, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    checks.check_volume()
    (root / f".webha-ready.{socket.gethostname()}").unlink()
    checks.check_volume()
    assert not (root / f".webha-ready.{socket.gethostname()}").exists()
    checks.last_write_at -= ready.WRITE_TEST_INTERVAL_SECONDS
    checks.check_volume()
    assert (root / f".webha-ready.{socket.gethostname()}").exists()


def test_volume_check_writes_nothing_to_a_volume_without_a_site(mounted):
    checks, root = mounted
    checks.check_volume()
    assert list(root.iterdir()) == []


def test_volume_check_fails_if_its_heartbeat_file_cannot_be_written(mounted):
    checks, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    (root / f".webha-ready.{socket.gethostname()}").mkdir()
    with pytest.raises(OSError, match="directory"):
        checks.check_volume()


def test_full_volume_causes_no_failover_but_another_write_error_does(mounted):
    checks, root = mounted
    (root / ".webha-release").touch()
    ready.os.fsync = Mock(side_effect=[OSError(errno.EIO, "broken"), OSError(errno.ENOSPC, "full")])
    with pytest.raises(OSError, match="broken"):
        checks.check_volume()
    checks.check_volume()
    assert ready.os.fsync.call_count == 2
