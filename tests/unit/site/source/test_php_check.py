"""A release that needs a newer PHP than the nodes have is refused before it reaches them."""

import subprocess

import pytest
from pyinfra.api.exceptions import PyinfraError

from tests.unit.prepared import prepare
from tests.unit.site.archives import DRUPAL, prefix_names, write_tar
from tests.unit.site.source.test_old_host import POINTER
from tests.unit.site.test_operations import unpack_release
from tests.unit.site.test_release_decisions import FLAT
from webha.formats.errors import ReleaseError
from webha.site import deploy_plan
from webha.site.source import upload
from webha.site.source.archive import Release, compute_file_checksum
from webha.site.source.php_check import require_compatible_php
from webha.site.source.requested import resolve_release
from webha_node.site import apps

COMPOSER_CHECK = "vendor/composer/platform_check.php"


def build_drupal(minimum):
    return DRUPAL | {"web/core/lib/Drupal.php": f"<?php const VERSION = '11.1.9'; const MINIMUM_PHP = '{minimum}';"}


def build_wordpress(minimum):
    files = dict.fromkeys(("index.php", "wp-settings.php", "wp-admin/index.php"), "<?php")
    return files | {"wp-includes/version.php": f"<?php $wp_version = '6.8'; $required_php_version = '{minimum}';"}


def build_composer_check(version_id, folder=""):
    return {f"{folder}{COMPOSER_CHECK}": f"<?php if (!(PHP_VERSION_ID >= {version_id})) {{ exit(1); }}"}


@pytest.fixture
def describe_refusal(tmp_path):
    def describe(files, app, debian):
        try:
            require_compatible_php(write_tar(tmp_path / "site.tar", prefix_names("site/", files)), app, debian)
        except ReleaseError as error:
            return str(error)
        return None

    return describe


def test_drupal_11_is_refused_on_debian_12_with_both_ways_out(describe_refusal):
    assert describe_refusal(build_drupal("8.3.0") | build_composer_check(80300), apps.DRUPAL, 12) == (
        "the site's code needs PHP 8.3 or newer (see its web/core/lib/Drupal.php), but Debian 12 has PHP 8.2: "
        "use a Drupal release that runs on PHP 8.2, or move the nodes to Debian 13"
    )


def test_project_built_for_a_newer_php_is_refused_with_the_composer_command(describe_refusal):
    refusal = describe_refusal(build_drupal("8.1.0") | build_composer_check(80401), apps.DRUPAL, 12)
    assert f"needs PHP 8.4 or newer (see its {COMPOSER_CHECK})" in refusal
    assert "composer config platform.php 8.2" in refusal


def test_no_debian_release_is_suggested_if_none_has_the_required_php(describe_refusal):
    refusal = describe_refusal(build_wordpress("8.10"), apps.WORDPRESS, 13)
    assert refusal.endswith("use a WordPress release that runs on PHP 8.4, or set php_version (docs/php.md)")


@pytest.mark.parametrize(
    ("files", "app", "debian"),
    [
        pytest.param(build_drupal("8.3.0"), apps.DRUPAL, 13, id="newer PHP"),
        pytest.param(DRUPAL | build_composer_check(80227), apps.DRUPAL, 12, id="same minor version"),
        pytest.param(DRUPAL, apps.DRUPAL, 12, id="no requirement"),
        pytest.param(DRUPAL | build_composer_check(90000, "web/modules/old/"), apps.DRUPAL, 12, id="a module's vendor"),
        pytest.param(build_wordpress("7.2.24") | build_composer_check(90000), apps.WORDPRESS, 12, id="unused vendor"),
    ],
)
def test_code_that_can_run_on_the_nodes_php_is_accepted(describe_refusal, files, app, debian):
    assert describe_refusal(files, app, debian) is None


@pytest.mark.parametrize("task", ["deploy.py", "tasks/site.py"])
@pytest.mark.parametrize("source", ["site.tar", "site", "site/.git"])
def test_deploy_and_update_refuse_code_for_a_newer_php_before_any_change(tmp_path, monkeypatch, task, source):
    monkeypatch.setattr(deploy_plan, "CACHE_DIR", tmp_path / "cache")
    monkeypatch.setattr("webha.site.source.download.CACHE_DIR", tmp_path / "cache")
    write_tar(tmp_path / "site.tar", prefix_names("site/", build_drupal("8.5.0")))
    commit = "git init -q && git add . && git -c user.name=test -c user.email=test@example.org commit -qm site"
    subprocess.run(["sh", "-c", f"tar xf site.tar && cd site && {commit}"], cwd=tmp_path, check=True)
    with pytest.raises(PyinfraError, match=r"needs PHP 8\.5 or newer"):
        prepare(task, site_source=str(tmp_path / source))


def test_downloaded_code_for_a_newer_php_is_not_uploaded(tmp_path, monkeypatch):
    path = write_tar(tmp_path / "site.tar", prefix_names("site/", build_drupal("8.3.0")))
    monkeypatch.setattr(upload, "download_release", lambda _: path)
    release = Release("https://example.org/site.tar", compute_file_checksum(path))
    _, refusal = unpack_release(FLAT, resolve_release(release)).texts
    assert "needs PHP 8.3 or newer" in refusal


@pytest.mark.parametrize(
    ("name", "text", "cause"),
    [
        (
            ".htaccess",
            "<Directory /var/www/private>\nRequire all denied\n</Directory>\n",
            "line 1: Apache does not know",
        ),
        (".user.ini", "auto_prepend_file = login.php\n", "sets auto_prepend_file"),
        ("logo.png", POINTER, "Git LFS pointers"),
    ],
)
def test_downloaded_code_that_would_run_unprotected_or_incomplete_is_not_uploaded(
    tmp_path, monkeypatch, name, text, cause
):
    path = write_tar(tmp_path / "site.tar", prefix_names("site/", DRUPAL | {f"web/{name}": text}))
    monkeypatch.setattr(upload, "download_release", lambda _: path)
    release = Release("https://example.org/site.tar", compute_file_checksum(path))
    _, refusal = unpack_release(FLAT, resolve_release(release)).texts
    assert cause in refusal
