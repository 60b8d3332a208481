"""The reports that nodes exchange through a Pacemaker attribute, and the reasons for silencing alerts."""

import os
import time
from dataclasses import replace

import pytest

from tests.unit.stubs import fake_program
from webha_node.monitor.alerts import silence
from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.peers import ReportExchange, decode_report, encode_report
from webha_node.monitor.state import Failover, Problem
from webha_node.system import lock, maintenance

REPORT = NodeReport(
    (Problem("database", "galera", 'it\'s "gone" <&>', "help", "", 5.0),),
    True,
    False,
    "a run",
    {"nodoha": (2, True)},
    (Failover(5.0, "a", "b", "database", "gone"),),
)


def test_node_status_report_with_special_characters_is_encoded_for_pacemaker_and_decoded_unchanged():
    value = encode_report(REPORT)
    assert not set(value) & set("\"'<>& \n")
    assert decode_report(value) == REPORT


@pytest.mark.parametrize("value", ["", "x", "1000", "eJw=", "ñ", encode_report(REPORT)[:-9]])
def test_invalid_node_report_attribute_decodes_to_none(value):
    assert decode_report(value) is None


@pytest.fixture
def clock(monkeypatch):
    """Seconds since the machine's start."""
    now = [1000.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    return now


def test_monitor_writes_its_node_status_to_pacemaker_on_each_change_and_every_minute(tmp_path, monkeypatch, clock):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(tmp_path, "attrd_updater", f'echo "$*" >> {tmp_path}/asked; [ ! -e {tmp_path}/down ]')
    peers = ReportExchange()
    (tmp_path / "down").touch()
    peers.publish_report(REPORT)
    (tmp_path / "down").unlink()
    for _ in range(3):
        peers.publish_report(REPORT)
    peers.publish_report(NodeReport())
    assert len((tmp_path / "asked").read_text().splitlines()) == 3
    clock[0] += 60
    peers.publish_report(NodeReport())
    assert len((tmp_path / "asked").read_text().splitlines()) == 4


def test_peer_status_report_expires_when_its_counter_stops(tmp_path, monkeypatch, clock):
    """Pacemaker keeps the last value."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def publish_beats(**beats):
        rows = (
            f'name="webha-watch" host="{name}" value="{encode_report(NodeReport(beat=beat))}"'
            for name, beat in beats.items()
        )
        (tmp_path / "said").write_text("\n".join(rows))

    fake_program(tmp_path, "attrd_updater", f"cat {tmp_path}/said")
    peers = ReportExchange()
    for minute in range(1, 6):
        publish_beats(a=minute, b=1)
        reporting_nodes = peers.read_reports().keys()
        clock[0] += 60
    assert reporting_nodes == {"a"}
    publish_beats(a=6, b=2)
    assert peers.read_reports().keys() == {"a", "b"}


def test_valid_peer_reports_are_read_from_pacemaker_and_invalid_ones_skipped(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    lines = [
        f'name="webha-watch" host="{name}" value="{value}"'
        for name, value in (("a", encode_report(REPORT)), ("b", "?"))
    ]
    (tmp_path / "said").write_text("\n".join(lines))
    fake_program(tmp_path, "attrd_updater", f"cat {tmp_path}/said")
    assert ReportExchange().read_reports() == {"a": REPORT}


@pytest.fixture(autouse=True)
def _no_silence_reason(tmp_path, monkeypatch):
    monkeypatch.setattr(lock, "LOCK_PATH", tmp_path / "lock")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    monkeypatch.setattr(silence, "get_uptime_seconds", lambda: 1e6)


def test_cluster_lock_silences_alerts_for_at_most_an_hour():
    assert silence.get_silence_reason() == ""
    lock.LOCK_PATH.touch()
    assert silence.get_silence_reason() == "a run"
    os.utime(lock.LOCK_PATH, (time.time() - 3700,) * 2)
    assert silence.get_silence_reason() == ""


@pytest.mark.parametrize(
    ("fault", "age", "reason"),
    [("its disk hangs", 0, ""), ("its disk hangs", 90, "a run"), ("", 0, "a run")],
    ids=["during the run", "before the run", "by the administrator"],
)
def test_eviction_of_a_faulty_node_during_a_run_ends_the_silence(tmp_path, monkeypatch, fault, age, reason):
    monkeypatch.setattr(silence.eviction, "MARKER_PATH", tmp_path / "evicted")
    lock.LOCK_PATH.touch()
    os.utime(lock.LOCK_PATH, (time.time() - 60,) * 2)
    silence.eviction.FaultyNode("web3", fault).write(tmp_path / "evicted")
    os.utime(tmp_path / "evicted", (time.time() - age,) * 2)
    assert silence.get_silence_reason() == reason


def test_only_a_control_machines_recent_lock_counts_as_a_running_command():
    holder = lock.LockHolder("0" * 32, "admin@laptop", "/cluster", "deploy.py", "0.7.0", 1, 0)
    assert silence.find_running_command() is None
    lock.LOCK_PATH.write_bytes(replace(holder, flock=True).file_content)
    assert silence.find_running_command() is None
    lock.LOCK_PATH.write_bytes(holder.file_content)
    command = silence.find_running_command()
    assert ("deploy" in command.name, command.since) == (True, lock.LOCK_PATH.stat().st_mtime)
    os.utime(lock.LOCK_PATH, (time.time() - 3700,) * 2)
    assert silence.find_running_command() is None


def test_alerts_are_silenced_on_a_freshly_booted_node(monkeypatch):
    monkeypatch.setattr(silence, "get_uptime_seconds", lambda: 20.0)
    assert silence.get_silence_reason() == "this node has just started"


CIB = """<cib><configuration><crm_config><cluster_property_set id="a"><nvpair id="b" name="maintenance-mode" value="{mode}"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="nodoha"><instance_attributes id="c"><nvpair id="d" name="standby" value="on"/>
</instance_attributes></node><node id="2" uname="nodoha2"/></nodes></configuration></cib>"""  # noqa: E501


def test_standby_nodes_and_maintenance_mode_for_silencing_alerts_are_read_from_the_cib():
    assert maintenance.read_out_of_service_nodes() == {}
    maintenance.CIB_PATH.write_text(CIB.format(mode="false"))
    assert (silence.get_silence_reason(), maintenance.read_out_of_service_nodes().keys()) == ("", {"nodoha"})
    maintenance.CIB_PATH.write_text(CIB.format(mode="true"))
    assert silence.get_silence_reason() == "maintenance mode"
    assert silence.get_silence_reason(silence.MAX_MAINTENANCE_SILENCE_SECONDS) == ""
