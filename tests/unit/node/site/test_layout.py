"""Releases: unpacking, switching, the owner's files, and never serving a mix of two releases."""

import errno
import json
import os

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha_node.site import layout, native_tar, release_store
from webha_node.site.layout import LayoutError

from . import volume
from .volume import CODE, OLD, PowerLoss, create_volume, write_archive, write_tree

NEW = f"{volume.NEW}{layout.LOCAL_SUFFIX}"


@pytest.fixture
def root(tmp_path):
    (tmp_path / "www").mkdir()
    return create_volume(tmp_path / "www")


def add_release(root, tmp_path, release=NEW, **kwargs):
    release_store.add_release(
        root, write_archive(tmp_path / "a.tar.gz", release, **kwargs), release, {"version": release}
    )
    return layout.get_release_dir(root, release)


def test_unpacking_a_new_site_release_does_not_change_the_served_site(root, tmp_path):
    release_dir = add_release(root, tmp_path)
    assert layout.has_flat_layout(root)
    assert (root / "index.php").read_text().startswith(OLD)
    assert (release_dir / "sites").resolve() == root / "sites"
    assert [path for path in release_dir.rglob("*") if not path.is_symlink() and path.stat().st_mode & 0o022] == []


def test_already_unpacked_site_release_is_not_unpacked_again(root, tmp_path):
    release_dir = add_release(root, tmp_path)
    (release_dir / "index.php").write_text("as it is")
    add_release(root, tmp_path)
    assert (release_dir / "index.php").read_text() == "as it is"


def test_partly_unpacked_site_release_is_unpacked_again(root, tmp_path):
    release_dir = add_release(root, tmp_path)
    (release_dir / "core/lib/Drupal.php").unlink()
    (root / layout.RELEASES_DIR / f"{NEW}.json").unlink()
    add_release(root, tmp_path)
    assert (release_dir / "core/lib/Drupal.php").exists()


