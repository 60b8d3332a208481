"""The folders besides the uploads that a site writes to, and the top-level .htaccess that Apache gets."""

import json
import os
import subprocess
import tarfile

import pytest

from webha.site.writable_folders import WritableLinks
from webha_node.site import first_release, layout, webroot, writable
from webha_node.site.apps import DRUPAL, WORDPRESS
from webha_node.site.htaccess import adapt_top_level_file
from webha_node.site.layout import LayoutError
from webha_node.site.transfer import exporter

from ...apache.test_htaccess_rules import STANDARD_RULES
from ...stubs import run_probe
from .volume import store_release, write_archive

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to give files to www-data")
CODE = ("index.php", "wp-includes/version.php", "wp-content/plugins/a/a.php", "wp-content/wflogs/config.php")
FOLDERS = {"wp-content/cache": "cache", "wp-content/wflogs": "private", "exports": "public"}


@pytest.fixture
def configure(tmp_path, monkeypatch):
    monkeypatch.setattr(writable, "CONFIG_PATH", tmp_path / "folders.json")
    return lambda folders: writable.CONFIG_PATH.write_text(json.dumps({"folders": folders}))


@pytest.fixture(params=["-local", ""], ids=["local code", "code on the volume"])
def root(tmp_path, request):
    """A volume with a WordPress release that has no links yet, as 0.4.0 leaves it."""
    path = tmp_path / "volume"
    (path / layout.RELEASES_DIR).mkdir(parents=True)
    add_release(path, f"1{request.param}")
    first_release.activate_first_release(path, f"1{request.param}")
    return path


def add_release(root, release, names=CODE, docroot=""):
    store_release(root, write_archive(root.parent / "site.tar.gz", release, names, docroot), release, {})


def activate(root, release=None):
    """Do what a deploy or an update does, and return the DocumentRoot."""
    release = release or layout.get_current_release(root)
    writable.create_folders(root, release)
    layout.switch_release(root, release)
    webroot.update_document_root(root)
    return webroot.get_document_root()


def test_sites_writable_folders_are_created_on_the_shared_volume_and_filled_from_the_site_archive(root, configure):
    configure(FOLDERS)
    served = activate(root)
    targets = {name: root / writable.get_volume_path(WORDPRESS, name, kind) for name, kind in FOLDERS.items()}
    assert {name: (served / name).resolve() for name in FOLDERS} == targets
    assert {(served / name).owner() for name in (*FOLDERS, "wp-content/wflogs/config.php")} == {"www-data"}
    assert run_probe(WritableLinks(), root=str(root)) == {name: str(target) for name, target in targets.items()}


def test_public_and_private_writable_folders_are_stored_apart_from_cache_and_backup_folders():
    parents = {kind: writable.get_volume_path(WORDPRESS, "a", kind).split("/")[0] for kind in writable.KINDS}
    assert parents == {
        "public": ".webha-site",
        "private": ".webha-site",
        "cache": ".webha-state",
        "backups": ".webha-state",
    }


def test_files_in_a_writable_folder_survive_a_site_update_and_a_change_of_folder_type(root, configure):
    configure(FOLDERS)
    (activate(root) / "wp-content/wflogs/config.php").write_text("written")
    add_release(root, "2-local")
    configure(FOLDERS | {"wp-content/wflogs": "backups"})
    assert (activate(root, "2-local") / "wp-content/wflogs/config.php").read_text() == "written"


def test_folder_removed_from_the_writable_folders_setting_reverts_to_the_content_of_the_site_archive(root, configure):
    configure(FOLDERS)
    (activate(root) / "wp-content/wflogs/uploaded.php").write_text("")
    configure({})
    served = activate(root)
    assert [path.name for path in (served / "wp-content/wflogs").iterdir()] == ["config.php"]
    assert not os.path.lexists(served / "wp-content/cache")
    assert run_probe(WritableLinks(), root=str(root)) == {}


def test_writable_folder_can_be_outside_the_docroot_of_a_project(root, configure):
    add_release(root, "2-local", docroot="public")
    configure({"../storage": "private"})
    activate(root, "2-local")
    assert (layout.LOCAL_RELEASES_DIR / "2-local/storage").resolve().is_relative_to(root)
    assert list(run_probe(WritableLinks(), root=str(root))) == ["../storage"]


@pytest.mark.parametrize("folder", ["../storage", "index.php"])
def test_writable_folders_entry_that_is_a_file_or_outside_the_site_code_is_refused(root, configure, folder):
    configure({folder: "private"})
    with pytest.raises(LayoutError, match=f"writable_folders has {folder}"):
        activate(root)


