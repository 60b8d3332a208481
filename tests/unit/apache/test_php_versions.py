"""The settings php_version and php_extensions. tests/lab/test_php_versions.py runs them on real nodes."""

import os
import subprocess
from unittest.mock import patch

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.apache import php, php_packages
from webha.apache.state import WebNode
from webha.settings.schema import Settings, find_invalid_value_problems
from webha.upkeep.php_switch import choose_starting_version
from webha_node.web.account import APACHE_ACCOUNT, Account

from ..prepared import DEPLOYED_WEB_TIER, FURTHER_SITES, NO_WEB_TIER, prepare


def list_php_installs(**settings):
    calls = prepare("tasks/packages.py", **settings).calls
    return {(call["version"], *call["required"]) for _, _, call in calls if "required" in call}


def test_extensions_are_added_to_the_default_packages_by_their_own_names():
    extensions = ["SOAP", "pdo_pgsql", "pgsql", "exif", "sodium"]
    assert list_php_installs(php_extensions=extensions) == {("8.4", "soap", "pgsql")}


def test_without_the_settings_no_operation_concerns_a_php_version():
    plain, chosen = (prepare("deploy.py", further_sites=FURTHER_SITES, php_version=value) for value in (None, "8.5"))
    assert not [name for _, name, call in plain.calls if "version" in call and "PHP" in name]
    assert "Apache (main): PHP 8.5 on all nodes" in chosen.operations


@pytest.mark.parametrize(
    ("node", "is_switched"),
    [
        (WebNode("fpm", running_php={"main": "8.2"}), False),  # it still has Debian 12
        (WebNode("fpm", running_php={"main": "8.2"}, chosen_php={"main": "8.2"}), True),
        (WebNode("fpm", running_php={"main": "8.5"}), True),
    ],
)
def test_site_returns_to_debians_php_unless_a_node_only_runs_another_debian(monkeypatch, node, is_switched):
    monkeypatch.setattr("webha.steps.php_version.list_web_nodes", lambda: [node])
    assert any("PHP 8.4 on all nodes" in name for name in prepare("tasks/apache.py").operations) == is_switched


def test_package_list_that_lacks_apache_or_the_database_driver_gets_a_warning():
    (warning,) = php_packages.find_package_list_warnings(Settings({"apache_packages": ["php-soap"]}))
    assert all(word in warning for word in ("apache2", "php-mysql", "php_extensions"))
    assert not list(php_packages.find_package_list_warnings(Settings({"site_mail_relay": "mail.example.org"})))


@pytest.mark.parametrize(
    "settings",
    [{"php_version": 8.5}, {"php_version": "7.4"}, {"php_version": "8.5.1"}, {"php_extensions": ["php-soap"]}],
)
def test_value_that_is_no_supported_version_or_no_extension_is_rejected(settings):
    assert find_invalid_value_problems(settings)


def test_further_sites_have_the_clusters_version_and_staging_has_that_of_its_original():
    sites = {"blog": {"php_version": "8.3"}, "copy": {"staging_of": "blog"}, "shop": {}, "old": {"php_version": None}}
    versions = {site.name: site.php_version for site in Settings({"php_version": "8.5", "further_sites": sites}).sites}
    assert versions == {"main": "8.5", "blog": "8.3", "copy": "8.3", "shop": "8.5", "old": None}


def test_debians_own_version_needs_no_further_packages():
    assert not list_php_installs(php_version="8.4")


def test_other_version_needs_the_redis_extension_if_the_site_has_an_object_cache():
    (install,) = list_php_installs(php_version="8.5", further_sites={}, object_cache=True)
    assert {"8.5", "cli", "fpm", "mysql", "redis"} <= set(install)


def test_update_is_refused_while_the_nodes_lack_the_version_against_which_it_checks_the_code():
    with (
        patch.dict(NO_WEB_TIER, DEPLOYED_WEB_TIER | {"sites": "main"}),
        pytest.raises(PyinfraError, match=r"has PHP 8\.4, but its php_version is 8\.5"),
    ):
        prepare("tasks/site.py", php_version="8.5", further_sites={})


def test_upgrade_of_debian_is_refused_while_a_node_has_a_version_of_its_own():
    with (
        patch.dict(NO_WEB_TIER, DEPLOYED_WEB_TIER | {"sites": "main", "php": "main:8.5:8.5"}),
        pytest.raises(
            PyinfraError, match=r"(?s)nothing was changed.*cannot be upgraded while a site has a php_version"
        ),
    ):
        prepare("tasks/upgrade.py", release="13", further_sites={})


@pytest.mark.parametrize(
    ("others", "site", "expected"),
    [
        (WebNode(), "main", "8.5"),  # bare nodes
        (WebNode("fpm"), "main", "8.4"),  # the only site gets its account and its version in one deploy
        (WebNode("fpm"), "staging", "8.5"),  # a new site
        (WebNode("fpm", running_php={"main": "8.5"}), "main", "8.5"),  # a replaced node
        (WebNode("fpm", running_php={"shop": "8.4"}), "shop", "8.4"),  # the same, after a switch has failed
    ],
)
def test_site_starts_with_the_configured_version_only_if_visitors_do_not_have_debians(others, site, expected):
    assert choose_starting_version([WebNode(), others], site, "8.5", "8.4") == expected


@pytest.mark.parametrize(
    ("account", "chosen", "expected"), [(APACHE_ACCOUNT, "", "8.4"), (Account("shop"), "8.5", "8.5")]
)
def test_sites_php_is_the_pages_version_although_another_is_the_default(tmp_path, account, chosen, expected):
    (tmp_path / "os-release").write_text('VERSION_ID="13"\n')
    (tmp_path / "php-version").write_text(chosen and f"{chosen}\n")
    for version in ("", "8.4", "8.5"):
        (tmp_path / f"php{version}").write_text(f'#!/bin/sh\necho "{version or "9.0"} $1"\n')
        (tmp_path / f"php{version}").chmod(0o755)
    script = php.render_php_command(account).content
    for folder in ("/etc/webha/sites/shop/", "/etc/", "/usr/bin/"):
        script = script.replace(folder, f"{tmp_path}/")
    assert subprocess.check_output(["sh", "-c", script, "php", "a b"], text=True) == f"{expected} a b\n"
    assert account.build_php_command()[1] == f"PATH={account.bin_dir}:{os.environ['PATH']}"


@pytest.mark.parametrize("setting", ["php_repository", "mariadb_repository"])
def test_missing_key_file_is_refused_before_any_change(setting):
    with pytest.raises(PyinfraError, match=rf"(?s)nothing was changed.*{setting}_key is missing\.pgp: no such key"):
        prepare("deploy.py", **{setting: "https://example.org/debian", f"{setting}_key": "missing.pgp"})
