"""Releases stored on each node's local disk, and the first release of an empty volume."""

import json
import os
import shutil
from types import SimpleNamespace

import pytest

from webha_node.gluster import docroot
from webha_node.site import (
    change,
    docroot_service,
    fetch,
    first_release,
    layout,
    local_releases,
    release_store,
    web_server,
)
from webha_node.web import apache

from .volume import CODE, NEW, OLD, Site, archive, tree, volume

LOCAL = f"{NEW}{layout.LOCAL_SUFFIX}"


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "www").mkdir()
    return volume(tmp_path / "www")


def place(root, release=LOCAL, **more):
    path = archive(root.parent / "a.tar.gz", release, **more)
    release_store.add_release(root, path, release, {"version": release.partition("-")[0]})
    return layout.get_release_dir(root, release)


def changed(site, new=LOCAL):
    return change.change_release(site, new, OLD, lambda _: None)


def another_node():
    shutil.rmtree(layout.LOCAL_RELEASES_DIR)


def test_local_release_is_served_from_the_nodes_disk_and_archived_on_the_shared_volume(root):
    home = place(root)
    assert home.parent == layout.LOCAL_RELEASES_DIR
    assert (root / layout.RELEASES_DIR / f"{LOCAL}.tar.gz").exists()
    assert changed(Site(root, updates=0)).phase == "done"
    assert layout.get_current_release(root) == LOCAL
    assert (root / "core/lib/Drupal.php").resolve() == home / "core/lib/Drupal.php"
    assert (home / "sites/default/settings.php").read_text() == "ours"
    assert not layout.has_flat_layout(root)


def test_site_can_switch_between_a_release_on_local_disk_and_one_on_the_shared_volume(root):
    site = Site(root, updates=0)
    place(root)
    changed(site)
    assert change.change_release(site, OLD, OLD, lambda _: None).phase == "done"
    assert (root / "index.php").read_text() == f"{OLD} index.php"
    assert changed(site).phase == "done"
    assert layout.get_current_release(root) == LOCAL


def test_second_node_unpacks_an_identical_copy_of_a_local_release_only_once(root):
    tree(root, "mine", ("modules/contrib/x/x.module",))
    home = place(root)
    before = {path.relative_to(home): path.read_bytes() for path in home.rglob("*") if path.is_file()}
    changed(Site(root, updates=0))
    another_node()
    assert local_releases.needs_local_copy(root, LOCAL)
    local_releases.ensure_local_copy(root, LOCAL)
    assert {path.relative_to(home): path.read_bytes() for path in home.rglob("*") if path.is_file()} == before
    assert not local_releases.needs_local_copy(root, LOCAL)
    (home / "index.php").write_text("as it is")
    local_releases.ensure_local_copy(root, LOCAL)
    assert (home / "index.php").read_text() == "as it is"


def test_partly_unpacked_release_on_the_local_disk_is_unpacked_again(root):
    home = place(root)
    (layout.LOCAL_RELEASES_DIR / f"{LOCAL}.json").unlink()
    (home / "index.php").unlink()
    local_releases.ensure_local_copy(root, LOCAL)
    assert (home / "index.php").exists()


def test_local_release_whose_archive_is_missing_from_the_shared_volume_is_an_error(root):
    place(root)
    another_node()
    local_releases.get_archive_path(root, LOCAL).unlink()
    assert not local_releases.needs_local_copy(root, LOCAL)
    with pytest.raises(layout.LayoutError, match="is not on this node's disk: run tasks/site"):
        local_releases.ensure_local_copy(root, LOCAL)


def test_corrupt_release_archive_leaves_no_files_on_the_local_disk(root):
    place(root)
    another_node()
    local_releases.get_archive_path(root, LOCAL).write_text("broken")
    with pytest.raises(layout.LayoutError, match="tar of a release failed"):
        local_releases.ensure_local_copy(root, LOCAL)
    assert [one.name for one in layout.LOCAL_RELEASES_DIR.iterdir()] == [".lock"]


