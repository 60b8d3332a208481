"""A Bedrock project is deployed in full, with the cluster's settings and without exposing its .env."""

import json
import shutil
import subprocess
import tarfile
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.node.site.volume import store_release
from webha.formats import normalized_tar
from webha.formats.errors import ReleaseError
from webha.site import settings_files
from webha.site.source.archive import build_archive_metadata, find_application_root
from webha.site.source.composer import pack_project
from webha.site.source.download import choose_release
from webha.site.transfer.uploads import read_uploads_archive
from webha_node.site import first_release, layout
from webha_node.site.apps import BEDROCK, PHP, WORDPRESS, App
from webha_node.site.transfer import exporter, local_settings

from ..apache.real_server import needs_apache, run_apache
from ..prepared import prepare
from .archives import prefix_names, write_tar
from .test_apps import RELEASE_SETTINGS

CHECKOUT = ("composer.json", "config/application.php", "web/index.php", "web/wp-config.php", "web/app/mu-plugins/a.php")
CORE = ("index.php", "wp-settings.php", "wp-admin/index.php", "wp-includes/version.php")
EXTENSIONS = ("web/app/plugins/shop/shop.php", "web/app/themes/shop/style.css")
PROJECT = dict.fromkeys((*CHECKOUT, *EXTENSIONS, "vendor/autoload.php", *(f"web/wp/{name}" for name in CORE)), "") | {
    "web/wp/wp-includes/version.php": "<?php $wp_version = '6.8.3';",
    "web/app/uploads/2026/a.jpg": "image",
    ".env": "KEY=first",
}


def write_files(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


@pytest.fixture(params=["archive", "folder"])
def pack(request, tmp_path_factory):
    """A function that returns the archive for a site_source with these files."""

    def pack_source(files: dict[str, str], app: App) -> Path:
        folder = tmp_path_factory.mktemp("source")
        if request.param == "archive":
            return write_tar(folder / "site.gz", prefix_names("shop/", files))
        return pack_project(write_files(folder / "shop", files), folder, app)

    return pack_source


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "disk")
    monkeypatch.setattr(first_release.shutil, "chown", lambda *_, **__: None)
    (tmp_path / "volume" / layout.RELEASES_DIR).mkdir(parents=True)
    return tmp_path / "volume"


def add_release(root: Path, archive: Path, release: str, app: App = BEDROCK) -> Path:
    sent = normalized_tar.normalize_archive(find_application_root(archive, app), archive.parent, "sent.tar")
    store_release(root, sent, release, build_archive_metadata(archive, "sha256:1", app))
    return layout.get_release_dir(root, release)


def list_existing(folder: Path, names: Iterable[str]) -> list[str]:
    return [name for name in names if (folder / name).exists()]


@pytest.mark.parametrize("suffix", ["", layout.LOCAL_SUFFIX])
def test_bedrock_update_replaces_the_code_and_keeps_the_env_file_and_uploads(root, pack, suffix):
    first = add_release(root, pack(PROJECT, BEDROCK), f"first{suffix}")
    first_release.activate_first_release(root, first.name)
    assert layout.detect_app(first) is BEDROCK
    assert layout.read_release_metadata(root, first.name)["version"] == "6.8.3"
    assert list_existing(first, EXTENSIONS) == list(EXTENSIONS)
    assert (first / ".env").stat().st_mode & 0o777 == 0o640
    write_files(root / BEDROCK.uploads, {"new.jpg": "image"})

    changed = {name: text for name, text in PROJECT.items() if name not in EXTENSIONS} | {".env": "KEY=second"}
    second = add_release(root, pack(changed, BEDROCK), f"second{suffix}")
    layout.switch_release(root, second.name)
    assert list_existing(second, EXTENSIONS) == []
    assert (second / ".env").read_text() == "KEY=first"
    assert (root / "app/uploads/new.jpg").exists()
    assert not (root / ".env").exists()


def test_bedrock_site_export_includes_its_env_file_but_not_the_generated_wp_config(root, pack, tmp_path):
    first_release.activate_first_release(root, add_release(root, pack(PROJECT, BEDROCK), "first-local").name)
    (root / BEDROCK.settings).write_text("password")
    exporter._pack_code(root, tmp_path / "code.tar.gz", {})
    with tarfile.open(tmp_path / "code.tar.gz") as archive:
        files = {member.name.removeprefix("site/") for member in archive if member.isfile()}
    assert files == PROJECT.keys() - {"web/wp-config.php", "web/app/uploads/2026/a.jpg"}
    assert find_application_root(tmp_path / "code.tar.gz", BEDROCK).top == "site/"


@pytest.mark.parametrize("files", [PROJECT, dict.fromkeys(CHECKOUT, "")], ids=["built", "checkout"])
def test_bedrock_project_deployed_as_wordpress_is_refused_with_the_correct_app_setting(pack, files):
    with pytest.raises(ReleaseError, match=r"is Bedrock.*set it to 'bedrock'"):
        find_application_root(pack(files, WORDPRESS), WORDPRESS)


def test_unbuilt_bedrock_checkout_is_refused_with_a_hint_to_run_composer_install(pack):
    with pytest.raises(ReleaseError, match="composer install --no-dev"):
        find_application_root(pack(dict.fromkeys(CHECKOUT, ""), BEDROCK), BEDROCK)


