"""Whether the volume can serve the site: mounted, read and written."""

import os
import socket
import time
from types import SimpleNamespace

import pytest

from webha_node.failover import ready as module
from webha_node.site import layout

from .test_ready import ready


@pytest.fixture
def mounted(tmp_path, monkeypatch):
    """The docroot's parent on another file system than the docroot, as far as stat tells."""
    root = tmp_path / "drupal"
    root.mkdir()
    script = ready(root)

    def stat(path):
        return SimpleNamespace(st_dev=1 if str(path) == str(tmp_path) else os.stat(path).st_dev)  # noqa: PTH116

    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path)
    (tmp_path / "www").symlink_to(root)
    monkeypatch.setattr(
        module, "os", SimpleNamespace(stat=stat, readlink=os.readlink, path=os.path, fsync=os.fsync, unlink=os.unlink)
    )
    return script, root


def test_a_docroot_on_its_parents_file_system_is_not_mounted(tmp_path):
    (tmp_path / "drupal").mkdir()
    script = ready(tmp_path / "drupal")
    with pytest.raises(module.CheckFailedError, match=f"not mounted at {tmp_path}/drupal"):
        script.check_volume()


def test_a_docroot_that_is_not_there_is_an_error(tmp_path):
    with pytest.raises(FileNotFoundError):
        ready(tmp_path / "drupal").check_volume()


def test_a_mounted_volume_with_a_site_is_read_and_written(mounted):
    script, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    script.check_volume()
    written = root / f".webha-ready.{socket.gethostname()}"
    assert abs(int(written.read_text().split()[0]) - time.time()) < 5
    assert {one.name for one in root.iterdir()} == {".webha-release", written.name}


def test_it_is_written_once_in_a_while_only(mounted):
    script, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    script.check_volume()
    (root / f".webha-ready.{socket.gethostname()}").unlink()
    script.check_volume()
    assert not (root / f".webha-ready.{socket.gethostname()}").exists()
    script.last_write_at -= module.WRITE_TEST_INTERVAL_SECONDS
    script.check_volume()
    assert (root / f".webha-ready.{socket.gethostname()}").exists()


def test_nothing_is_put_on_a_volume_without_a_site(mounted):
    script, root = mounted
    script.check_volume()
    assert list(root.iterdir()) == []


def test_a_volume_that_cannot_be_written_is_an_error(mounted):
    script, root = mounted
    (root / ".webha-release").write_text("sha256:x\n")
    (root / f".webha-ready.{socket.gethostname()}").mkdir()
    with pytest.raises(OSError, match="directory"):
        script.check_volume()