def test_removing_a_local_release_deletes_it_from_the_disk_and_the_shared_volume(root):
    place(root)
    release_store.remove_release(root, LOCAL)
    assert list(layout.LOCAL_RELEASES_DIR.iterdir()) == []
    assert list((root / layout.RELEASES_DIR).iterdir()) == []


@pytest.fixture
def empty(root, monkeypatch):
    monkeypatch.setattr(shutil, "chown", lambda *_, **__: None)
    shutil.rmtree(root)
    (root / layout.RELEASES_DIR).mkdir(parents=True)
    return root


SITES = (*CODE, "sites/default/settings.php", "sites/default/files/a.png")


@pytest.mark.parametrize("release", [NEW, LOCAL])
@pytest.mark.parametrize("docroot", ["", "web"])
def test_first_release_on_an_empty_volume_is_served_with_shared_settings_and_uploads(empty, release, docroot):
    place(empty, release, names=SITES, docroot=docroot)
    first_release.activate_first_release(empty, release)
    assert (empty / "index.php").read_text() == f"{release} index.php"
    settings = empty / "sites/default/settings.php"
    assert settings.read_text() == f"{release} sites/default/settings.php"
    assert settings.stat().st_mode & 0o777 == 0o640
    assert not (empty / "sites").is_symlink()
    served = layout.get_release_dir(empty, release) / docroot
    assert (served / "sites/default/files/a.png").resolve() == empty / "sites/default/files/a.png"
    assert json.loads((empty / layout.RELEASE_MARKER_FILE).read_text())["version"] == "11.2.10"
    assert not (empty / first_release.STAGING_DIR).exists()


def test_interrupted_activation_of_the_first_release_can_be_resumed(empty, monkeypatch):
    place(empty, names=SITES)
    with monkeypatch.context() as patch:
        patch.setattr(layout, "switch_release", lambda *_: (_ for _ in ()).throw(OSError("cut")))
        with pytest.raises(OSError, match="cut"):
            first_release.activate_first_release(empty, LOCAL)
    assert (empty / first_release.STAGING_DIR).is_dir()
    assert not (empty / layout.RELEASE_MARKER_FILE).exists()
    first_release.activate_first_release(empty, LOCAL)
    assert layout.get_current_release(empty) == LOCAL


@pytest.mark.parametrize(
    ("begun", "words"),
    [(False, "during this run: robots.txt"), (True, "already exists")],
)
def test_first_release_is_refused_if_an_unmanaged_file_in_the_docroot_is_in_the_way(empty, begun, words):
    place(empty)
    (empty / "robots.txt").write_text("mine")
    if begun:
        (empty / first_release.STAGING_DIR).mkdir()
    with pytest.raises(layout.LayoutError, match=words):
        first_release.activate_first_release(empty, LOCAL)
    assert (empty / "robots.txt").read_text() == "mine"
    assert not os.path.lexists(empty / layout.CURRENT_LINK)


def test_first_release_half_installed_by_version_0_3_is_installed_again(empty):
    """Version 0.3 unpacked into the staging folder, marked it complete, and moved the entries one by one."""
    place(empty)
    staging = empty / first_release.STAGING_DIR
    tree(staging, "former", ("index.php", "vendor/autoload.php", ".complete"))
    tree(empty, "former", ("core/lib/Drupal.php", "robots.txt", "autoload.php"))
    first_release.activate_first_release(empty, LOCAL)
    assert (empty / "core/lib/Drupal.php").read_text() == f"{LOCAL} core/lib/Drupal.php"
    assert (empty / "robots.txt").is_symlink()
    assert not staging.exists()


def test_local_release_is_world_readable_even_if_unpacked_with_a_strict_umask(root):
    place(root)
    another_node()
    before = os.umask(0o077)
    try:
        local_releases.ensure_local_copy(root, LOCAL)
    finally:
        os.umask(before)
    for path in (
        layout.LOCAL_RELEASES_DIR,
        layout.LOCAL_RELEASES_DIR / LOCAL,
        layout.LOCAL_RELEASES_DIR / LOCAL / "core",
    ):
        assert path.stat().st_mode & 0o777 == 0o755


