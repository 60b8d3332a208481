"""Validation of settings, and its error messages."""

import runpy
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pyinfra.api.exceptions import PyinfraError

from webha.settings import failover
from webha.settings.failover import Timers
from webha.settings.schema import (
    SECRET_SETTINGS,
    TASK_OPTION_NAMES,
    VALIDATORS,
    Settings,
    find_invalid_value_problems,
    find_unknown_key_problems,
)

from ..prepared import prepare
from ..stubs import ROOT

DEFAULTS = {key: value for key, value in runpy.run_path(str(ROOT / "group_data/all.py")).items() if key[0] != "_"}


def test_every_setting_has_a_validator_that_accepts_its_default():
    assert set(VALIDATORS) == set(DEFAULTS)
    assert find_invalid_value_problems(DEFAULTS) == []


@pytest.mark.parametrize(
    ("key", "value", "allowed"),
    [
        ("vip_netmask", "255.255.255.0", "a whole number from 1 to 30"),
        ("vip_netmask", True, "a whole number from 1 to 30"),
        ("vip_netmask", "31", "a whole number from 1 to 30"),
        ("site_mount_point", "/var/www/../html", "without . and .."),
        ("site_mount_point", "var/www", "an absolute path"),
        ("server_name", "straße.example", "as xn--"),
        ("backup_host_key", "a ssh-ed25519 AAAA\nb ssh-ed25519 AAAB", "one public key"),
        ("gluster_brick", "/a b", "an absolute path"),
        ("cluster_name", "web;2", "a letter, then"),
        ("galera_packages", "mariadb-server", "a list"),
        ("galera_packages", [], "a list"),
        ("wsrep_slave_threads", "four", "a whole number"),
        ("innodb_buffer_pool_size", "lots", "a size such as 128M"),
        ("apache_timeouts", {"start": "60s"}, "for monitor, start, stop"),
        ("stonith_enabled", "no", "True or False"),
        ("vip", "10.0.0.250/24", "an IPv4 address"),
        ("site_database_name", "my-db", "a letter, then"),
        ("site_database_name", "a" * 33, "32 at most"),
        ("floating_ip", "None", "None (on the command line: null)"),
        ("openstack_cloud", "None", "None (on the command line: null)"),
        ("gluster_options", {"storage.reserve": 1}, "a number in quotes"),
        ("resource_defaults", {"resource-stickiness": 100}, "a number in quotes"),
        ("drupal_releases", {"13": "http://x/drupal.tar.gz"}, 'for "12" and "13"'),
        ("drupal_releases", {13: ("a", "b"), 12: ("a", "b")}, 'for "12" and "13"'),
        ("drupal_releases", {}, 'for "12" and "13"'),
        ("site_title", 2024, 'write it in quotes: site_title = "2024"'),
        ("site_title", "two\nlines", "a text of one line"),
        ("corosync_token", 5, "a whole number from 100"),
    ],
)
def test_setting_of_the_wrong_type_or_range_is_rejected_with_the_allowed_values(key, value, allowed):
    (problem,) = find_invalid_value_problems(DEFAULTS | {key: value})
    assert problem.startswith(f"{key} is {value!r}: allowed is ")
    assert allowed in problem


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("vip_netmask", "24"),
        ("floating_ip", None),
        ("floating_ip", ""),
        ("mariadb_repository", "file:/srv/mirror"),
        ("mariadb_repository_key", Path("key.asc")),
        ("innodb_buffer_pool_size", 134217728),
        ("innodb_buffer_pool_size", "1g"),
        ("php_settings", {"disable_functions": "", "display_errors": False, "memory_limit": 1}),
        ("apache_modules", ["php8.4"]),
        ("galera_bind_address", "*"),
        ("site_database_name", "MySite"),
        ("site_checksum", f"sha256:{'A' * 64}"),
        ("failovers", {**DEFAULTS["failovers"], "mine": DEFAULTS["failovers"]["fast"] | {"corosync_token": 1500}}),
    ],
)
def test_valid_non_default_setting_values_are_accepted(key, value):
    assert find_invalid_value_problems(DEFAULTS | {key: value}) == []


