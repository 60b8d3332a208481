import re
from dataclasses import replace

import pytest

from webha.site.decisions import build_trusted_host_patterns, decide_install, decide_unpack, find_data_conflicts
from webha.site.state import SiteState
from webha_node.system.sql import hash_native_password


@pytest.mark.parametrize(
    ("password", "hashed"),
    [
        # The results of MySQL's PASSWORD().
        ("password", "*2470C0C06DEE42FD1618BB99005ADCA2EC9D1E19"),
        ("root", "*81F5E21E35407D884A6CD4A731AEBFB6AF209E1B"),
        ("drupal", "*7AFEAE5774E672996251E09B946CB3953FC67656"),
    ],
)
def test_database_password_hash_matches_mysqls_password_function(password, hashed):
    assert hash_native_password(password) == hashed


def build_site_state(**changes):
    values = {
        "mounted": True,
        "code": "complete",
        "release": "sha256:1",
        "primary": True,
        "database": True,
        "tables": 0,
        "installing": False,
        "password_hash": "*0",
        "privileges": True,
        "settings": "ours",
        "made": True,
    }
    return SiteState(**values | changes)


@pytest.mark.parametrize(
    ("state", "action"),
    [
        (None, "refuse"),
        (build_site_state(code=None), "refuse"),
        (build_site_state(code="none", mounted=False), "refuse"),
        (build_site_state(mounted=False), "refuse"),
        (build_site_state(code="foreign", release=None), "refuse"),
        (build_site_state(code="none", release=None), "unpack"),
        (build_site_state(code="partial", release=None), "unpack"),
        (build_site_state(), "nothing"),
        (build_site_state(release=None), "nothing"),
        (build_site_state(release="sha256:2"), "other"),
        (build_site_state(code="none", release=None, primary=False, tables=None), "unpack"),
    ],
)
def test_initial_site_code_is_unpacked_only_onto_a_mounted_volume_without_other_code(state, action):
    assert decide_unpack(state, "sha256:1").action == action


def test_installed_site_code_that_differs_from_the_configured_archive_is_reported_with_both_checksums():
    reason = decide_unpack(build_site_state(release="sha256:2"), "sha256:1").reason
    assert "sha256:2" in reason
    assert "sha256:1" in reason


@pytest.mark.parametrize(
    ("installed", "checksum", "version", "action"),
    [
        ("11.4.4", None, None, "nothing"),
        ("11.4.4", None, "11.4.4", "nothing"),
        ("11.4.4", None, "11.4.7", "other"),
        (None, None, "11.4.7", "nothing"),
        ("11.4.4", "sha256:1", None, "nothing"),
    ],
)
def test_deploy_notices_that_the_installed_drupal_version_differs_from_the_configured_one(
    installed, checksum, version, action
):
    verdict = decide_unpack(build_site_state(version=installed), checksum, version)
    assert verdict.action == action
    assert action == "nothing" or "has Drupal 11.4.4, but drupal_version is 11.4.7" in verdict.reason


@pytest.mark.parametrize(
    ("state", "action"),
    [
        (None, "refuse"),
        (build_site_state(primary=False), "refuse"),
        (build_site_state(tables=None), "refuse"),
        (build_site_state(tables=None, installing=True), "refuse"),
        (build_site_state(code="none"), "refuse"),
        (build_site_state(code="partial"), "refuse"),
        (build_site_state(code=None), "refuse"),
        (build_site_state(code="foreign", tables=70), "refuse"),
        (build_site_state(database=False), "refuse"),
        (build_site_state(), "install"),
        (build_site_state(installing=True), "install"),
        (build_site_state(installing=True, tables=30), "install"),
        (build_site_state(tables=1), "nothing"),
        (build_site_state(tables=70), "nothing"),
    ],
)
def test_a_site_is_installed_only_into_a_database_that_is_known_to_be_empty(state, action):
    assert decide_install(state).action == action


LOST_DATABASE = build_site_state()  # settings and release on the volume, and no table


def test_site_whose_database_is_empty_is_not_reinstalled_without_confirmation():
    verdict = decide_install(LOST_DATABASE, "hacloud")
    assert verdict.action == "refuse"
    assert "import its dump; or, also if it was never installed, repeat with --data confirm=hacloud" in verdict.reason
    assert find_data_conflicts({"a": None, "b": LOST_DATABASE}, "/r", "hacloud")[-1] == verdict.reason
    assert decide_install(LOST_DATABASE, None).action == "install"
    assert find_data_conflicts({"b": LOST_DATABASE}, "/r", None) == []


@pytest.mark.parametrize(
    ("changes", "action"),
    [
        ({"settings": "absent"}, "install"),  # a first deploy that was interrupted after unpacking
        ({"closed": True}, "install"),  # interrupted before the installer's first table
        ({"closed": True, "installing": True, "tables": 30}, "install"),
        ({"closed": True, "tables": 70}, "nothing"),
        ({"tables": 70}, "nothing"),
        ({"release": None}, "install"),  # an unmanaged Drupal
        ({"settings": "foreign"}, "nothing"),
    ],
)
def test_interrupted_site_installation_resumes_without_confirmation(changes, action):
    state = replace(LOST_DATABASE, **changes)
    assert decide_install(state, "hacloud").action == action
    assert find_data_conflicts({"a": state}, "/r", "hacloud") == []


@pytest.mark.parametrize(
    ("name", "others"),
    [
        ("10.0.0.250", ["10.0.0.2501", "10a0.0.250", "110.0.0.250"]),
        ("www.example-site.org", ["wwwxexample-site.org", "www.example-site.org.evil"]),
    ],
)
def test_trusted_host_pattern_matches_only_the_exact_host_name(name, others):
    (pattern,) = build_trusted_host_patterns([name], [])
    assert re.search(pattern, name)
    assert not any(re.search(pattern, other) for other in others)


def test_trusted_hosts_drop_duplicates_and_empty_names_and_keep_custom_patterns():
    assert build_trusted_host_patterns(["a", "", "b", "a"], [r".*\.x$"]) == ["^a$", "^b$", r".*\.x$"]
