"""Tests of three small modules: Apache's start time, the reset plan, and secrets."""

import os
import stat
import subprocess
import sys

import pytest

from webha.apache.state import ApacheState, parse_start_time
from webha.reset import decisions as reset
from webha.secrets import credentials as secrets

STATUS = """127.0.0.1
ServerVersion: Apache/2.4.66 (Debian)
CurrentTime: Sunday, 22-Nov-2026 20:14:11 UTC
RestartTime: Sunday, 22-Nov-2026 20:00:49 UTC
ServerUptimeSeconds: 802
Scoreboard: ____W_
"""


def test_apache_start_time_is_now_minus_the_uptime_on_its_status_page():
    assert parse_start_time(STATUS, 1_000_000) == 1_000_000 - 802


def test_apache_start_time_is_unaffected_by_a_daylight_saving_change():
    text = STATUS.replace("20:00:49 UTC", "21:00:49 CEST").replace("20:14:11 UTC", "20:14:11 CET")
    assert parse_start_time(text, 5000) == 5000 - 802


@pytest.mark.parametrize(
    "text", ["", "garbage", STATUS.replace("ServerUptimeSeconds", "Up"), STATUS.replace("802", "long")]
)
def test_apache_start_time_is_unknown_if_its_status_page_has_no_uptime(text):
    assert parse_start_time(text, 100) is None


@pytest.mark.parametrize(
    ("running", "loaded_at", "changed_at", "stale"),
    [
        (True, 100, 99.9, False),
        (True, 100, 100.9, True),
        (True, 100, 101.0, True),
        (True, 100, 500.0, True),
        (True, None, 0.0, True),
        (False, None, 500.0, False),
    ],
)
def test_running_apache_needs_a_reload_if_its_config_changed_after_it_was_loaded(running, loaded_at, changed_at, stale):
    server = ApacheState(True, running, frozenset(), frozenset(), loaded_at, changed_at)
    assert server.needs_reload is stale


@pytest.mark.parametrize("confirm", [None, "", "yes", "HACLOUD", "hacloud2"])
def test_reset_is_refused_unless_confirmed_with_the_cluster_name(confirm):
    plan = reset.plan_reset(None, confirm, "hacloud")
    assert plan.layers == ()
    assert "confirm=hacloud" in plan.refusal


def test_full_reset_covers_all_components_in_order_from_cloud_and_vip_down_to_etc_hosts():
    released = [
        "cloud",
        "vip",
        "metrics",
        "backup",
        "drupal",
        "gluster",
        "cluster",
        "apache",
        "galera",
        "firewall",
        "hosts",
    ]
    plan = reset.plan_reset(None, "hacloud", "hacloud")
    assert plan.is_full_reset
    assert [layer for layer in plan.layers if layer in released] == released


@pytest.mark.parametrize(
    ("layer", "layers"),
    [
        ("galera", ("galera",)),
        ("galera,vip", ("vip", "galera")),
        (" drupal , vip", ("vip", "drupal")),
        ("vip,vip", ("vip",)),
    ],
)
def test_reset_removes_selected_components_top_of_the_stack_first_whatever_order_they_are_given_in(layer, layers):
    assert reset.plan_reset(layer, "hacloud", "hacloud") == reset.ResetPlan(layers)


@pytest.mark.parametrize("layer", ["mysql", "vip,mysql", "vip,mysql,galera"])
def test_reset_refuses_an_unknown_component_and_names_it_in_the_error(layer):
    plan = reset.plan_reset(layer, "hacloud", "hacloud")
    assert plan.layers == ()
    assert plan.refusal.startswith("no layer mysql:")


@pytest.fixture
def directory(tmp_path, monkeypatch):
    monkeypatch.delenv("WEBHA_DRUPAL_TOKEN", raising=False)
    return tmp_path / "secrets"


def test_secret_is_generated_once_and_then_reused(directory):
    first = secrets.get_or_create_secret("drupal_token", directory)
    assert len(first) >= 40
    assert secrets.get_or_create_secret("drupal_token", directory) == first
    assert secrets.get_or_create_secret("other_token", directory) != first


def test_generated_secret_is_readable_only_by_its_owner(directory):
    previous_umask = os.umask(0)
    try:
        secrets.get_or_create_secret("drupal_token", directory)
    finally:
        os.umask(previous_umask)
    assert stat.S_IMODE((directory / "drupal_token").stat().st_mode) == 0o600
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    assert [path.name for path in directory.iterdir()] == ["drupal_token"]


def test_secret_from_the_environment_overrides_the_stored_one_without_replacing_it(directory, monkeypatch):
    stored = secrets.get_or_create_secret("drupal_token", directory)
    monkeypatch.setenv("WEBHA_DRUPAL_TOKEN", "from outside")
    assert secrets.get_or_create_secret("drupal_token", directory) == "from outside"
    monkeypatch.delenv("WEBHA_DRUPAL_TOKEN")
    assert secrets.get_or_create_secret("drupal_token", directory) == stored


def test_secret_is_generated_if_its_environment_variable_is_empty(directory, monkeypatch):
    monkeypatch.setenv("WEBHA_DRUPAL_TOKEN", "")
    assert len(secrets.get_or_create_secret("drupal_token", directory)) >= 40


def test_manually_written_secret_is_read_without_its_trailing_newline(directory):
    directory.mkdir()
    (directory / "drupal_token").write_text("by hand\n")
    assert secrets.get_or_create_secret("drupal_token", directory) == "by hand"


def test_process_that_loses_the_race_to_create_a_secret_uses_the_winners_value(directory, monkeypatch):
    link = os.link

    def link_after_rival(new, path):
        path.write_text("the first one's\n")
        link(new, path)

    monkeypatch.setattr(os, "link", link_after_rival)
    assert secrets.get_or_create_secret("drupal_token", directory) == "the first one's"
    assert [path.name for path in directory.iterdir()] == ["drupal_token"]


def test_concurrent_processes_get_the_same_generated_secret(directory):
    code = (
        "import sys, pathlib; from webha.secrets.credentials import get_or_create_secret as secret; sys.stdin.read(); "
        "print(secret('drupal_token', pathlib.Path(sys.argv[1])))"
    )
    processes = [
        subprocess.Popen(
            [sys.executable, "-c", code, directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        for _ in range(4)
    ]
    for process in processes:
        process.stdin.close()
    outputs = {process.stdout.read() for process in processes}
    assert [process.wait(10) for process in processes] == [0] * 4
    assert outputs == {(directory / "drupal_token").read_text()}
