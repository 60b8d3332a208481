"""The search for .htaccess files, .user.ini files and stray scripts, and what the runs say about them."""

import pytest

from webha.apache.folder_guards import describe_open_guards
from webha.apache.handler import WebTier
from webha.apache.upgrade_notes import describe_upgrade
from webha.settings.schema import Settings
from webha.site.served_files import ServedFiles, SiteFiles, describe_code_files, list_served_writable_folders
from webha_node.site import layout
from webha_node.site.apps import PHP, WORDPRESS

from ..stubs import run_probe

FILES = {
    "www/index.php": "",
    "www/wp-login.php": "",
    "www/adminer.php": "",
    "www/.user.ini": "",
    "www/.htaccess": "Redirect /a /b\nphp_value memory_limit 1G\nOptions +Indexes",
    "www/wp-includes/.htaccess": "php_flag unread on",
    "www/wp-content/plugins/a/.htaccess": "deny from all",
    "brick/.webha-site/uploads/for members\n/.htaccess": "RewriteRule .* /index.php",
    "brick/.webha-site/uploads/.htaccess": "RewriteCond %{HTTP_ACCEPT} webp\nRewriteRule (.*) $1.webp",
    "brick/.webha-state/writable/wp-content/cache/a/.htaccess": "Require all denied",
}
SETTINGS = {"app": "wordpress"}


@pytest.fixture
def files(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path)
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    folders = list_served_writable_folders(Settings(SETTINGS))
    return run_probe(SiteFiles(), root="/volume", brick=str(tmp_path / "brick"), folders=folders, seconds=60)


def test_the_files_are_found_under_the_paths_that_visitors_use(files):
    assert set(files.code) == {".", "wp-content/plugins/a"}
    assert set(files.writable) == {"wp-content/uploads", "wp-content/uploads/for members?", "wp-content/cache/a"}
    assert files.is_complete


def test_a_stray_script_a_user_ini_and_ignored_directives_are_named(files):
    scripts, user_ini, ignored = describe_code_files(files, WORDPRESS)
    assert "can run adminer.php at the top" in scripts
    assert "ignores .user.ini" in user_ini
    assert "in .htaccess (Options +Indexes, php_value):" in ignored


def test_of_a_plain_php_sites_scripts_only_known_tools_are_named():
    (note,) = describe_code_files(ServedFiles(scripts=("contact.php", "index.php", "adminer-5.php")), PHP)
    assert "can run adminer-5.php at" in note


def test_an_upgrade_announces_the_lost_caching_and_the_folders_that_it_closes(files):
    caching, closed, restricted = describe_upgrade(Settings(SETTINGS), WebTier("fpm", 5), files)
    assert "set page_cache_public = True" in caching
    assert "applied here: wp-content/uploads/for members? (" in closed
    assert ".htaccess: wp-content/plugins/a (" in restricted


@pytest.mark.parametrize(
    ("settings", "seconds"),
    [({"page_cache_public": True}, 5), ({"page_cache_public": False}, 5), ({"app": "php"}, 5), ({}, 0)],
)
def test_an_upgrade_is_silent_if_the_caching_does_not_change_or_was_chosen(settings, seconds):
    assert describe_upgrade(Settings(settings), WebTier("fpm", seconds), ServedFiles()) == []


def test_an_upgrade_says_so_if_it_could_not_search_everything():
    (note,) = describe_upgrade(Settings({}), WebTier("mod_php"), ServedFiles(is_complete=False))
    assert "Not all .htaccess files could be read" in note


def test_an_extensions_guard_that_has_no_effect_is_named():
    files = {"wp-content/plugins/a/data": b"RewriteRule . - [F]", "wp-content/plugins/b": b"deny from all"}
    assert describe_open_guards(files, WORDPRESS).endswith('"all" and deploy: wp-content/plugins/a/data')
