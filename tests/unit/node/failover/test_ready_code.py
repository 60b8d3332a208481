"""Whether the release that runs, where it lies on this node's own disk, is there and the web server gets to it."""

import os
import stat

import pytest

from webha_node.failover import ready
from webha_node.site import layout


@pytest.fixture
def link(tmp_path, monkeypatch):
    """Above the folder of the test all is as on a node: anybody may pass."""
    real = os.stat

    def passable(path, **more):
        found = real(path, **more)
        mode = found.st_mode if str(path).startswith(str(tmp_path / "disk")) else found.st_mode | stat.S_IXOTH
        return os.stat_result((mode, *tuple(found)[1:]))

    monkeypatch.setattr(ready.os, "stat", passable)
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "disk").mkdir()
    (tmp_path / "disk/www").symlink_to("/var/www/html/drupal")
    return tmp_path / ".webha-current"


def test_code_on_the_volume_is_looked_at_with_the_volume(link):
    ready._check_current_release(str(link))
    link.symlink_to(".webha-releases/1-a")
    ready._check_current_release(str(link))


def test_code_on_this_nodes_disk_is_there_and_the_web_server_gets_to_it(link, tmp_path):
    link.symlink_to(tmp_path / "disk/release")
    with pytest.raises(ready.CheckFailedError, match="is not on this node's disk"):
        ready._check_current_release(str(link))
    (tmp_path / "disk/release").mkdir()
    ready._check_current_release(str(link))
    (tmp_path / "disk").chmod(0o700)
    with pytest.raises(ready.CheckFailedError, match=r"Apache cannot read the current release: .*/disk has mode 700"):
        ready._check_current_release(str(link))


@pytest.mark.parametrize("runs", [None, ".webha-releases/1-a", "disk/2-b-local/web"])
def test_a_web_server_that_still_begins_at_another_release_is_not_ready(link, tmp_path, runs):
    if runs:
        link.symlink_to(tmp_path / runs if runs.startswith("disk") else runs)
    (tmp_path / "disk/2-b-local/web").mkdir(parents=True)
    ready._check_current_release(str(link))
    (tmp_path / "disk/www").unlink()
    (tmp_path / "disk/www").symlink_to(tmp_path / "disk/.www/1-a-local")
    with pytest.raises(ready.CheckFailedError, match="still serves the release 1-a-local"):
        ready._check_current_release(str(link))
