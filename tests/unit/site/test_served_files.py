"""The search for .htaccess files, .user.ini files and stray scripts, and what the runs say about them."""

import pytest

from webha.ground.problem import list_messages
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


def test_scan_of_the_site_lists_each_htaccess_file_under_the_url_path_of_its_folder(files):
    assert set(files.code) == {".", "wp-content/plugins/a"}
    assert set(files.writable) == {"wp-content/uploads", "wp-content/uploads/for members?", "wp-content/cache/a"}
    assert files.is_complete


def test_site_scan_warns_about_stray_php_scripts_a_user_ini_file_and_ignored_htaccess_directives(files):
    scripts, user_ini, ignored = list_messages(describe_code_files(files, WORDPRESS))
    assert "can run adminer.php at the top" in scripts
    assert "ignores .user.ini" in user_ini
    assert "in .htaccess (Options +Indexes, php_value):" in ignored


def test_scan_of_a_plain_php_site_warns_about_admin_scripts_like_adminer_but_not_other_php_files():
    (note,) = list_messages(
        describe_code_files(ServedFiles(scripts=("contact.php", "index.php", "adminer-5.php")), PHP)
    )
    assert "can run adminer-5.php at" in note
