"""apache.loaded_at, guards.shortcomings' neighbours reset.plan and secrets: small modules, one file."""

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


def test_the_time_of_loading_is_counted_back_from_now():
    assert parse_start_time(STATUS, 1_000_000) == 1_000_000 - 802


def test_a_change_to_winter_time_does_not_matter():
    text = STATUS.replace("20:00:49 UTC", "21:00:49 CEST").replace("20:14:11 UTC", "20:14:11 CET")
    assert parse_start_time(text, 5000) == 5000 - 802


@pytest.mark.parametrize(
    "text", ["", "garbage", STATUS.replace("ServerUptimeSeconds", "Up"), STATUS.replace("802", "long")]
)
def test_a_status_page_without_its_times_tells_nothing(text):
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
def test_apache_is_stale_when_a_file_is_newer_than_what_it_read(running, loaded_at, changed_at, stale):
    server = ApacheState(True, running, frozenset(), frozenset(), loaded_at, changed_at)
    assert server.needs_reload is stale


@pytest.mark.parametrize("confirm", [None, "", "yes", "HACLOUD", "hacloud2"])
def test_nothing_is_reset_without_the_clusters_name(confirm):
    plan = reset.plan_reset(None, confirm, "hacloud")
    assert plan.layers == ()
    assert "confirm=hacloud" in plan.refusal


def test_everything_is_reset_from_the_top_down():
    assert reset.plan_reset(None, "hacloud", "hacloud") == reset.ResetPlan(
        ("cloud", "vip", "metrics", "backup", "drupal", "gluster", "cluster", "apache", "galera", "firewall", "hosts")
    )


@pytest.mark.parametrize(
    ("layer", "layers"),
    [
        ("galera", ("galera",)),
        ("galera,vip", ("vip", "galera")),
        (" drupal , vip", ("vip", "drupal")),
        ("vip,vip", ("vip",)),
    ],
)
def test_named_layers_are_reset_in_the_order_of_taking_down(layer, layers):
    assert reset.plan_reset(layer, "hacloud", "hacloud") == reset.ResetPlan(layers)


@pytest.mark.parametrize("layer", ["mysql", "vip,mysql", "vip,mysql,galera"])
def test_an_unknown_layer_is_named_and_nothing_is_reset(layer):
    plan = reset.plan_reset(layer, "hacloud", "hacloud")
    assert plan.layers == ()
    assert plan.refusal.startswith("no layer mysql:")


@pytest.fixture
def directory(tmp_path, monkeypatch):
    monkeypatch.delenv("WEBHA_DRUPAL_TOKEN", raising=False)
    return tmp_path / "secrets"


def test_a_secret_is_made_once_and_kept(directory):
    first = secrets.get_or_create_secret("drupal_token", directory)
    assert len(first) >= 40
    assert secrets.get_or_create_secret("drupal_token", directory) == first
    assert secrets.get_or_create_secret("other_token", directory) != first


def test_nobody_else_can_read_a_secret(directory):
    before = os.umask(0)
    try:
        secrets.get_or_create_secret("drupal_token", directory)
    finally:
        os.umask(before)
    assert stat.S_IMODE((directory / "drupal_token").stat().st_mode) == 0o600
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    assert [one.name for one in directory.iterdir()] == ["drupal_token"]


def test_the_environments_secret_wins_and_is_not_written_down(directory, monkeypatch):
    kept = secrets.get_or_create_secret("drupal_token", directory)
    monkeypatch.setenv("WEBHA_DRUPAL_TOKEN", "from outside")
    assert secrets.get_or_create_secret("drupal_token", directory) == "from outside"
    monkeypatch.delenv("WEBHA_DRUPAL_TOKEN")
    assert secrets.get_or_create_secret("drupal_token", directory) == kept


def test_an_empty_variable_is_no_secret(directory, monkeypatch):
    monkeypatch.setenv("WEBHA_DRUPAL_TOKEN", "")
    assert len(secrets.get_or_create_secret("drupal_token", directory)) >= 40


def test_a_secret_put_there_by_hand_is_taken_without_its_newline(directory):
    directory.mkdir()
    (directory / "drupal_token").write_text("by hand\n")
    assert secrets.get_or_create_secret("drupal_token", directory) == "by hand"


def test_a_maker_that_comes_second_takes_the_firsts_secret(directory, monkeypatch):
    link = os.link

    def beaten(new, path):
        path.write_text("the first one's\n")
        link(new, path)

    monkeypatch.setattr(os, "link", beaten)
    assert secrets.get_or_create_secret("drupal_token", directory) == "the first one's"
    assert [one.name for one in directory.iterdir()] == ["drupal_token"]


def test_concurrent_makers_agree(directory):
    code = (
        "import sys, pathlib; from webha.secrets.credentials import get_or_create_secret as secret; sys.stdin.read(); "
        "print(secret('drupal_token', pathlib.Path(sys.argv[1])))"
    )
    makers = [
        subprocess.Popen(
            [sys.executable, "-c", code, directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        for _ in range(4)
    ]
    for maker in makers:
        maker.stdin.close()
    said = {maker.stdout.read() for maker in makers}
    assert [maker.wait(10) for maker in makers] == [0] * 4
    assert said == {(directory / "drupal_token").read_text()}