def test_site_export_includes_writable_folders_except_caches_and_has_no_symlinks(root, configure, tmp_path):
    configure(FOLDERS)
    served = activate(root)
    for name in FOLDERS:
        (served / name / "written").write_text("")
    exporter._pack_code(root, tmp_path / "code.tar.gz", writable.read_folders(root))
    with tarfile.open(tmp_path / "code.tar.gz") as code:
        assert [member.name for member in code if member.issym()] == []
        written = {name for name in code.getnames() if name.endswith("written")}
    assert written == {"site/wp-content/wflogs/written", "site/exports/written"}


def test_top_level_htaccess_is_put_in_the_document_root_only_if_it_has_custom_rules(root):
    add_release(root, "2-local", (*CODE, ".htaccess"))
    original = layout.LOCAL_RELEASES_DIR / "2-local/.htaccess"
    original.write_text(STANDARD_RULES)
    assert not os.path.lexists(activate(root, "2-local") / ".htaccess")
    original.write_bytes(b"# a\xf1o\nRedirect 301 /a /b\n")
    assert (activate(root) / ".htaccess").read_bytes() == original.read_bytes()


@pytest.mark.parametrize(
    "text",
    [
        STANDARD_RULES.replace("RewriteBase /", "RewriteBase /\nRewriteRule ^api /api.php [L]"),
        f"<Files a>\nRequire all denied\n</Files>\n{STANDARD_RULES}",
        "RewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule ^index\\.php$ - [L]\nHeader set A b\n",
    ],
)
def test_adapting_a_sites_htaccess_for_the_cluster_keeps_every_original_line_in_order(text):
    lines = iter(adapt_top_level_file(text, "", WORDPRESS).splitlines())
    assert all(line in lines for line in text.splitlines())


def test_drupals_stock_htaccess_is_recognised_despite_comments_and_line_endings():
    template = "# Settings\nRewriteEngine on\nRewriteRule ^ index.php [L]\n"
    assert adapt_top_level_file("RewriteEngine  on\r\n# mine\r\nRewriteRule ^ index.php [L]", template, DRUPAL) is None


def test_empty_writable_folder_is_filled_with_the_files_that_a_later_site_release_ships_in_it(root, configure):
    configure(FOLDERS)
    activate(root)
    add_release(root, "2-local", (*CODE, "exports/a.csv"))
    assert (activate(root, "2-local") / "exports/a.csv").resolve().is_relative_to(root)
    assert (webroot.get_document_root() / "exports/a.csv").is_file()


def test_symlink_listed_in_writable_folders_keeps_its_files_and_is_restored_when_unlisted(root, configure):
    link = layout.get_release_dir(root, layout.get_current_release(root)) / "wp-content/gallery"
    link.symlink_to("plugins/a")
    configure({"wp-content/gallery": "public"})
    assert (activate(root) / "wp-content/gallery/a.php").owner() == "www-data"
    configure({})
    activate(root)
    assert str(link.readlink()) == "plugins/a"


@pytest.mark.parametrize(("planted", "folder"), [("b", "a/b/c"), ("b", "a/b"), (".b.part", "a/b"), ("b", "a/b/kept")])
def test_links_in_a_formerly_writable_parent_are_not_followed(root, configure, tmp_path, planted, folder):
    outside, parent = tmp_path / "outside", root / writable.get_volume_path(WORDPRESS, "a", "cache")
    (outside / "kept").mkdir(parents=True)
    configure({"a": "cache"})
    activate(root)
    (parent / planted).symlink_to(outside)
    configure({folder: "cache"})
    writable.link_folders(root, layout.get_current_release(root))
    writable.remove_cache_folders(root, WORDPRESS)
    assert (activate(root) / folder).resolve().is_relative_to(parent)
    assert [path.name for path in outside.iterdir()] == ["kept"]
    assert parent.owner() == "root"
    configure({"a": "cache"})
    activate(root)
    assert parent.owner() == "www-data"


def test_copied_link_gets_its_targets_owner_unless_the_site_could_redirect_it(tmp_path):
    (tmp_path / "source").mkdir()
    (tmp_path / "outside/kept").mkdir(parents=True)
    (tmp_path / "source/absolute").symlink_to(tmp_path / "outside")
    (tmp_path / "source/relative").symlink_to("../outside")
    writable._copy_for_site(tmp_path / "source", tmp_path / "copy", "www-data")
    assert [path.name for path in (tmp_path / "copy").iterdir() if path.lstat().st_uid == 0] == ["absolute"]
    assert (tmp_path / "outside/kept").owner() == "root"


def test_very_deep_cache_folder_is_deleted(tmp_path):
    subprocess.run(["mkdir", "-p", f"{tmp_path}/{writable._DISCARDED_DIR}{'/a' * 5100}"], check=True)
    writable.delete_discarded_folders(tmp_path)
    assert not (tmp_path / writable._DISCARDED_DIR).exists()
