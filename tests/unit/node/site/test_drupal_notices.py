"""What the status says about a Drupal site, given the answers of updates.drupal.org."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from tests.drupal_feeds import format_drupal_feed
from tests.unit.node.site.test_update_checks import find_notes
from tests.unit.publisher import write_files
from webha_node.site.updates import checks
from webha_node.site.updates.report import Notice, parse_report, read_report

CORE = format_drupal_feed("drupal", "11.3.,11.4.,12.0.", "12.0.1", "11.4.14", "11.3.23", "10.6.23", "10.6.22!")


@pytest.fixture
def check_site(tmp_path, publisher):
    """Return a function that checks a site with these versions, and returns the text of the status's notes."""

    def check(versions, token_feed="", **settings):
        write_files(publisher.folder, {"drupal/current": CORE} | ({"token/current": token_feed} if token_feed else {}))
        with patch.object(checks, "run_script", return_value={"projects": {"drupal": "11.4.14"} | versions}):
            checks.check_for_updates(SimpleNamespace(root=tmp_path), f"{publisher.url}/drupal/current")
        return "\n".join(map(str, find_notes(replace(read_report(tmp_path), release="running"), **settings)))

    return check


@pytest.mark.parametrize(("version", "heading"), [("10.6.23", "updates"), ("10.6.22", "INSECURE")])
def test_unsupported_drupal_10_is_offered_drupal_11_and_not_12(check_site, version, heading):
    expected = f"{heading}: drupal {version} (unsupported) → 11.4.14 (needs PHP 8.3)"
    assert expected in check_site({"drupal": version})


def test_supported_drupal_is_not_offered_the_next_major_version(check_site):
    assert check_site({}) == ""


def test_advice_for_a_new_major_version_names_composer_json(check_site):
    assert "composer.json" in check_site({"drupal": "10.6.23"}, site_source="site")
    assert "composer.json" not in check_site({"drupal": "11.3.23"}, site_source="site")


@pytest.mark.parametrize(
    ("branches", "releases", "expected"),
    [
        ("2.0.,2.1.", ["2.1.0 ^12", "2.0.1 ^10.3 || ^11", "2.0.0"], "2.0.0 → 2.0.1"),
        ("2.0.,2.1.", ["2.1.0 ^11.5 || ^12", "2.0.0"], "2.0.0 → 2.1.0 (needs Drupal ^11.5 || ^12)"),
        ("3.0.,4.0.", ["4.0.0 ^11", "3.0.0 >=9 <11", "2.0.0"], "2.0.0 (unsupported) → 4.0.0"),
    ],
)
def test_module_is_offered_a_release_that_runs_on_the_installed_core(check_site, branches, releases, expected):
    assert f"token {expected}" in check_site({"token": "2.0.0"}, format_drupal_feed("token", branches, *releases))


@pytest.mark.parametrize(
    ("branches", "releases", "expected"),
    [
        ("2.0.,10.0.", ["10.0.0", "2.0.2", "8.x-1.4"], "8.x-1.4 (unsupported) → 2.0.2"),
        ("2.0.", ["2.0.0-beta1", "1.0.0"], "1.0.0 (unsupported) → no fixed version"),
        ("2.0.,3.0.", ["3.0.0", "2.0.0-beta2", "2.0.0-beta1"], "2.0.0-beta1 → 2.0.0-beta2"),
        ("2.0.", ["2.0.x-dev", "2.0.0-beta2", "2.0.0-beta1"], "2.0.0-beta1 → 2.0.0-beta2"),
    ],
)
def test_module_is_offered_the_nearest_supported_major_version(check_site, branches, releases, expected):
    assert f"token {expected}" in check_site({"token": releases[-1]}, format_drupal_feed("token", branches, *releases))


def test_module_that_drupal_org_does_not_know_is_reported_with_the_servers_reason(check_site):
    assert "No release history was found for the requested project (token)" in check_site({"token": "1.0.0"})


def test_report_that_an_earlier_version_stored_is_still_read():
    notice = '{"name": "token", "version": "1.0", "latest": "1.1", "is_insecure": true}'
    report = parse_report(f'{{"at": 1, "release": "a", "notices": [{notice}], "unknown": ""}}')
    assert report.notices == (Notice("token", "1.0", "1.1", is_insecure=True),)