def test_local_copy_of_a_release_with_the_same_name_but_another_checksum_is_outdated(root):
    """The node was offline while the release was removed and added again with other modules."""
    home = place(root)
    before = json.loads((layout.LOCAL_RELEASES_DIR / f"{LOCAL}.json").read_text())
    layout.write_release_metadata(
        root, LOCAL, layout.read_release_metadata(root, LOCAL) | {local_releases.CHECKSUM_KEY: "another"}
    )
    assert not local_releases.is_on_local_disk(root, LOCAL)
    assert local_releases.needs_local_copy(root, LOCAL)
    layout.write_release_metadata(root, LOCAL, layout.read_release_metadata(root, LOCAL) | before)
    assert local_releases.is_on_local_disk(root, LOCAL)
    assert home.exists()


def test_release_archive_and_its_bundled_settings_are_accessible_only_to_root(root):
    home = place(root, names=(*CODE, "sites/default/settings.php"))
    assert (home / layout.BUNDLED_SHARED_DIR).stat().st_mode & 0o777 == 0o700
    assert local_releases.get_archive_path(root, LOCAL).stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("name", ["../x", "a/b", ".x-local", "/etc"])
def test_release_name_with_a_slash_or_leading_dot_is_rejected(root, name):
    with pytest.raises(layout.LayoutError, match="is not a valid name of a release"):
        layout.get_release_dir(root, name)


def test_sites_folder_bundled_in_a_release_archive_is_not_served(root):
    place(root, names=(*CODE, "sites/default/default.settings.php"))
    changed(Site(root, updates=0))
    assert (layout.get_release_dir(root, LOCAL) / layout.BUNDLED_SHARED_DIR).is_dir()
    assert not os.path.lexists(root / layout.BUNDLED_SHARED_DIR)


def test_unpacking_a_local_release_records_progress_and_fails_on_a_damaged_archive(root, monkeypatch):
    place(root)
    another_node()
    written = []
    monkeypatch.setattr(
        local_releases, "PROGRESS_FILE", SimpleNamespace(write_text=written.append, unlink=lambda **_: None)
    )
    local_releases.ensure_local_copy(root, LOCAL)
    assert written == ["100"]
    another_node()
    local_releases.get_archive_path(root, LOCAL).write_bytes(b"no archive" * 500_000)
    with pytest.raises(layout.LayoutError, match="tar of a release failed: gzip"):
        local_releases.ensure_local_copy(root, LOCAL)
    assert not local_releases.is_on_local_disk(root, LOCAL)


@pytest.mark.parametrize("fetching", [False, True])
def test_mount_service_starts_a_separate_systemd_unit_to_unpack_a_missing_release(root, monkeypatch, fetching):
    monkeypatch.setattr(web_server, "SERVED_RELEASE_FILE", root.parent / "note")
    monkeypatch.setattr(apache, "APACHE_PID_FILE", root.parent / "no-apache")
    place(root)
    changed(Site(root, updates=0))
    another_node()
    commands = []

    def run(*words, **_):
        commands.append(words)
        return SimpleNamespace(returncode=3 if "is-active" in words and not fetching else 0, stderr="")

    keeper = docroot.DocrootKeeper(
        docroot.Values("fs_ha", "/gluster", str(root), "site.mount", "10.0.0.250", {}, "web1")
    )
    keeper.run_command, keeper.is_mounted = run, lambda: True
    docroot_service.switch_to_current_release(keeper)
    assert not local_releases.is_on_local_disk(root, LOCAL)
    assert [words[-1] for words in commands if words[0] == "systemd-run"] == ([] if fetching else ["release"])
    fetch.main(fetch.Values(str(root)))
    assert local_releases.is_on_local_disk(root, LOCAL)