def test_bedrock_project_deployed_as_plain_php_keeps_its_own_wp_config(root, pack):
    release_dir = add_release(root, pack(PROJECT, PHP), "first-local", PHP)
    assert layout.detect_app(release_dir) is PHP
    assert not (release_dir / "web/wp-config.php").is_symlink()


def test_bedrock_deploy_requires_the_site_source_setting():
    with pytest.raises(ReleaseError, match="set site_source"):
        choose_release(replace(RELEASE_SETTINGS, app=BEDROCK), 13, None, False)


def test_uploads_import_finds_the_uploads_in_an_archive_of_a_full_bedrock_project(tmp_path):
    for top in ("shop/", "./"):
        assert read_uploads_archive(write_tar(tmp_path / f"{len(top)}.gz", prefix_names(top, PROJECT))).held.names == {
            "2026/a.jpg"
        }


def test_bedrock_install_update_and_cron_scripts_load_wordpress_from_its_subfolder(tmp_path):
    plan = prepare(
        "deploy.py", app="bedrock", site_source=str(write_tar(tmp_path / "site.gz", prefix_names("shop/", PROJECT)))
    )
    rendered = {template: text for _, template, _, text in plan.rendered}
    assert "/wp/wp-load.php" in rendered["wordpress/install.php.j2"]
    assert "/wp/wp-load.php" in rendered["wordpress/update.php.j2"]
    assert "/wp/wp-cron.php" in rendered["wordpress/cron.php.j2"]


# Like Bedrock's: .env only fills gaps in the environment, and a constant may not exist already.
APPLICATION = """<?php
foreach (['DB_NAME' => 'old', 'DATABASE_URL' => 'mysql://old', 'WP_ENV' => 'development', 'DB_PREFIX' => 'env_'] as $name => $value) {
    isset($_ENV[$name]) || putenv("$name=$value");
}
foreach (['DB_NAME', 'DB_PASSWORD', 'DATABASE_URL', 'WP_ENV', 'WP_SITEURL', 'AUTH_KEY'] as $name) {
    define($name, getenv($name)) || exit(1);
}
$table_prefix = getenv('DB_PREFIX');
$_SERVER['HTTPS'] = 'on';
"""  # noqa: E501
WP_SETTINGS = """<?php
echo json_encode([DB_NAME, DB_PASSWORD, DATABASE_URL, WP_SITEURL, FS_METHOD, $_SERVER['HTTPS'], WP_ENV, $table_prefix]);
"""
WP_LOAD = "<?php define('ABSPATH', __DIR__ . '/'); require dirname(ABSPATH) . '/wp-config.php';"


def run_bedrock(tmp_path, local, output=WP_SETTINGS):
    values = {"database": "site", "user": "u", "password": "it's $1", "hash_salt": "s", "trusted_hosts": []}
    values |= {"server_name": "example.org", "certified": False, "floating_ip_file": None}
    settings = settings_files.render_site_settings(BEDROCK, "/srv", values).raw.decode()
    files = {
        "web/wp-config.php": settings.replace("mysqli_init()", "new class { function __call($name, $arguments) {} }"),
        "web/wp-config.local.php": local,
        "web/wp/wp-load.php": WP_LOAD,
        "web/wp/wp-settings.php": output,
        "config/application.php": APPLICATION,
    }
    write_files(tmp_path, PROJECT | files)
    return subprocess.run(["php", tmp_path / "web/wp/wp-load.php"], capture_output=True, text=True, check=True).stdout


@pytest.mark.skipif(shutil.which("php") is None, reason="needs php-cli")
@pytest.mark.parametrize(
    ("local", "expected"),
    [("", ["production", "env_"]), ("<?php putenv('WP_ENV=staging'); $table_prefix = 'own_';", ["staging", "own_"])],
)
def test_cluster_settings_take_precedence_over_bedrocks_env_file(tmp_path, local, expected):
    values = json.loads(run_bedrock(tmp_path, local))
    assert values == ["site", "it's $1", "", "http://example.org/wp", "direct", "off", *expected]


@pytest.mark.skipif(shutil.which("php") is None, reason="needs php-cli")
def test_bedrock_defines_the_imported_salts_itself(tmp_path):
    write_files(tmp_path, {f"{BEDROCK.shared}/wp-config.local.php": "<?php"})
    local_settings.keep_salts(tmp_path, BEDROCK, {"AUTH_KEY": "old", "COOKIEHASH": "cookie"}, "")
    local = (tmp_path / BEDROCK.shared / "wp-config.local.php").read_text()
    assert run_bedrock(tmp_path, local, "<?php echo AUTH_KEY, ' ', COOKIEHASH;") == "old cookie"


@needs_apache
def test_apache_runs_only_wordpress_entry_points_in_a_bedrock_site():
    allowed = ("wp/wp-login.php", "wp/wp-admin/index.php", "wp/wp-admin/network/index.php", "app/uploads/a.jpg")
    denied = (
        *("wp-config.php", ".webha-site/.env", "wp/readme.html", "wp/wp-admin/install.php", "wp/wp-includes/load.php"),
        *("app/plugins/shop/shop.php", "app/uploads/a.php", "app/updraft/backup.zip", "wp-admin/index.php"),
    )
    with run_apache(app="bedrock") as server:
        for name in (*allowed, *denied):
            server.publish(name, "content")
        statuses = {name: server.ask(f"/{name}")[0] for name in (*allowed, *denied)}
    assert statuses == dict.fromkeys(allowed, 200) | dict.fromkeys(denied, 403)
