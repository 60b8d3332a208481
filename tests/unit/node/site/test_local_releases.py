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

from .volume import CODE, NEW, OLD, FakeSite, create_volume, write_archive, write_tree

LOCAL = f"{NEW}{layout.LOCAL_SUFFIX}"


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    (tmp_path / "www").mkdir()
    return create_volume(tmp_path / "www")


def add_release(root, release=LOCAL, **kwargs):
    path = write_archive(root.parent / "a.tar.gz", release, **kwargs)
    release_store.add_release(root, path, release, {"version": release.partition("-")[0]})
    return layout.get_release_dir(root, release)


def update_site(site, new=LOCAL):
    return change.change_release(site, new, OLD, lambda _: None)


def clear_local_disk():
    shutil.rmtree(layout.LOCAL_RELEASES_DIR)


def test_site_release_is_served_from_the_nodes_local_disk_while_its_archive_is_on_the_shared_volume(root):
    release_dir = add_release(root)
    assert release_dir.parent == layout.LOCAL_RELEASES_DIR
    assert (root / layout.RELEASES_DIR / f"{LOCAL}.tar.gz").exists()
    assert update_site(FakeSite(root, updates=0)).phase == "done"
    assert layout.get_current_release(root) == LOCAL
    assert (root / "core/lib/Drupal.php").resolve() == release_dir / "core/lib/Drupal.php"
    assert (release_dir / "sites/default/settings.php").read_text() == "ours"
    assert not layout.has_flat_layout(root)


def test_site_can_switch_between_a_release_on_local_disk_and_one_on_the_shared_volume(root):
    site = FakeSite(root, updates=0)
    add_release(root)
    update_site(site)
    assert change.change_release(site, OLD, OLD, lambda _: None).phase == "done"
    assert (root / "index.php").read_text() == f"{OLD} index.php"
    assert update_site(site).phase == "done"
    assert layout.get_current_release(root) == LOCAL


def test_second_node_unpacks_an_identical_copy_of_the_site_code_to_its_own_disk_only_once(root):
    write_tree(root, "mine", ("modules/contrib/x/x.module",))
    release_dir = add_release(root)
    before = {path.relative_to(release_dir): path.read_bytes() for path in release_dir.rglob("*") if path.is_file()}
    update_site(FakeSite(root, updates=0))
    clear_local_disk()
    assert local_releases.needs_local_copy(root, LOCAL)
    local_releases.ensure_local_copy(root, LOCAL)
    assert {
        path.relative_to(release_dir): path.read_bytes() for path in release_dir.rglob("*") if path.is_file()
    } == before
    assert not local_releases.needs_local_copy(root, LOCAL)
    (release_dir / "index.php").write_text("as it is")
    local_releases.ensure_local_copy(root, LOCAL)
    assert (release_dir / "index.php").read_text() == "as it is"


def test_partly_unpacked_site_release_on_the_local_disk_is_unpacked_again(root):
    release_dir = add_release(root)
    (layout.LOCAL_RELEASES_DIR / f"{LOCAL}.json").unlink()
    (release_dir / "index.php").unlink()
    local_releases.ensure_local_copy(root, LOCAL)
    assert (release_dir / "index.php").exists()


def test_unpacking_site_code_to_the_local_disk_fails_if_its_archive_is_missing_from_the_shared_volume(root):
    add_release(root)
    clear_local_disk()
    local_releases.get_archive_path(root, LOCAL).unlink()
    assert not local_releases.needs_local_copy(root, LOCAL)
    with pytest.raises(layout.LayoutError, match="is not on this node's disk: run tasks/site"):
        local_releases.ensure_local_copy(root, LOCAL)


def test_unpacking_a_corrupt_site_archive_leaves_no_files_on_the_local_disk(root):
    add_release(root)
    clear_local_disk()
    local_releases.get_archive_path(root, LOCAL).write_text("broken")
    with pytest.raises(layout.LayoutError, match="tar could not unpack a release of the site"):
        local_releases.ensure_local_copy(root, LOCAL)
    assert [path.name for path in layout.LOCAL_RELEASES_DIR.iterdir()] == [".lock"]


def test_removing_a_site_release_deletes_it_from_both_the_local_disk_and_the_shared_volume(root):
    add_release(root)
    release_store.remove_release(root, LOCAL)
    assert [path.name for path in layout.LOCAL_RELEASES_DIR.iterdir()] == [".lock"]
    assert [path.name for path in (root / layout.RELEASES_DIR).iterdir()] == ["removed.txt"]


@pytest.fixture
def empty_volume(root, monkeypatch):
    monkeypatch.setattr(shutil, "chown", lambda *_, **__: None)
    shutil.rmtree(root)
    (root / layout.RELEASES_DIR).mkdir(parents=True)
    return root


CODE_WITH_SITES = (*CODE, "sites/default/settings.php", "sites/default/files/a.png")


@pytest.mark.parametrize("docroot", ["", "web"])
def test_first_site_deploy_on_an_empty_volume_serves_the_code_with_shared_settings_and_uploads(empty_volume, docroot):
    release = LOCAL
    add_release(empty_volume, release, names=CODE_WITH_SITES, docroot=docroot)
    first_release.activate_first_release(empty_volume, release)
    assert (empty_volume / "index.php").read_text() == f"{release} index.php"
    settings = empty_volume / "sites/default/settings.php"
    assert settings.read_text() == f"{release} sites/default/settings.php"
    assert settings.stat().st_mode & 0o777 == 0o640
    assert not (empty_volume / "sites").is_symlink()
    served = layout.get_release_dir(empty_volume, release) / docroot
    assert (served / "sites/default/files/a.png").resolve() == empty_volume / "sites/default/files/a.png"
    assert json.loads((empty_volume / layout.RELEASE_MARKER_FILE).read_text())["version"] == "11.2.10"
    assert not (empty_volume / first_release.STAGING_DIR).exists()