@pytest.mark.parametrize(
    ("key", "value", "normalized"),
    [
        ("backup_host_key", "ssh-ed25519 AAAA root@backup", "ssh-ed25519 AAAA"),  # /etc/ssh/ssh_host_ed25519_key.pub
        ("backup_host_key", "backup ssh-ed25519 AAAA", "ssh-ed25519 AAAA"),  # ssh-keyscan
        ("backup_host_key", "# b:2222 SSH-2.0-OpenSSH\n[b]:2222 ssh-ed25519 AAAA\r\n", "ssh-ed25519 AAAA"),
        ("backup_host_key", "|1|a+=|b/= ecdsa-sha2-nistp256 AAAA", "ecdsa-sha2-nistp256 AAAA"),  # known_hosts
        ("backup_host_key", None, None),
        ("backup_target", "/srv/backup/", "/srv/backup"),
        ("backup_target", "sftp://a@b//srv/backup/", "sftp://a@b//srv/backup"),
        ("site_mount_point", "/var/www/html/drupal/", "/var/www/html/drupal"),
        ("gluster_brick", "/gluster/", "/gluster"),
        ("server_name", "www.españa.example", "www.xn--espaa-rta.example"),
        ("server_name", "WWW.Example.org", "WWW.Example.org"),
        ("domain", "münchen.example", "xn--mnchen-3ya.example"),
    ],
)
def test_setting_in_a_common_alternative_format_is_normalized(key, value, normalized):
    assert find_invalid_value_problems({key: value}) == []
    assert getattr(Settings({key: value}), key) == normalized


def test_custom_php_settings_extend_the_defaults_but_custom_backup_retention_replaces_them():
    overrides = {
        "php_settings": {"memory_limit": "1G", "upload_max_filesize": None, "x": True},
        "backup_keep": {"daily": 1},
    }
    assert find_invalid_value_problems({"php_settings": overrides["php_settings"]}) == []
    settings = Settings(overrides)
    remaining = {key: value for key, value in DEFAULTS["php_settings"].items() if key != "upload_max_filesize"}
    assert settings.php_settings == remaining | {"memory_limit": "1G", "x": True}
    assert settings.backup_keep == {"daily": 1}


def test_settings_fall_back_to_their_defaults_and_are_read_only():
    assert {key: getattr(Settings({}), key) for key in DEFAULTS} == DEFAULTS
    with pytest.raises(AttributeError):
        Settings({}).vip = "10.0.0.1"


@pytest.mark.parametrize("value", ["yes", 1, "False", None])
def test_takeover_option_accepts_only_booleans(value):
    assert find_invalid_value_problems({"takeover": value}) == [f"takeover is {value!r}: allowed is True or False"]
    assert find_invalid_value_problems({"takeover": True}) == find_invalid_value_problems({"takeover": False}) == []


@pytest.mark.parametrize(
    "changes",
    [
        {"guard_patience": "6"},
        {"corosync_token": "3s"},
        {"guard_patince": 6},
        {"ready_interval": 0},
        {"gluster_options": None},
    ],
)
def test_failover_profile_with_an_invalid_timer_is_rejected(changes):
    (problem,) = find_invalid_value_problems({"failovers": {"mine": DEFAULTS["failovers"]["fast"] | changes}})
    assert "allowed is columns, each with corosync_token" in problem


def test_failover_profile_with_missing_timers_is_rejected():
    assert find_invalid_value_problems({"failovers": {"mine": {"corosync_token": 1000}}}) != []


@pytest.mark.parametrize(
    ("key", "suggestion"),
    [("failver", "failover"), ("vipp", "vip"), ("wsrep_slave_thread", "wsrep_slave_threads"), ("comfirm", "confirm")],
)
def test_misspelled_command_line_setting_is_rejected_with_a_suggestion(key, suggestion):
    assert find_unknown_key_problems([key]) == [f"{key}: no such setting, did you mean {suggestion}?"]


def test_unknown_setting_without_a_close_match_is_rejected_with_a_link_to_the_docs():
    assert find_unknown_key_problems(["zzz"]) == ["zzz: no such setting; docs/data.md names them all"]


def test_custom_inventory_data_is_accepted_unless_it_looks_like_a_misspelled_setting():
    assert find_unknown_key_problems([], ["backup_host", "mail_relay", "_sudo", "ssh_user", *VALIDATORS]) == []
    assert find_unknown_key_problems([], ["vip", "vip2", "vips", "floating_ip", "floating_ip6"]) == []
    assert find_unknown_key_problems([], ["site_databse_name"]) == [
        "site_databse_name: no such setting, did you mean site_database_name?"
    ]


def test_custom_inventory_key_can_be_overridden_on_the_command_line():
    assert find_unknown_key_problems(["backup_host", "address"], ["backup_host"]) == []
    assert find_unknown_key_problems(["backup_host"]) != []


@pytest.mark.parametrize("key", [*TASK_OPTION_NAMES, *VALIDATORS, "_sudo", "ssh_user"])
def test_every_setting_and_task_option_is_accepted_on_the_command_line(key):
    assert find_unknown_key_problems([key]) == []


# Arbitrary values: whatever the validators accept must not cause a traceback later.
ANYTHING = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=9)
ANYTHING |= st.lists(ANYTHING, max_size=2) | st.dictionaries(st.text(max_size=3), ANYTHING, max_size=2)


