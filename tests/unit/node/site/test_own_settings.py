"""A site's own settings and names do not pass to another site, and a restore keeps the current password."""

import shutil
import tarfile
from pathlib import Path

import pytest

from webha_node.backup import file_restore
from webha_node.site import first_release, layout, own_settings, release_store, shared_changes
from webha_node.site.apps import WORDPRESS
from webha_node.site.model import Site
from webha_node.site_copy.data import rewrite_style_sheets
from webha_node.site_copy.release import copy_release

from ..backup.test_staging import read_files, restore_directory, restore_path, write_files
from .volume import store_release

CODE = {"index.php": "<?php", WORDPRESS.sign: "<?php", "wp-config-sample.php": "sample"}
MANAGED = "<?php\n// Written by pyinfra-webha\n"


@pytest.fixture
def deploy(tmp_path, monkeypatch):
    """A function that gives a new site its first release, and returns the site and the settings left out."""
    monkeypatch.setattr(shutil, "chown", lambda *_, **__: None)

    def deploy_site(name: str, files: dict[str, str], without_settings: bool = False) -> tuple[Site, list[str]]:
        root, archive = tmp_path / ".webha-further" / name, tmp_path / f"{name}.tar"
        with tarfile.open(archive, "w") as tar:
            tar.add(write_files(tmp_path / name, CODE | files), "site")
        store_release(root, archive, f"{name}-1", {})
        return Site(str(root), "", "", ""), first_release.activate_first_release(root, f"{name}-1", without_settings)

    return deploy_site


@pytest.mark.parametrize("live_files", [{".env": "KEY=live"}, {}])
def test_promoted_release_has_the_code_of_staging_and_the_env_file_of_the_live_site(deploy, capsys, live_files):
    live, _ = deploy("shop", live_files)
    staging, _ = deploy("test", {".env": "KEY=test", ".env.example": "KEY=", "new.php": "new"})
    name = copy_release(Path(staging.root), "test-1", live, staging.name)
    files = read_files(layout.get_release_dir(Path(live.root), name))
    assert files == CODE | live_files | {".env.example": "KEY=", "new.php": "new"}
    assert "the settings in .env differ in the code of test, and were not copied" in capsys.readouterr().out
    assert name != "test-1"  # an update from staging's source must not take this release for its own
    layout.switch_release(Path(live.root), name)
    assert copy_release(Path(staging.root), "test-1", live, staging.name) == name


def test_update_after_a_promotion_is_compared_with_the_settings_file_of_the_sites_own_code(deploy, tmp_path):
    live, _ = deploy("shop", {"wp-config.local.php": "in the code"})
    staging, _ = deploy("test", {"wp-config.local.php": "of staging", "new.php": "new"})
    root = Path(live.root)
    (root / ".webha-site/wp-config.local.php").write_text("edited on the volume")
    promoted = copy_release(Path(staging.root), "test-1", live, staging.name)
    bundled = layout.get_release_dir(root, promoted) / layout.BUNDLED_SHARED_DIR
    assert (read_files(bundled), bundled.stat().st_mode & 0o777) == ({"wp-config.local.php": "in the code"}, 0o700)
    for release, archive in (("same-local", "shop.tar"), ("changed-local", "test.tar")):
        release_store.add_release(root, tmp_path / archive, release, {})
        assert bool(shared_changes.list_ineffective_changes(root, promoted, release)) == (release == "changed-local")


def test_first_deploy_of_staging_leaves_out_the_live_settings_and_names_those_in_the_code(deploy):
    files = {"wp-config.local.php": "<?php define('KEY', 'live');", ".env": "KEY=live"}
    (live, _), (staging, left_out) = deploy("shop", files), deploy("test", files, without_settings=True)
    assert Path(live.root, "wp-config.local.php").exists()
    assert not Path(staging.root, "wp-config.local.php").exists()
    assert left_out == [f"{staging.root}/.webha-site/wp-config.local.php"]
    assert own_settings.list_identical_files(Path(staging.root), Path(live.root)) == [".env"]


def test_generated_style_sheets_name_the_copys_host(tmp_path):
    text = 'a{background:url("https://%s/a.png")} b{background:url(//test.example.org.uk/b.png)}'
    write_files(tmp_path, dict.fromkeys(("elementor/css/post-7.css", "invoice.txt"), text % "test.example.org"))
    rewrite_style_sheets(tmp_path, ["test.example.org"], "shop.example.org")
    assert read_files(tmp_path) == {
        "elementor/css/post-7.css": text % "shop.example.org",
        "invoice.txt": text % "test.example.org",
    }


def test_restore_keeps_the_current_password_and_only_a_full_one_reverts_the_owners_settings(tmp_path):
    old = {"wp-config.php": f"{MANAGED}old", "wp-config.local.php": "old", "uploads/settings.php": "old"}
    new = {name: text.replace("old", "newer") for name, text in old.items()}
    point = write_files(tmp_path / "point/.webha-site", old).parent
    shared = write_files(tmp_path / "root/.webha-site", new)
    restore_directory(point, shared.parent, WORDPRESS)
    assert read_files(shared) == new | {"uploads/settings.php": "old"}
    file_restore.keep_managed_settings(point, shared.parent, WORDPRESS)
    restore_directory(point, shared.parent)
    assert read_files(shared) == old | {"wp-config.php": new["wp-config.php"]}


def test_upload_is_restored_by_its_url_path_and_its_deleted_folder_gets_its_former_mode(tmp_path):
    point = write_files(tmp_path / "point", {".webha-site/uploads/2026/a.png": "image"})
    root = write_files(tmp_path / "root", {".webha-site/uploads/b.png": "other"})
    path = file_restore.locate_on_volume("/wp-content/uploads/2026/a.png", root, WORDPRESS)
    (point / path).parent.chmod(0o770)
    restore_path(point, root, path)
    assert (root / path).read_text() == "image"
    assert (root / path).parent.stat().st_mode & 0o777 == 0o770


def test_missing_settings_return_with_the_uploads_only_if_the_site_has_lost_its_main_settings_file(tmp_path):
    files = {".webha-site/wp-config.local.php": "own", ".webha-site/wp-config.php": MANAGED}
    point, root = write_files(tmp_path / "point", files), write_files(tmp_path / "root", {WORDPRESS.settings: "new"})
    assert file_restore.restore_lost_settings(point, root, WORDPRESS) == []
    (root / WORDPRESS.settings).unlink()
    assert file_restore.restore_lost_settings(point, root, WORDPRESS) == list(files)
    assert read_files(root) == files