def test_interrupted_activation_of_the_first_site_release_can_be_resumed(empty_volume, monkeypatch):
    add_release(empty_volume, names=CODE_WITH_SITES)
    with monkeypatch.context() as patch:
        patch.setattr(layout, "switch_release", lambda *_: (_ for _ in ()).throw(OSError("cut")))
        with pytest.raises(OSError, match="cut"):
            first_release.activate_first_release(empty_volume, LOCAL)
    assert (empty_volume / first_release.STAGING_DIR).is_dir()
    assert not (empty_volume / layout.RELEASE_MARKER_FILE).exists()
    first_release.activate_first_release(empty_volume, LOCAL)
    assert layout.get_current_release(empty_volume) == LOCAL


@pytest.mark.parametrize(
    ("is_staged", "message"),
    [(False, "during this run: robots.txt"), (True, "already exists")],
)
def test_first_site_deploy_is_refused_if_it_would_overwrite_a_users_file_in_the_docroot(
    empty_volume, is_staged, message
):
    add_release(empty_volume)
    (empty_volume / "robots.txt").write_text("mine")
    if is_staged:
        (empty_volume / first_release.STAGING_DIR).mkdir()
    with pytest.raises(layout.LayoutError, match=message):
        first_release.activate_first_release(empty_volume, LOCAL)
    assert (empty_volume / "robots.txt").read_text() == "mine"
    assert not os.path.lexists(empty_volume / layout.CURRENT_LINK)


def test_site_code_on_the_local_disk_is_world_readable_even_if_unpacked_with_a_strict_umask(root):
    add_release(root)
    clear_local_disk()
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


def test_local_copy_of_a_site_release_counts_as_outdated_if_its_checksum_differs_from_the_archives(root):
    """The node was offline while the release was removed and added again with other modules."""
    release_dir = add_release(root)
    before = json.loads((layout.LOCAL_RELEASES_DIR / f"{LOCAL}.json").read_text())
    layout.write_release_metadata(
        root, LOCAL, layout.read_release_metadata(root, LOCAL) | {local_releases.CHECKSUM_KEY: "another"}
    )
    assert not local_releases.is_on_local_disk(root, LOCAL)
    assert local_releases.needs_local_copy(root, LOCAL)
    layout.write_release_metadata(root, LOCAL, layout.read_release_metadata(root, LOCAL) | before)
    assert local_releases.is_on_local_disk(root, LOCAL)
    assert release_dir.exists()


def test_stored_site_archive_and_the_settings_it_contains_are_accessible_only_to_root(root):
    release_dir = add_release(root, names=(*CODE, "sites/default/settings.php"))
    assert (release_dir / layout.BUNDLED_SHARED_DIR).stat().st_mode & 0o777 == 0o700
    assert local_releases.get_archive_path(root, LOCAL).stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("name", ["../x", "a/b", ".x-local", "/etc"])
def test_site_release_name_with_a_slash_or_leading_dot_is_rejected(root, name):
    with pytest.raises(layout.LayoutError, match="is not a valid name of a release"):
        layout.get_release_dir(root, name)


def test_drupal_sites_directory_shipped_in_the_code_archive_is_kept_out_of_the_docroot(root):
    add_release(root, names=(*CODE, "sites/default/default.settings.php"))
    update_site(FakeSite(root, updates=0))
    assert (layout.get_release_dir(root, LOCAL) / layout.BUNDLED_SHARED_DIR).is_dir()
    assert not os.path.lexists(root / layout.BUNDLED_SHARED_DIR)


def test_unpacking_site_code_to_the_local_disk_records_progress_and_fails_on_a_damaged_archive(root, monkeypatch):
    add_release(root)
    clear_local_disk()
    written = []
    monkeypatch.setattr(
        local_releases, "PROGRESS_FILE", SimpleNamespace(write_text=written.append, unlink=lambda **_: None)
    )
    local_releases.ensure_local_copy(root, LOCAL)
    assert written == ["100"]
    clear_local_disk()
    local_releases.get_archive_path(root, LOCAL).write_bytes(b"no archive" * 500_000)
    with pytest.raises(layout.LayoutError, match="tar could not unpack a release of the site: gzip"):
        local_releases.ensure_local_copy(root, LOCAL)
    assert not local_releases.is_on_local_disk(root, LOCAL)


@pytest.mark.parametrize("fetching", [False, True])
def test_site_code_missing_from_the_local_disk_is_unpacked_by_a_separate_systemd_unit(root, monkeypatch, fetching):
    monkeypatch.setattr(web_server, "SERVED_RELEASE_FILE", root.parent / "note")
    monkeypatch.setattr(apache, "APACHE_PID_FILE", root.parent / "no-apache")
    add_release(root)
    update_site(FakeSite(root, updates=0))
    clear_local_disk()
    commands = []

    def run(*command, **_):
        commands.append(command)
        return SimpleNamespace(returncode=3 if "is-active" in command and not fetching else 0, stderr="")

    keeper = docroot.DocrootKeeper(
        docroot.Values("fs_ha", "/gluster", str(root), "site.mount", "10.0.0.250", {}, "web1")
    )
    keeper.run_command, keeper.is_mounted = run, lambda: True
    docroot_service.switch_to_current_release(keeper)
    assert not local_releases.is_on_local_disk(root, LOCAL)
    assert [command[-1] for command in commands if command[0] == "systemd-run"] == ([] if fetching else ["release"])
    fetch.main(fetch.Values(str(root)))
    assert local_releases.is_on_local_disk(root, LOCAL)
