"""The readiness check that the current release exists on the node's own disk and that Apache can read it."""

import os
import stat

import pytest

from webha_node.failover import ready
from webha_node.site import layout


@pytest.fixture
def link(tmp_path, monkeypatch):
    """Return the path of the release link. The test directory's parents appear world-searchable, as on a node."""
    real_stat = os.stat

    def stat_with_open_parents(path, **kwargs):
        result = real_stat(path, **kwargs)
        mode = result.st_mode if str(path).startswith(str(tmp_path / "disk")) else result.st_mode | stat.S_IXOTH
        return os.stat_result((mode, *tuple(result)[1:]))

    monkeypatch.setattr(ready.os, "stat", stat_with_open_parents)
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "disk").mkdir()
    (tmp_path / "disk/www").symlink_to("/var/www/html/drupal")
    return tmp_path / ".webha-current"


def test_site_code_health_check_passes_if_no_site_release_is_active_or_it_is_on_the_gluster_volume(link):
    ready._check_current_release(str(link))
    link.symlink_to(".webha-releases/1-a")
    ready._check_current_release(str(link))


def test_health_check_fails_if_the_site_code_is_missing_from_the_local_disk_or_unreadable_for_apache(link, tmp_path):
    link.symlink_to(tmp_path / "disk/release")
    with pytest.raises(ready.CheckFailedError, match="is not on this node's disk"):
        ready._check_current_release(str(link))
    (tmp_path / "disk/release").mkdir()
    ready._check_current_release(str(link))
    (tmp_path / "disk").chmod(0o700)
    with pytest.raises(ready.CheckFailedError, match=r"Apache cannot read the current release: .*/disk has mode 700"):
        ready._check_current_release(str(link))


@pytest.mark.parametrize("release", [None, ".webha-releases/1-a", "disk/2-b-local/web"])
def test_health_check_fails_while_apache_serves_a_site_release_other_than_the_current_one(link, tmp_path, release):
    if release:
        link.symlink_to(tmp_path / release if release.startswith("disk") else release)
    (tmp_path / "disk/2-b-local/web").mkdir(parents=True)
    ready._check_current_release(str(link))
    (tmp_path / "disk/www").unlink()
    (tmp_path / "disk/www").symlink_to(tmp_path / "disk/.www/1-a-local")
    with pytest.raises(ready.CheckFailedError, match="still serves the release 1-a-local"):
        ready._check_current_release(str(link))
