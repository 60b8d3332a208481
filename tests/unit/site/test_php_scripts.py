"""The application scripts, run by the real PHP against stubs that mimic the application's code."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from webha.settings.schema import Settings
from webha.site import settings_files as written
from webha_node.site import drush_runner
from webha_node.site.apps import DRUPAL, WORDPRESS
from webha_node.web.account import APACHE_ACCOUNT

from ..prepared import prepare

needs_php = pytest.mark.skipif(shutil.which("php") is None, reason="needs php-cli")
URL = "https://www.example.org/"


def render_script(app, name, root="/srv"):
    files = written.render_app_scripts(app, str(root), "10.0.0.250", 15, URL)
    return next(file.raw.decode() for file in files if file.path.endswith(name))


def run_php(folder: Path, code: str) -> subprocess.CompletedProcess[str]:
    (folder / "program.php").write_text(code)
    return subprocess.run(["php", "program.php"], cwd=folder, capture_output=True, text=True, check=False, timeout=60)


@needs_php
def test_drupal_update_script_reports_the_error_of_a_failed_database_update(tmp_path):
    php_function = re.search(r"function whole\(.*?\n}\n", render_script(DRUPAL, "drupal-update.php"), re.DOTALL)
    assert php_function is not None
    # As update_do_one() leaves it for an exception.
    step = """
    echo whole(function (array &$context) {
        $words = "<em>PDOException</em>: Column &#039;x&#039; not found";
        $context['results'] = ['shop' => [9001 => ['#abort' => ['success' => false, 'query' => $words]]], '#abort' => ['shop_update_9001']];
    });"""  # noqa: E501
    result = run_php(tmp_path, f"<?php\n{php_function[0]}{step}")
    assert result.stdout == "shop 9001: PDOException: Column 'x' not found"


DRUPAL_CORE = r"""<?php
namespace Symfony\Component\HttpFoundation { class Request {
    static function create($url) { echo "asked for $url\n"; return new self; } } }
namespace Drupal\Core { class DrupalKernel {
    static function createFromRequest() { return new self; } function boot() {} function preHandle() {} } }
namespace { class Drupal {
    static function state() { return new self; } function get($name) { return false; }
    static function service($name) { return new self; } function run() {
        if (file_exists('broken')) { throw new Exception('a module'); }
        return !file_exists('locked') && print("ran\n"); } } }
"""


@needs_php
def test_drupal_cron_uses_the_site_url_skips_if_locked_and_fails_on_an_exception(tmp_path):
    (tmp_path / "index.php").write_text("")
    (tmp_path / "autoload.php").write_text(DRUPAL_CORE)
    result = run_php(tmp_path, render_script(DRUPAL, "drupal-cron.php", tmp_path))
    assert (result.returncode, result.stdout) == (0, f"asked for {URL}\nran\n")
    (tmp_path / "locked").touch()
    result = run_php(tmp_path, render_script(DRUPAL, "drupal-cron.php", tmp_path))
    assert (result.returncode, result.stdout) == (0, f"asked for {URL}\n")
    (tmp_path / "broken").touch()
    assert run_php(tmp_path, render_script(DRUPAL, "drupal-cron.php", tmp_path)).returncode != 0


WP_CRON = """<?php
if (defined('DOING_CRON')) { die(); }
define('DOING_CRON', true);
if (!defined('ABSPATH')) { require_once __DIR__ . '/wp-load.php'; }
echo "ran\n";
"""
WP_LOAD = """<?php
define('ABSPATH', __DIR__ . '/');
function webha_closed() { return file_exists('closed'); }
echo defined('DOING_CRON') ? "plugins see cron\n" : "plugins see a visitor\n";
foreach ($GLOBALS['wp_filter']['plugins_loaded'][0] ?? [] as $one) { $one['function'](); }
"""


@needs_php
def test_wordpress_cron_sets_doing_cron_before_plugins_load_and_skips_in_maintenance_mode(tmp_path):
    for name, content in {"index.php": "", "wp-cron.php": WP_CRON, "wp-load.php": WP_LOAD}.items():
        (tmp_path / name).write_text(content)
    program = render_script(WORDPRESS, "wordpress-cron.php", tmp_path)
    assert run_php(tmp_path, program).stdout == "plugins see cron\nran\n"
    (tmp_path / "closed").touch()
    assert run_php(tmp_path, program).stdout == "plugins see cron\n"


@pytest.mark.parametrize(("https", "url"), [("files", URL), ("self-signed", URL.replace("https", "http"))])
def test_site_url_uses_https_with_certificate_files_and_http_if_self_signed(https, url):
    assert Settings({"server_name": "www.example.org", "https": https}).site.url == url


def test_drush_uri_defaults_to_the_virtual_ip_unless_one_is_given():
    def list_uri_options(*arguments):
        line = drush_runner.build_drush_command(APACHE_ACCOUNT, Path("/d"), Path("/srv"), "10.0.0.250", arguments)
        return [argument for argument in line if argument.startswith("--uri")]

    assert list_uri_options("--uri=https://www.example.org/", "user:login") == ["--uri=https://www.example.org/"]
    assert list_uri_options("status") == ["--uri=http://10.0.0.250"]
    assert "Site: run drush" in prepare("tasks/drush.py", run="status").operations
