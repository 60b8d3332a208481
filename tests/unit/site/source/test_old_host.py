"""What a site's source brings from its old host: uploads, leftovers and the settings in wp-config.php."""

import shutil
import subprocess
from dataclasses import replace

import pytest

from webha.formats.errors import ReleaseError
from webha.formats.wordpress_config import SALT_NAMES, parse_config, parse_env
from webha.settings.schema import Settings
from webha.site.source import guards, leftovers, old_settings
from webha.site.source.archive import find_application_root
from webha.site.source.composer import pack_project
from webha_node.site.apps import DRUPAL, WORDPRESS
from webha_node.site.transfer import local_settings

from .. import archives
from .test_git import Repository

SITE = {
    "index.php": "<?php",
    "wp-settings.php": "<?php",
    "wp-admin/index.php": "<?php",
    "wp-includes/version.php": "<?php $wp_version = '6.9';",
    "wp-content/themes/own/style.css": "/* Theme Name: Own */",
}
CONFIG = "<?php\n" + "".join(f"define('{name}', 'secret {name}');\n" for name in SALT_NAMES)
POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{'0' * 64}\nsize 12345\n"


def write_folder(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def list_files(contents):
    return {path for member, path in contents.members_with_paths if path and member.kind == "file"}


def read_both_forms(tmp_path, files, app):
    folder = pack_project(write_folder(tmp_path / "site", files), tmp_path / "cache", app)
    archive = archives.write_tar(tmp_path / "site.tar.gz", archives.prefix_names("home/public_html/", files))
    return find_application_root(folder, app), find_application_root(archive, app)


@pytest.mark.parametrize(
    ("app", "code", "others"),
    [
        (WORDPRESS, SITE, ("wp-content/uploads/2026/a.jpg", "wp-config.php", ".git/config", "wp-admin/.ddev/x")),
        (DRUPAL, archives.DRUPAL, ("web/sites/default/files/a.jpg", "node_modules/x.js", "web/core/node_modules/x")),
    ],
)
def test_archive_and_folder_both_leave_out_uploads_old_settings_and_tools(tmp_path, app, code, others):
    folder, archive = read_both_forms(tmp_path, code | dict.fromkeys(others, "x"), app)
    assert list_files(folder) == list_files(archive) == set(code)
    (note,) = leftovers.describe_omitted_uploads(archive, app)
    assert note.startswith(f"the 1 uploads in {archive.path} are not part of the code")


@pytest.mark.parametrize(
    ("files", "warning"),
    [
        (archives.prefix_names("staging/", SITE | {"wp-config.php": CONFIG}), "other sites, with their settings"),
        ({"db/old.sql.gz": "x"}, "database dumps: db/old.sql.gz"),
        ({"backup.zip": "x"}, "archives: backup.zip"),
        ({"wp-config.php.bak": CONFIG}, "with their passwords: wp-config.php.bak"),
        ({"wp-content/debug.log": "x"}, "logs of the old server: wp-content/debug.log"),
        ({"wp-content/object-cache.php": "x"}, "drop-ins"),
        ({"wp-content/mu-plugins/kinsta-mu-plugins.php": "x"}, "plugins of the old hosting provider"),
        ({".maintenance": "x"}, "maintenance flag"),
    ],
)
def test_leftover_of_the_old_host_is_named_until_it_has_been_deployed(tmp_path, files, warning):
    for contents in read_both_forms(tmp_path, SITE | files, WORDPRESS):
        (note,) = leftovers.describe_leftovers(contents, WORDPRESS)
        assert warning in note
        assert not list(leftovers.describe_leftovers(contents, WORDPRESS, deployed=files))


def test_ordinary_files_of_a_site_cause_no_warning(tmp_path):
    names = ("wp-config-sample.php", "wp-config.local.php", "wp-content/plugins/a/install.sql", "wp-admin/js/a/b.zip")
    for contents in read_both_forms(tmp_path, SITE | dict.fromkeys(names, "x"), WORDPRESS):
        assert not list(leftovers.describe_leftovers(contents, WORDPRESS))


@pytest.mark.parametrize(
    ("code", "constants"),
    [
        (r"define( 'A', 'it\'s \\ /* no */ # ?> $x' );", {"A": r"it's \ /* no */ # ?> $x"}),
        ('DEFINE("A", "plain $ 5"); define("B", "$x"); define("C", "\\n");', {"A": "plain $ 5", "B": None, "C": None}),
        ("// define('A', 'x');\n# define('B', 'x');\n/* define('C', 'x'); */", {}),
        ("define('A', getenv('A')); define('B', 'x' . 'y'); define('C', true);", dict.fromkeys("ABC")),
        ("if ($live) { define('A', 'x'); } else { define('A', 'y'); }", {"A": None}),
        ("defined('A') || define('A', 'x'); const B = 'y';", {"A": "x", "B": "y"}),
        ("$a = <<<END\ndefine('A', 'it's');\nEND;\n?> define('B', 'x'); <?php define('C', 'z');", {"C": "z"}),
        ("define('A', 'unfinished", {"A": None}),
    ],
)
def test_only_plain_strings_are_taken_from_wp_config(code, constants):
    assert parse_config(f"<?php\n{code}").constants == constants


def test_salts_are_read_from_bedrocks_env_file():
    salts = parse_env("AUTH_KEY='a#$b'\nAUTH_SALT=plain\r\nNONCE_KEY=\"${OTHER}\"\nDB_NAME='x'\n").salts
    assert salts == {"AUTH_KEY": "a#$b", "AUTH_SALT": "plain"}


def test_folder_archive_and_repository_give_the_same_salts_and_name_other_constants_without_values(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(old_settings, "CACHE_DIR", tmp_path / "cache")
    config = f"{CONFIG}define('SMTP_PASS', 'secret'); define('KEPT', 1); define('DB_NAME', 'x'); require 'host.php';"
    files = archives.prefix_names("public_html/", SITE | {"wp-config.local.php": "<?php define('KEPT', 1);"})
    files["wp-config.php"] = config  # WordPress also looks one folder up
    repository = Repository(tmp_path / "site")
    write_folder(repository.path, files)
    repository.git("add", "-A")
    repository.git("commit", "-m", "site")
    for source in (repository.path, archives.write_tar(tmp_path / "site.tar", files), repository.path.as_uri()):
        settings = old_settings.read_configured_settings(
            Settings({"app": "wordpress", "site_source": str(source)}).site
        )
        assert settings.config.salts == {name: f"secret {name}" for name in SALT_NAMES}
        constants, includes = settings.describe_losses()
        assert "which defines SMTP_PASS. " in constants
        assert "loads host.php" in includes
        assert "secret" not in constants + includes + repr(settings)


def test_staging_site_gets_no_salts_of_the_live_site(tmp_path):
    source = write_folder(tmp_path, SITE | {"wp-config.php": CONFIG})
    staging = {"test": {"staging_of": "main", "server_name": "test.example.org"}}
    settings = Settings({"app": "wordpress", "site_source": str(source), "further_sites": staging})
    assert old_settings.read_configured_settings(settings.site)
    assert old_settings.read_configured_settings(settings.by_site["test"].site) is None


@pytest.mark.skipif(not shutil.which("php"), reason="needs PHP")
def test_php_gets_the_newest_imported_salts_unless_the_owner_has_defined_others(tmp_path):
    path = write_folder(tmp_path / WORDPRESS.shared, {"wp-config.local.php": "<?php define('NONCE_KEY', 'own'); ?>"})
    awkward = "a'\\\n?> $b"
    for value in ("of the rehearsal", awkward):
        local_settings.keep_salts(tmp_path, WORDPRESS, {"AUTH_KEY": value, "NONCE_KEY": "old"}, "https://a.example/")
    script = (
        "require 'wp-config.local.php'; echo AUTH_KEY, '|', NONCE_KEY, '|', COOKIEHASH == md5('https://a.example');"
    )
    output = subprocess.run(["php", "-r", script], cwd=path, capture_output=True, text=True, check=True).stdout
    assert output == f"{awkward}|own|1"


def test_fixtures_in_drupals_core_are_not_reported_as_uploads():
    uploads = leftovers.find_uploads(DRUPAL, "web")
    assert "web/sites/default/files/logo.png" in uploads
    assert "web/core/modules/contact/tests/files/sites/default/files/cube.jpeg" not in uploads


def test_git_lfs_pointer_in_place_of_a_file_is_refused(tmp_path):
    for contents in read_both_forms(tmp_path, SITE | {"wp-content/themes/own/logo.png": POINTER}, WORDPRESS):
        with pytest.raises(ReleaseError, match="Git LFS pointers in place of files: wp-content/themes/own/logo"):
            guards.require_no_lfs_pointers(contents)


@pytest.mark.parametrize(
    ("name", "text", "key"),
    [
        (".user.ini", "; Wordfence WAF\r\nauto_prepend_file = '/home/a/wordfence-waf.php'\r\n", "auto_prepend_file"),
        (".htaccess", "php_value max_input_vars 5000", "max_input_vars"),
        (".user.ini", "date.timezone=Europe/Madrid", "date.timezone"),
        ("members/.htaccess", "\ufeffphp_value auto_prepend_file login.php", "auto_prepend_file"),
        (".htaccess", "<IfModule mod_php.c>\n\tphp_flag Short_Open_Tag On\n</IfModule>", "short_open_tag"),
    ],
)
def test_php_setting_that_protects_the_site_must_be_in_php_settings(tmp_path, name, text, key):
    harmless = {"a/.user.ini": "auto_prepend_file =\r\nshort_open_tag = Off\n;auto_append_file = x"}
    for contents in read_both_forms(tmp_path, SITE | harmless | {name: text}, WORDPRESS):
        with pytest.raises(ReleaseError, match=f"{name} sets {key}"):
            guards.require_decided_php_settings(contents, {})
        guards.require_decided_php_settings(contents, {key: ""})


@pytest.mark.parametrize(
    "line", ["define('SMTP_PASSWORD', 'secret');", "require 'keys.php';", "define('AUTH_KEY', getenv('KEY'));"]
)
def test_setting_that_the_site_would_lose_is_refused_until_it_has_a_local_settings_file(line):
    settings = old_settings.OldSettings("wp-config.php", parse_config(CONFIG + line), "")
    with pytest.raises(ReleaseError, match=r"Create wp-config\.local\.php") as refusal:
        settings.require_decision()
    assert "secret" not in str(refusal.value)
    replace(settings, local_text="<?php").require_decision()
    replace(settings, config=parse_config(f"{CONFIG}define('WP_DEBUG', false);")).require_decision()


@pytest.mark.parametrize(("charset", "kept"), [("latin1", "latin1"), ("utf8", None), ("utf8mb4", None), ("", None)])
def test_import_keeps_a_character_set_in_which_the_old_site_stored_its_text(charset, kept):
    assert parse_config(f"{CONFIG}define('DB_CHARSET', '{charset}');").salts.get("DB_CHARSET") == kept


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("\ufeffRequire all denied\r\n", "byte-order mark"),
        ("d\0e\0n\0y\0", "UTF-16.*iconv"),
        ("php_flag engine off\n<IfModule a.c>\nOwn on\n</IfModule>\n Requre all denied", "line 5: .*'Requre'.*Correct"),
        ("<Directory />\nDeny from all\n</Directory>\n", "line 1: .*'<Directory'"),
    ],
)
def test_htaccess_of_which_apache_would_skip_a_rule_is_refused(tmp_path, text, cause):
    for contents in read_both_forms(tmp_path, SITE | {"paid/.htaccess": text}, WORDPRESS):
        with pytest.raises(ReleaseError, match=f"paid/.htaccess.*{cause}"):
            guards.require_readable_rules(contents)


def test_htaccess_with_php_settings_or_in_a_folder_that_apache_does_not_read_is_accepted(tmp_path):
    files = {".htaccess": "php_value memory_limit 1G\nOptions -Indexes\n", "vendor/a/.htaccess": "Own on"}
    for contents in read_both_forms(tmp_path, SITE | files, WORDPRESS):
        guards.require_readable_rules(contents)