def test_site_release_that_does_not_fit_on_the_disk_leaves_no_partial_files(root, disk, tmp_path, monkeypatch):
    def fail_with_full_disk(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(native_tar, "normalize_modes", fail_with_full_disk)
    with pytest.raises(LayoutError, match=r"could not be unpacked in .*: No space left on device"):
        release_store.add_release(root, write_archive(tmp_path / "new.tar.gz", NEW), NEW, {})
    assert not [path for path in (*disk.iterdir(), *(root / layout.RELEASES_DIR).iterdir()) if NEW in path.name]


@pytest.mark.parametrize("docroot", ["web", "docroot"])
def test_composer_project_is_served_from_its_web_or_docroot_folder(root, tmp_path, docroot):
    write_archive(tmp_path / "a.tar.gz", NEW, docroot=docroot)
    add_release(root, tmp_path, docroot=docroot)
    layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
    layout.switch_release(root, NEW)
    assert (root / "index.php").read_text() == f"{NEW} index.php"
    assert (layout.get_release_dir(root, NEW) / docroot / "sites").resolve() == root / "sites"


def test_site_archive_without_index_php_is_refused(root, tmp_path):
    with pytest.raises(layout.LayoutError, match=r"no index\.php, neither"):
        add_release(root, tmp_path, names=("readme.txt",))
    assert layout.has_flat_layout(root)


@pytest.mark.parametrize(
    "links",
    [
        {"x": "/etc/passwd"},
        {"core/x": "../../y"},
        {"x": ".."},
        {"p/q/d": "../..", "x": "p/q/d/../../../secret"},
        {"x": "p/q/d/../../../secret", "p/q/d": "../.."},
    ],
)
def test_site_archive_with_symlinks_that_point_outside_it_is_refused(root, tmp_path, links):
    with pytest.raises(layout.LayoutError, match="leads out of it"):
        add_release(root, tmp_path, links=links)


def test_symlinks_that_point_inside_the_site_archive_are_kept_when_it_is_unpacked(root, tmp_path):
    release_dir = add_release(root, tmp_path, links={"vendor/bin/drush": "../autoload.php"})
    assert (release_dir / "vendor/bin/drush").read_text() == f"{NEW} vendor/autoload.php"


def test_user_added_file_in_the_docroot_survives_a_switch_to_another_site_release(root, tmp_path):
    (root / "google1.html").write_text("proof")
    add_release(root, tmp_path)
    layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
    layout.switch_release(root, NEW)
    assert (root / "google1.html").read_text() == "proof"
    assert not (root / "google1.html").is_symlink()


def test_switching_site_releases_does_not_overwrite_a_robots_txt_that_the_user_replaced(root, tmp_path):
    add_release(root, tmp_path)
    layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
    (root / "robots.txt").unlink()
    (root / "robots.txt").write_text("mine")
    layout.switch_release(root, NEW)
    assert (root / "robots.txt").read_text() == "mine"


def test_drupal_modules_copied_into_a_new_site_release_lose_world_write_and_setuid_bits(root, tmp_path):
    """Modules are code: only the owner may write them, and none is setuid or setgid."""
    write_tree(root, "mine", ("modules/x/x.module", "modules/x/bin/x"))
    (root / "modules/x").chmod(0o777)
    (root / "modules/x/bin/x").chmod(0o6777)
    release_dir = add_release(root, tmp_path)
    assert (release_dir / "modules/x").stat().st_mode & 0o7777 == 0o755
    assert (release_dir / "modules/x/bin/x").stat().st_mode & 0o7777 == 0o755
    assert (release_dir / "modules/x/x.module").stat().st_mode & 0o7777 == 0o644


def test_drupal_core_update_carries_over_the_installed_modules_and_themes(root, tmp_path):
    write_tree(root, "mine", ("modules/contrib/x/x.module", "themes/y/y.theme"))
    release_dir = add_release(root, tmp_path)
    assert (release_dir / "modules/contrib/x/x.module").read_text().startswith("mine")
    assert (release_dir / "themes/y/y.theme").exists()


def test_site_release_with_its_own_drupal_modules_does_not_inherit_those_of_the_previous_one(root, tmp_path):
    write_tree(root, "mine", ("modules/contrib/x/x.module",))
    release_dir = add_release(root, tmp_path, names=(*CODE, "modules/contrib/z/z.module"))
    assert not (release_dir / "modules/contrib/x").exists()


def test_file_that_only_one_site_release_has_is_served_only_while_that_release_is_active(root, tmp_path):
    add_release(root, tmp_path, names=(*CODE, "new.txt"))
    layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
    layout.switch_release(root, NEW)
    assert (root / "new.txt").read_text() == f"{NEW} new.txt"
    layout.switch_release(root, OLD)
    assert not os.path.lexists(root / "new.txt")
    assert json.loads((root / layout.RELEASE_MARKER_FILE).read_text())["version"] == "11.1.9"


def test_real_directory_in_place_of_the_symlink_to_the_current_site_release_is_an_error(root):
    (root / layout.CURRENT_LINK).mkdir()
    with pytest.raises(layout.LayoutError, match="is not a link from pyinfra-webha"):
        layout.get_current_release(root)


@given(st.integers(0, 40))
@settings(deadline=None)
def test_move_of_site_code_into_a_release_folder_resumes_after_an_interruption_at_any_rename(tmp_path_factory, moves):
    """Meanwhile the old release is served, with at most one top-level entry missing."""
    path = tmp_path_factory.mktemp("v")
    (path / "www").mkdir()
    root = create_volume(path / "www")
    add_release(root, path)
    moves_left = [moves]

    def rename(old, new, real=os.rename):
        if moves_left[0] == 0:
            raise PowerLoss
        moves_left[0] -= 1
        return real(old, new)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "rename", rename)
        try:
            layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
        except PowerLoss:
            assert layout.has_flat_layout(root) or not (root / layout.CURRENT_LINK).exists()
    missing = [name for name in CODE if not (root / name).exists()]
    assert len({name.split("/")[0] for name in missing}) <= 1
    if layout.has_flat_layout(root):
        layout.move_flat_code_to_release(
            root, layout.get_current_release(root) or OLD, layout.list_served_names(root, NEW)
        )
    assert all((root / name).read_text() == f"{OLD} {name}" for name in CODE)
    assert not layout.has_flat_layout(root)
    assert list(root.glob(".webha-new*")) == []


def test_old_site_release_is_removed_with_its_database_dump_but_removing_the_active_one_is_refused(root, tmp_path):
    add_release(root, tmp_path)
    layout.move_flat_code_to_release(root, OLD, layout.list_served_names(root, NEW))
    layout.switch_release(root, NEW)
    (root / layout.RELEASES_DIR / f"{OLD}.sql.gz").write_text("dump")
    release_store.remove_release(root, OLD)
    assert [path.name for path in (root / layout.RELEASES_DIR).iterdir() if OLD in path.name] == []
    assert (root / "sites/default/settings.php").read_text() == "ours"
    with pytest.raises(layout.LayoutError, match="runs"):
        release_store.remove_release(root, NEW)
