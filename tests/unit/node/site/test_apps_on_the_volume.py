"""WordPress and plain PHP sites keep their shared files in .webha-site, and every release links to them."""

import json

import pytest

from webha_node.site import apps, first_release, layout
from webha_node.site.transfer import exporter, importer

from .volume import store_release, write_archive

CODE = (
    "index.php",
    "wp-settings.php",
    "wp-admin/index.php",
    "wp-includes/version.php",
    "wp-content/themes/a/style.css",
)
OLD, NEW = "6.8.3-aaaaaaaa", "6.8.4-bbbbbbbb"


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    monkeypatch.setattr(first_release.shutil, "chown", lambda *_, **__: None)
    for folder in ("www", "www/.webha-releases", "disk"):
        (tmp_path / folder).mkdir()
    return tmp_path / "www"


def install_first_release(root, release, names, extra_names=()):
    path = write_archive(root.parent / f"{release}.tar.gz", release, (*names, *extra_names))
    store_release(root, path, release, {"checksum": release, "version": release})
    first_release.activate_first_release(root, release)


@pytest.mark.parametrize("local", ["", layout.LOCAL_SUFFIX])
def test_wordpress_settings_and_uploads_are_shared_by_all_site_releases(root, local):
    install_first_release(root, OLD + local, CODE, ("wp-config.php", "wp-content/uploads/2026/a.png"))
    shared = root / ".webha-site"
    assert sorted(path.name for path in shared.iterdir()) == ["uploads"]
    assert (root / "wp-content/uploads/2026/a.png").read_text().endswith("a.png")
    (shared / "wp-config.php").write_text("ours")
    assert (root / "wp-config.php").read_text() == "ours"
    store_release(
        root,
        write_archive(root.parent / "b.tar.gz", NEW, (*CODE, "new.php")),
        NEW + local,
        {"checksum": NEW, "version": NEW},
    )
    layout.switch_release(root, NEW + local)
    assert (root / "index.php").read_text() == f"{NEW} index.php"
    assert (root / "wp-config.php").read_text() == "ours"
    assert (root / "wp-content/uploads/2026/a.png").exists()
    assert json.loads((root / layout.RELEASE_MARKER_FILE).read_text())["version"] == NEW
    assert [path.name for path in (root / importer.detect_current_app(root).uploads).iterdir()] == ["2026"]


OWNER_FILES = (
    "wp-content/plugins/mine/mine.php",
    "wp-content/plugins/single.php",
    "wp-content/mu-plugins/must.php",
    "wp-content/languages/es_ES.mo",
)


def test_wordpress_core_update_keeps_user_installed_plugins_and_languages(root):
    install_first_release(root, OLD, CODE, (*OWNER_FILES, "wp-content/plugins/akismet/old.php"))
    metadata = {"checksum": NEW, "version": NEW, "archive": "debian:6.8.4"}
    store_release(root, write_archive(root.parent / "b.tar.gz", NEW, CODE), f"{NEW}-local", metadata)
    release_dir = layout.get_release_dir(root, f"{NEW}-local")
    assert all((release_dir / name).read_text().startswith(OLD) for name in OWNER_FILES)
    assert (release_dir / "wp-content/themes/a/style.css").read_text().startswith(NEW)
    assert not (release_dir / "wp-content/plugins/akismet").exists()


def test_deploying_a_custom_wordpress_archive_drops_plugins_that_it_no_longer_contains(root):
    install_first_release(root, OLD, CODE, OWNER_FILES)
    metadata = {"checksum": NEW, "version": NEW, "archive": "project-1.tar"}
    store_release(root, write_archive(root.parent / "b.tar.gz", NEW, CODE), f"{NEW}-local", metadata)
    assert not any((layout.get_release_dir(root, f"{NEW}-local") / name).exists() for name in OWNER_FILES)


def test_first_wordpress_deploy_takes_wp_config_local_php_from_the_archive_but_not_wp_config_php(root):
    install_first_release(root, f"{OLD}-local", CODE, ("wp-config.php", "wp-config.local.php"))
    assert (root / ".webha-site/wp-config.local.php").read_text().startswith(OLD)
    assert not (root / ".webha-site/wp-config.php").exists()
    assert (root / ".webha-site/wp-config.local.php").stat().st_mode & 0o777 == 0o640


def test_php_sites_own_file_named_webha_php_is_exported_and_not_mistaken_for_generated_settings(root):
    install_first_release(root, f"{OLD}-local", ("index.php", "webha.php", "sites/a.php"))
    assert not (root / ".webha-site/webha.php").exists()
    assert exporter._list_exportable_names(layout.get_release_dir(root, f"{OLD}-local"), apps.PHP) == [
        "files",
        "index.php",
        "sites",
        "webha.php",
    ]


def test_php_site_with_a_public_folder_serves_only_that_folder(root):
    install_first_release(root, OLD, ("public/index.php", "src/Kernel.php", "public/files/a.png"))
    assert (root / "index.php").read_text() == f"{OLD} public/index.php"
    assert not (root / "src").exists()
    assert (root / "files/a.png").resolve() == root / ".webha-site/files/a.png"
