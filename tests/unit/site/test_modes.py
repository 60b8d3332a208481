"""When a site becomes quiet or live. tests/lab/test_copies.py tests the effect."""

import pytest

from webha.site.modes import Event, choose_quiet_reason
from webha_node.monitor import site_activity
from webha_node.site import mode
from webha_node.site.mode import QUIET_AS_COPY, QUIET_BY_SETTING, Mode

NEW, LIVE = Mode(), Mode("a", "", 1.0)
COPY, SET_QUIET = Mode("a", QUIET_AS_COPY), Mode("a", QUIET_BY_SETTING)


@pytest.mark.parametrize("event", [Event.IMPORT, Event.RESTORE])
def test_first_data_of_a_site_that_has_never_been_live_makes_it_quiet(event):
    assert choose_quiet_reason(NEW, event, has_data=False, is_quiet_by_setting=False) == QUIET_AS_COPY


@pytest.mark.parametrize("event", list(Event))
@pytest.mark.parametrize(("before", "has_data"), [(LIVE, True), (LIVE, False), (NEW, True)])
def test_live_site_and_one_of_an_earlier_version_stay_live(event, before, has_data):
    assert not choose_quiet_reason(before, event, has_data=has_data, is_quiet_by_setting=False)


@pytest.mark.parametrize("event", list(Event))
def test_copy_goes_live_only_on_request(event):
    reason = choose_quiet_reason(COPY, event, has_data=True, is_quiet_by_setting=False)
    assert reason == ("" if event is Event.GO_LIVE else None)


def test_site_quiet_setting_wins_and_its_removal_makes_the_site_live():
    assert choose_quiet_reason(LIVE, Event.DEPLOY, has_data=True, is_quiet_by_setting=True) == QUIET_BY_SETTING
    assert choose_quiet_reason(SET_QUIET, Event.GO_LIVE, has_data=True, is_quiet_by_setting=True) is None
    assert choose_quiet_reason(SET_QUIET, Event.DEPLOY, has_data=True, is_quiet_by_setting=False) == ""


@pytest.mark.parametrize(
    ("client", "referer", "code"),
    [
        ("192.0.2.{}", "https://www.example.org/shop/", "site-quiet-visited"),
        ("192.0.2.{}", "-", "site-quiet"),
        ("192.0.2.1", "https://www.example.org/", "site-quiet"),
        ("2001:db8::{}", "https://www.example.org/", "site-quiet"),
    ],
    ids=["visitors", "scanners", "the owner", "one IPv6 client"],
)
def test_quiet_site_is_an_error_only_with_real_visitors(tmp_path, monkeypatch, client, referer, code):
    line = '{} - - [05/Jan/2027:10:00:00 +0000] "GET /a.css HTTP/1.1" 200 512 "{}" "Firefox"\n'
    (tmp_path / "log").write_text("".join(line.format(client.format(number), referer) for number in range(1, 9)))
    monkeypatch.setattr(site_activity, "ACCESS_LOG", tmp_path / "log")
    monkeypatch.setattr(mode, "read_local_modes", lambda: {"main": COPY})
    codes = (*site_activity.ALERT_CODES, *site_activity.NOTE_CODES)
    (problem,) = site_activity.find_problems("/var/www/html/drupal", str(tmp_path), codes)
    assert (problem.code, "live" in problem.help) == (code, True)
