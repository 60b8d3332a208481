"""One node's part: what it hears of Pacemaker, and the message that comes of a problem that lasts."""

import json
import os
import time

import pytest

from tests.receivers import Receivers
from tests.unit.stubs import fake_program
from webha_node.monitor.alerts import channels, notifier, outbox, silence
from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.notifier import Notifier
from webha_node.monitor.alerts.peers import encode_report
from webha_node.monitor.state import Problem
from webha_node.system import lock, maintenance, readiness

NODES = {"nodoha": "10.0.0.134", "nodoha2": "10.0.0.135", "nodoha3": "10.0.0.136"}
GONE = Problem("node-away", "cluster", "nodoha2 is not in the cluster", "crm_mon -1rf", "nodoha2", 1000.0)
OWN = NodeReport(holds=True, ready=True)


@pytest.fixture
def people():
    there = Receivers()
    yield there
    there.close()


@pytest.fixture
def node(tmp_path, monkeypatch, people):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    for module, name, value in (
        (outbox, "OUTBOX_FILE", tmp_path / "kept/alerts"),
        (channels, "CHANNELS_FILE", tmp_path / "alerts.json"),
        (lock, "LOCK_PATH", tmp_path / "lock"),
        (maintenance, "CIB_PATH", tmp_path / "cib.xml"),
        (readiness, "REPORT_PATH", tmp_path / "ready.json"),
        (silence, "get_uptime_seconds", lambda: 1e6),
        (notifier, "probe_tcp_port", lambda *_: True),
    ):
        monkeypatch.setattr(module, name, value)
    fake_program(tmp_path, "attrd_updater", f"cat {tmp_path}/said 2>/dev/null")
    (tmp_path / "alerts.json").write_text(json.dumps({"cluster": "hacloud", "url": people.url}))
    made = Notifier("nodoha", NODES, "10.0.0.250")
    made.outbox.start(("url",))
    return made


def settled(people, number):
    end = time.monotonic() + 5
    while len(people.got) < number and time.monotonic() < end:
        time.sleep(0.02)
    time.sleep(0.1)
    return [one["body"]["summary"] for one in people.got]


def test_a_problem_that_lasts_is_told_once_and_so_is_its_end(node, people, tmp_path):
    for second in range(1000, 1060, 5):
        node.publish_and_alert([GONE], OWN, quorate=True, now=float(second))
        settled(people, second > 1020)
    back = encode_report(NodeReport(ready=True))
    (tmp_path / "said").write_text(f'name="webha-watch" host="nodoha2" value="{back}"\n')
    node.collect_reports(NODES)
    for second in range(1060, 1120, 5):
        node.publish_and_alert([], OWN, quorate=True, now=float(second))
    assert settled(people, 2) == ["nodoha2 is off or not reached", "nodoha2 is well again"]


def test_what_another_node_has_told_is_known(node, people, tmp_path):
    said = encode_report(NodeReport(marks={"nodoha2": (1, True)}))
    (tmp_path / "said").write_text(f'name="webha-watch" host="nodoha3" value="{said}"\n')
    assert set(node.collect_reports({"nodoha", "nodoha3"})) == {"nodoha3"}
    for second in range(1000, 1100, 5):
        node.publish_and_alert([GONE], OWN, quorate=True, now=float(second))
    assert settled(people, 0) == []


def test_a_node_without_a_majority_is_silent_while_others_serve(node, people, monkeypatch):
    alone = [GONE, Problem("no-quorum", "cluster", "alone", "help", "", 1000.0)]
    for second in range(1000, 1100, 5):
        node.publish_and_alert(alone, NodeReport(), quorate=False, now=float(second))
    assert settled(people, 0) == []
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda *_: False)
    for second in range(1100, 1200, 5):
        node.publish_and_alert(alone, NodeReport(), quorate=False, now=float(second))
    assert settled(people, 1) == ["the site is not served; nodoha2 is off or not reached"]


@pytest.mark.parametrize(
    ("databases", "second", "third", "speaks"),
    [
        pytest.param(3, None, True, False, id="the link to the holder is broken"),
        pytest.param(2, None, True, True, id="one is off, and the other's Apache has outlived its cluster"),
        pytest.param(3, True, True, True, id="both Apaches have"),
        pytest.param(3, None, False, True, id="the others have no majority either"),
        pytest.param(1, None, None, True, id="both are off"),
    ],
)
def test_a_node_that_does_not_reach_the_site_is_silent_only_where_the_others_live(
    node, monkeypatch, *, databases, second, third, speaks
):
    answers = {NODES["nodoha2"]: second, NODES["nodoha3"]: third}
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda there, *_: answers.get(there))
    readiness.write_report(readiness.ReadinessReport(750, {}, {"wsrep_cluster_size": str(databases)}))
    for now in range(1000, 1050, 5):
        node.publish_and_alert(
            [GONE, Problem("no-quorum", "cluster", "alone", "help")], NodeReport(), quorate=False, now=float(now)
        )
    assert bool(node.outbox.get_expected_marks()) is speaks


@pytest.mark.parametrize(("marks", "arrive"), [({"nodoha": (1, True)}, 0), ({}, 1)])
def test_what_was_written_alone_waits_for_the_others_word_when_the_network_returns(
    node, people, tmp_path, monkeypatch, *, marks, arrive
):
    """It returns at the worst moment: while the node connects to the webhook."""
    alone, knock, back = Notifier("nodoha", NODES, node.vip), channels.Channels.check_connection, []
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda *_: bool(back))
    monkeypatch.setattr(channels.Channels, "check_connection", lambda *given: back.append(knock(*given)))
    for now in range(1000, 1050, 5):
        alone.publish_and_alert(
            [GONE, Problem("no-quorum", "cluster", "alone", "help")], NodeReport(), quorate=False, now=float(now)
        )
    assert not alone.outbox.flush_channel("url")
    assert people.got == []
    (tmp_path / "said").write_text(
        f'name="webha-watch" host="nodoha3" value="{encode_report(NodeReport(marks=marks))}"\n'
    )
    alone.collect_reports(NODES)
    alone.publish_and_alert([], NodeReport(), quorate=True, now=1050.0)
    assert alone.outbox.flush_channel("url")
    assert len(people.got) == arrive


def test_without_anybody_to_tell_nothing_waits(node, tmp_path):
    (tmp_path / "alerts.json").write_text("{}")
    for second in range(1000, 1100, 5):
        node.publish_and_alert([GONE], OWN, quorate=True, now=float(second))
    assert node.outbox.get_expected_marks() == {}


def test_a_damaged_list_of_addresses_leaves_the_one_before(node, people, tmp_path, capfd):
    node.publish_and_alert([], OWN, quorate=True, now=1000.0)
    (tmp_path / "alerts.json").write_text("[]")
    node.publish_and_alert([], OWN, quorate=True, now=1005.0)
    assert node.channels.url == people.url
    assert "deploy again" in capfd.readouterr().out
