"""A node can tell from its own brick whether its copy of the files is complete."""

import os
import time
from pathlib import Path

import pytest

from webha_node.gluster import heal_report, verification
from webha_node.gluster.verification import Heartbeat, describe_copy_problem

NOW = 1_800_000_000.0
NODES = ("web1", "web2", "web3")
UNCONFIRMED = "no other node has confirmed"


def build_heartbeat(node: str, lacking: int, age: float = 0, report_age: float = 2) -> Heartbeat:
    return Heartbeat(node, NOW - age, NOW - age - report_age, {"web1": 0, "web2": 0, "web3": lacking})


@pytest.mark.parametrize(
    ("heartbeats", "problem"),
    [
        ([build_heartbeat("web1", 0), build_heartbeat("web2", 0)], ""),
        ([build_heartbeat("web1", 1500), build_heartbeat("web2", 1499)], "lacks at least 1500 files"),
        ([build_heartbeat("web1", 0), build_heartbeat("web2", 7)], "lacks at least 7 files"),
        ([build_heartbeat("web1", 0), build_heartbeat("web2", 7, age=86400)], ""),
        ([build_heartbeat("web1", 0, age=600), build_heartbeat("web3", 0)], ""),
        ([build_heartbeat("web1", 0, report_age=600)], UNCONFIRMED),
        ([build_heartbeat("web1", 0, age=600), Heartbeat("web4", NOW)], UNCONFIRMED),
        ([Heartbeat("web1", NOW), Heartbeat("web2", NOW)], UNCONFIRMED),
        ([build_heartbeat("web3", 0)], UNCONFIRMED),
        ([], UNCONFIRMED),
    ],
    ids=[
        "in sync",
        "returned and healing",
        "one client missed it",
        "a node that died long ago",
        "cut off since",
        "stalled count",
        "only a node without a brick wrote recently",
        "older release",
        "its own word",
        "no heartbeat",
    ],
)
def test_gluster_brick_counts_as_a_complete_copy_only_if_peers_last_reported_no_pending_heals_for_it(
    heartbeats: list[Heartbeat], problem: str
) -> None:
    found = describe_copy_problem("web3", heartbeats)
    assert problem in found
    assert bool(found) is bool(problem)


@pytest.mark.parametrize("report", ["", "{", "[]", '{"at": 1}', '{"at": "x", "pending": {}}', '{"pending": 3}'])
def test_gluster_brick_does_not_count_as_a_complete_copy_if_a_peers_pending_heal_report_is_unreadable(
    report: str,
) -> None:
    assert UNCONFIRMED in describe_copy_problem("web3", [verification.parse_heartbeat("web1", NOW, report)])


@pytest.fixture
def brick(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(verification, "HEAL_REPORT_PATH", tmp_path / "pending-heals.json")
    monkeypatch.setattr(verification, "UNFILLED_MARKER_PATH", tmp_path / "unfilled")
    (tmp_path / "volume/bricks").mkdir(parents=True)
    for number, node in enumerate(NODES):
        text = f"uuid=1\nhostname={node}\npath=/gluster\nbrick-id=fs_ha-client-{number}\n"
        (tmp_path / f"volume/bricks/{node}:-gluster").write_text(text)
    (tmp_path / "brick/.glusterfs/indices/xattrop").mkdir(parents=True)
    (tmp_path / "brick/.glusterfs/indices/xattrop/xattrop-0f").touch()
    return tmp_path / "brick"


def add_pending_heal(brick: Path, gfid: str, **counters: int) -> None:
    (brick / ".glusterfs/indices/xattrop" / gfid).touch()
    file = brick / ".glusterfs" / gfid[:2] / gfid[2:4] / gfid
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch()
    for node, counter in counters.items():
        try:
            os.setxattr(file, f"trusted.afr.fs_ha-client-{NODES.index(node)}", counter.to_bytes(12, "big"))
        except OSError:
            pytest.skip("needs root and a file system with extended attributes")


def send_heartbeat(brick: Path) -> list[Heartbeat]:
    heal_report.publish_heal_report(brick, brick.parent / "volume")
    (brick / ".webha-ready.web1").write_text(verification.format_heartbeat(time.time()))
    return verification.read_heartbeats(brick)


def test_heartbeat_file_on_the_gluster_volume_lists_the_number_of_pending_heals_for_each_node(brick: Path) -> None:
    add_pending_heal(brick, "aabb01", web2=0, web3=4)
    add_pending_heal(brick, "aacc02", web3=1)
    (brick / ".glusterfs/indices/xattrop/deleted").touch()
    (heartbeat,) = send_heartbeat(brick)
    assert heartbeat.pending == {"web1": 0, "web2": 0, "web3": 2}


def test_node_stops_reporting_pending_heal_counts_when_its_gluster_brick_is_gone(brick: Path) -> None:
    assert send_heartbeat(brick)[0].pending
    (brick / ".glusterfs").rename(brick / "gone")
    assert send_heartbeat(brick)[0].pending == {}


def test_node_reports_no_pending_heal_counts_while_its_new_brick_is_still_receiving_the_files(brick: Path) -> None:
    verification.UNFILLED_MARKER_PATH.touch()
    assert send_heartbeat(brick)[0].pending == {}


@pytest.mark.parametrize(("age", "lacking", "is_filled"), [(0, 0, True), (0, 1, False), (40, 0, False)])
def test_new_gluster_brick_counts_as_synced_only_after_a_peer_reports_no_pending_heals_for_it(
    brick: Path, age: int, lacking: int, is_filled: bool
) -> None:
    marker, now = verification.UNFILLED_MARKER_PATH, time.time()
    marker.touch()
    os.utime(marker, (0, now - 30))
    (brick / ".webha-ready.web1").write_text(f"1\n{verification.format_heal_report(now - age, {'web3': lacking})}\n")
    heal_report.record_filled_brick("web3", brick)
    assert marker.exists() is not is_filled
