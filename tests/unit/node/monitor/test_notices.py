"""A cluster without an alert channel tells each site's administrators about lasting problems."""

import json
from dataclasses import replace

import pytest

from webha_node.monitor import notices
from webha_node.monitor.alerts.events import ClusterView, NodeReport
from webha_node.monitor.state import create_problem
from webha_node.system import sites
from webha_node.web.front_page import LOGIN_FILE

NOW = 10_000.0


@pytest.fixture
def publish(tmp_path, monkeypatch):
    monkeypatch.setattr(notices, "NOTICES_DIR", tmp_path / "notices")
    monkeypatch.setattr(sites, "CONFIG_DIR", tmp_path / "sites")
    for name in ("main", "shop", "test"):
        (sites.CONFIG_DIR / name).mkdir(parents=True)
    (sites.CONFIG_DIR / "test" / LOGIN_FILE).touch()

    def publish_problems(*problems, age=1000, work="", has_channel=False):
        found = tuple(replace(create_problem(code, "text", "", about), since=NOW - age) for code, about in problems)
        view = ClusterView("web1", ("web1", "web2"), {"web1": NodeReport(found)}, work=work)
        notices.publish_notices(view, NOW, has_channel=has_channel)
        return {path.stem: list(json.loads(path.read_text())) for path in notices.NOTICES_DIR.glob("*")}

    return publish_problems


def test_each_live_site_learns_of_a_lost_node_and_of_its_own_backup_and_mail(publish):
    problems = ("node-away", "web2"), ("backup-old", ""), ("mail-waiting", "shop"), ("version-insecure", "shop")
    assert publish(*problems) == {"main": ["node", "backup"], "shop": ["node", "mail"]}
    assert publish() == {}


@pytest.mark.parametrize("circumstances", [{"age": 5}, {"work": "a run"}, {"has_channel": True}])
def test_no_notice_appears_at_once_or_during_a_command_or_with_an_alert_channel(publish, circumstances):
    assert publish(("node-away", "web2"), **circumstances) == {}


def test_notice_stays_during_a_command(publish):
    assert publish(("node-away", "web2")) == publish(("node-away", "web2"), work="a run") != {}