@given(st.sampled_from(sorted(VALIDATORS)), ANYTHING)
def test_arbitrary_setting_value_is_accepted_or_rejected_with_a_message_and_never_crashes(key, value):
    """No value causes a traceback, and the message names the key and the allowed values."""
    problems = find_invalid_value_problems({key: value})
    shown = "not shown here" if key in SECRET_SETTINGS and isinstance(value, (str, list, tuple, dict)) else repr(value)
    assert (
        problems == []
        if VALIDATORS[key].fits(value)
        else problems[0].startswith(
            (f"{key} is {shown}: allowed is {VALIDATORS[key].allowed}", f"{key} holds a number of more")
        )
    )


@pytest.mark.parametrize(
    ("key", "value", "message"),
    ids=range(7),
    argvalues=[
        ("site_title", "x" * 4097, "a text of 4097 characters, and 4096 are taken"),
        ("site_title", "'" * 10**7, "a text of 10000000 characters, and 4096 are taken"),
        ("php_settings", {"x": "1" * 5000}, "a text of 5000 characters, and 4096 are taken"),
        ("php_settings", {"x" * 5000: "1"}, "a text of 5000 characters, and 4096 are taken"),
        ("ssh_sources", ["10.0.0.1"] * 1001, "1001 values, and 1000 are taken"),
        ("corosync_token", 10**5000, "a number of more than 18 digits"),
        ("failovers", {"mine": {"gluster_options": {"a": "1" * 5000}}}, "a text of 5000 characters"),
    ],
)
def test_oversized_setting_is_rejected_with_a_short_message(key, value, message):
    (problem,) = find_invalid_value_problems(DEFAULTS | {key: value})
    assert problem.startswith(f"{key} holds {message}")
    assert len(problem) < 100


def test_setting_at_the_maximum_size_is_accepted():
    assert find_invalid_value_problems(DEFAULTS | {"site_title": "x" * 4096, "ssh_sources": ["10.0.0.1"] * 1000}) == []


def test_size_limit_for_settings_does_not_apply_to_drush_commands_or_custom_inventory_data():
    assert find_invalid_value_problems({"run": "php:eval " + "x" * 5000, "files": ["/srv/a"] * 2000}) == []


PROFILE = DEFAULTS["failovers"]["fast"]


@given(st.sampled_from(sorted(PROFILE)), ANYTHING)
def test_every_valid_custom_failover_profile_gives_a_failure_detection_time_above_zero(key, value):
    table = {"mine": PROFILE | {key: value}}
    if find_invalid_value_problems({"failovers": table}) == []:
        timers = failover.adjust_timers_to_token(failover.resolve_profile("mine", table, {}, {}), 3)
        assert Timers(**timers).detection > 0


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({"failver": "fast"}, "failver: no such setting, did you mean failover?"),
        ({"gluster_brick": "gluster"}, "gluster_brick is 'gluster': allowed is"),
    ],
)
@pytest.mark.parametrize("task", ["deploy.py", "tasks/vip.py", "tasks/reset.py", "tasks/cloud.py"])
def test_invalid_setting_stops_a_run_before_any_change(task, data, message):
    options = {"confirm": "hacloud"} if "reset" in task else {}
    with pytest.raises(PyinfraError) as refused:
        prepare(task, **options, **data)
    assert "nothing was changed on any node:" in str(refused.value)
    assert message in str(refused.value)


@pytest.mark.parametrize("option", ["--serial", "--no-wait"])
def test_pyinfra_options_serial_and_no_wait_are_refused(monkeypatch, option):
    monkeypatch.setattr("sys.argv", ["pyinfra", option, "inventory.py", "deploy.py"])
    with pytest.raises(PyinfraError, match=f"{option} is not supported: run without it"):
        prepare("tasks/galera.py")


def test_reset_with_a_misspelled_confirm_option_suggests_the_right_spelling():
    with pytest.raises(PyinfraError, match=r"comfirm: no such setting, did you mean confirm\?"):
        prepare("tasks/reset.py", comfirm="hacloud")


def test_status_checks_the_cluster_even_if_a_setting_is_invalid():
    """The status changes nothing, so an invalid PHP setting must not keep an administrator from running it."""
    with pytest.raises(PyinfraError, match=r"^the cluster is not healthy: hosts"):  # the fake nodes return nothing
        prepare("tasks/status.py", php_settings="nonsense")


def test_pyinfras_ssh_settings_are_accepted_but_misspelled_ssh_setting_names_are_rejected():
    assert find_unknown_key_problems(["ssh_port", "ssh_connect_retries", "_sudo"]) == []
    assert find_unknown_key_problems(["ssh_source"]) == ["ssh_source: no such setting, did you mean ssh_sources?"]
    assert find_unknown_key_problems(["ssh_prot"]) == ["ssh_prot: no such setting; docs/data.md names them all"]
