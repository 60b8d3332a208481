"""One node's notifier: the reports it reads from Pacemaker, and the alerts it sends for a lasting problem."""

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
NODE_AWAY = Problem("node-away", "cluster", "nodoha2 is not in the cluster", "crm_mon -1rf", "nodoha2", 1000.0)
OWN_REPORT = NodeReport(holds=True, ready=True)


@pytest.fixture
def receivers():
    servers = Receivers()
    yield servers
    servers.close()


@pytest.fixture
def node(tmp_path, monkeypatch, receivers):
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
    (tmp_path / "alerts.json").write_text(json.dumps({"cluster": "hacloud", "url": receivers.url}))
    node_notifier = Notifier("nodoha", NODES, "10.0.0.250")
    node_notifier.outbox.start(("url",))
    return node_notifier


def wait_for_summaries(receivers, count):
    end = time.monotonic() + 5
    while len(receivers.got) < count and time.monotonic() < end:
        time.sleep(0.02)
    time.sleep(0.1)
    return [delivery["body"]["summary"] for delivery in receivers.got]


def test_lasting_problem_sends_one_alert_and_one_recovery_message(node, receivers, tmp_path):
    for second in range(1000, 1060, 5):
        node.publish_and_alert([NODE_AWAY], OWN_REPORT, quorate=True, now=float(second))
        wait_for_summaries(receivers, second > 1020)
    recovered_report = encode_report(NodeReport(ready=True))
    (tmp_path / "said").write_text(f'name="webha-watch" host="nodoha2" value="{recovered_report}"\n')
    node.collect_reports(NODES)
    for second in range(1060, 1120, 5):
        node.publish_and_alert([], OWN_REPORT, quorate=True, now=float(second))
    assert wait_for_summaries(receivers, 2) == ["nodoha2 is off or not reached", "nodoha2 is well again"]


def test_notifier_skips_an_alert_that_a_peer_reports_as_already_sent(node, receivers, tmp_path):
    report = encode_report(NodeReport(marks={"nodoha2": (1, True)}))
    (tmp_path / "said").write_text(f'name="webha-watch" host="nodoha3" value="{report}"\n')
    assert set(node.collect_reports({"nodoha", "nodoha3"})) == {"nodoha3"}
    for second in range(1000, 1100, 5):
        node.publish_and_alert([NODE_AWAY], OWN_REPORT, quorate=True, now=float(second))
    assert wait_for_summaries(receivers, 0) == []


def test_node_without_quorum_sends_no_alert_while_other_nodes_serve_the_site(node, receivers, monkeypatch):
    problems = [NODE_AWAY, Problem("no-quorum", "cluster", "alone", "help", "", 1000.0)]
    for second in range(1000, 1100, 5):
        node.publish_and_alert(problems, NodeReport(), quorate=False, now=float(second))
    assert wait_for_summaries(receivers, 0) == []
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda *_: False)
    for second in range(1100, 1200, 5):
        node.publish_and_alert(problems, NodeReport(), quorate=False, now=float(second))
    assert wait_for_summaries(receivers, 1) == ["the site is not served; nodoha2 is off or not reached"]


@pytest.mark.parametrize(
    ("databases", "second", "third", "alerts"),
    [
        pytest.param(3, None, True, False, id="the link to the holder is broken"),
        pytest.param(2, None, True, True, id="one is off, and the other's Apache has outlived its cluster"),
        pytest.param(3, True, True, True, id="both Apaches have"),
        pytest.param(3, None, False, True, id="the others have no majority either"),
        pytest.param(1, None, None, True, id="both are off"),
    ],
)
def test_node_without_quorum_that_cannot_reach_the_site_alerts_unless_its_peers_look_healthy(
    node, monkeypatch, *, databases, second, third, alerts
):
    answers = {NODES["nodoha2"]: second, NODES["nodoha3"]: third}
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda address, *_: answers.get(address))
    readiness.write_report(readiness.ReadinessReport(750, {}, {"wsrep_cluster_size": str(databases)}))
    for now in range(1000, 1050, 5):
        node.publish_and_alert(
            [NODE_AWAY, Problem("no-quorum", "cluster", "alone", "help")], NodeReport(), quorate=False, now=float(now)
        )
    assert bool(node.outbox.get_expected_marks()) is alerts


@pytest.mark.parametrize(("marks", "deliveries"), [({"nodoha": (1, True)}, 0), ({}, 1)])
def test_node_that_regains_quorum_sends_its_queued_alert_only_if_its_peers_have_not_reported_the_outage(
    node, receivers, tmp_path, monkeypatch, *, marks, deliveries
):
    """The network returns at the worst moment: while the node connects to the webhook."""
    isolated, check_connection, connections = (
        Notifier("nodoha", NODES, node.vip),
        channels.Channels.check_connection,
        [],
    )
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda *_: bool(connections))
    monkeypatch.setattr(
        channels.Channels, "check_connection", lambda *args: connections.append(check_connection(*args))
    )
    for now in range(1000, 1050, 5):
        isolated.publish_and_alert(
            [NODE_AWAY, Problem("no-quorum", "cluster", "alone", "help")], NodeReport(), quorate=False, now=float(now)
        )
    assert not isolated.outbox.flush_channel("url")
    assert receivers.got == []
    (tmp_path / "said").write_text(
        f'name="webha-watch" host="nodoha3" value="{encode_report(NodeReport(marks=marks))}"\n'
    )
    isolated.collect_reports(NODES)
    isolated.publish_and_alert([], NodeReport(), quorate=True, now=1050.0)
    assert isolated.outbox.flush_channel("url")
    assert len(receivers.got) == deliveries


def test_no_alert_is_queued_if_neither_mail_nor_webhook_is_configured(node, tmp_path):
    (tmp_path / "alerts.json").write_text("{}")
    for second in range(1000, 1100, 5):
        node.publish_and_alert([NODE_AWAY], OWN_REPORT, quorate=True, now=float(second))
    assert node.outbox.get_expected_marks() == {}


def test_monitor_keeps_its_previous_alert_destinations_if_their_config_file_becomes_corrupt(
    node, receivers, tmp_path, capfd
):
    node.publish_and_alert([], OWN_REPORT, quorate=True, now=1000.0)
    (tmp_path / "alerts.json").write_text("[]")
    node.publish_and_alert([], OWN_REPORT, quorate=True, now=1005.0)
    assert node.channels.url == receivers.url
    assert "deploy again" in capfd.readouterr().out


def test_evicted_node_does_not_alert_that_the_site_is_down(node, monkeypatch, tmp_path):
    monkeypatch.setattr(notifier, "probe_tcp_port", lambda *_: None)
    monkeypatch.setattr(notifier.eviction, "SHUT_OUT_PATH", tmp_path / "shut-out")
    (tmp_path / "shut-out").touch()
    problems = [NODE_AWAY, Problem("no-quorum", "cluster", "alone", "help")]
    for now in range(1000, 1100, 5):
        node.publish_and_alert(problems, NodeReport(), quorate=False, now=float(now))
    assert not node.outbox.get_expected_marks()
