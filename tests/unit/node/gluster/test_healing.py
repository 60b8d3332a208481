"""Decide from Gluster's heal output whether the local brick is complete enough to back up."""

import time
from contextlib import nullcontext
from subprocess import CompletedProcess
from unittest.mock import Mock

import pytest

from webha_node.gluster import healing
from webha_node.gluster.heal_info import BrickHealCounts
from webha_node.gluster.healing import HealError, LocalBrick, LocalBrickError
from webha_node.gluster.verification import HEARTBEAT_PREFIX, format_heal_report

HEAL_SUMMARY = """Brick nodoha:/gluster
Status: Connected
Total Number of entries: 3
Number of entries in heal pending: 3
Number of entries in split-brain: 0
Number of entries possibly healing: 0

Brick nodoha2:/gluster
Status: Transport endpoint is not connected
Total Number of entries: -
Number of entries in heal pending: -
Number of entries in split-brain: -
Number of entries possibly healing: -

Brick nodoha3:/gluster
Status: Connected
Total Number of entries: 0
Number of entries in heal pending: 0
Number of entries in split-brain: 0
Number of entries possibly healing: 0
"""
DISCONNECTED = healing.DISCONNECTED_BRICK


def test_gluster_heal_summary_is_parsed_per_brick():
    assert healing.parse_heal_summary(HEAL_SUMMARY) == {
        "nodoha:/gluster": BrickHealCounts(3, 0),
        "nodoha2:/gluster": DISCONNECTED,
        "nodoha3:/gluster": BrickHealCounts(0, 0),
    }
    assert healing.parse_heal_summary("Volume fs_ha does not exist") == {}


HEAL_COUNTS = """Gathering count of entries to be healed on volume fs_ha has been successful

Brick nodoha:/gluster
Number of entries: 1580

Brick nodoha2:/gluster
Number of entries: 1572

Brick nodoha3:/gluster
No gathered input for this brick
"""
HEAL_COUNTS_ALL_CONNECTED = HEAL_COUNTS.replace("No gathered input for this brick", "Number of entries: 0")
A, B, C = "nodoha:/gluster", "nodoha2:/gluster", "nodoha3:/gluster"


def test_gluster_heal_counts_are_parsed_per_brick():
    assert healing.parse_heal_counts(HEAL_COUNTS) == {A: 1580, B: 1572, C: None}
    assert healing.parse_heal_counts("") == {}


@pytest.mark.parametrize(
    ("counts", "later_counts", "expected"),
    [
        ({A: 7, B: 7, C: None}, {A: 7, B: 7, C: None}, ""),  # files that the disconnected brick lacks
        ({A: 7, B: 9, C: None}, {A: 9, B: 11, C: None}, ""),  # the site keeps writing
        ({A: 0, B: 37, C: None}, {A: 0, B: 37, C: None}, "37 on nodoha2"),  # the local brick lacks some of them
        ({A: None, B: 0, C: 0}, {A: None, B: 0, C: 0}, "nodoha:/gluster is not connected"),
        ({A: 0, B: 0, C: None}, {}, "nodoha:/gluster is not connected"),
    ],
)
def test_backup_reports_files_the_local_brick_may_lack_while_a_brick_is_disconnected(counts, later_counts, expected):
    problem = healing.describe_degraded_heal_problem(counts, later_counts, A)
    assert expected in problem
    assert bool(expected) == bool(problem)


@pytest.mark.parametrize(
    ("others", "expected"),
    [
        (BrickHealCounts(0, 0), ""),
        (BrickHealCounts(2, 0), "need healing (0 on a, 2 on b)"),
        (BrickHealCounts(0, 1), "split-brain on b"),
    ],
)
def test_backup_reports_pending_heals_and_split_brain_while_all_bricks_are_connected(others, expected):
    problem = healing.describe_heal_problem({"a": BrickHealCounts(0, 0), "b": others})
    assert expected in problem
    assert bool(expected) == bool(problem)


def test_backup_fails_if_gluster_heals_do_not_finish_or_the_local_brick_is_disconnected(monkeypatch):
    clock, outputs = iter(range(0, 100_000, 31)), {"heal-count": HEAL_COUNTS, "summary": HEAL_SUMMARY}
    monkeypatch.setattr(healing.time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(healing.time, "sleep", lambda _: None)
    monkeypatch.setattr(healing, "run_heal_command", lambda _, *args: CompletedProcess((), 0, outputs[args[-1]], ""))
    healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))
    with pytest.raises(LocalBrickError, match="nodoha3:/gluster is not connected"):
        healing.wait_until_healed(LocalBrick(*C.split(":"), "v"))
    with pytest.raises(
        HealError, match=r"1580 on nodoha:/gluster, 1572 on nodoha2:/gluster\): this brick may be out of date"
    ):
        healing.wait_until_healed(LocalBrick(*B.split(":"), "v"))
    with pytest.raises(HealError, match="not on this node's brick"):
        healing.wait_until_healed(
            LocalBrick(*A.split(":"), "v"), lambda: "/gluster/sites is on the volume, but not on this node's brick"
        )
    outputs["heal-count"] = HEAL_COUNTS_ALL_CONNECTED
    with pytest.raises(HealError, match="cannot tell whether files need healing"):
        healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))
    outputs["summary"] = HEAL_SUMMARY.replace("Transport endpoint is not connected", "Connected").replace(": -", ": 0")
    with pytest.raises(HealError, match="3 on nodoha:/gluster, 0 on nodoha2:/gluster"):
        healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))
    outputs["summary"] = outputs["summary"].replace("pending: 3", "pending: 0").replace("healing: 0", "healing: 3", 1)
    with pytest.raises(HealError, match="3 on nodoha:/gluster"):  # being healed right now
        healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))
    outputs["summary"] = outputs["summary"].replace(": 3", ": 0")
    healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))
    outputs["heal-count"] = ""
    healing.wait_until_healed(LocalBrick(*A.split(":"), "v"))


@pytest.mark.parametrize(
    ("lacking", "age", "error"), [("nodoha3", -1, None), ("nodoha3", 30, HealError), ("nodoha", -1, LocalBrickError)]
)
def test_complete_brick_is_backed_up_while_another_heals_once_a_new_report_confirms_it(
    tmp_path, monkeypatch, lacking, age, error
):
    counts = HEAL_COUNTS_ALL_CONNECTED.replace("1580", "158000").replace("/gluster", str(tmp_path))
    monkeypatch.setattr(healing, "run_heal_command", lambda *_: CompletedProcess((), 0, counts, ""))
    report = format_heal_report(time.time() - age * 60, {"nodoha": 0, lacking: 158000})
    (tmp_path / f"{HEARTBEAT_PREFIX}nodoha2").write_text(f"0\n{report}\n")
    brick = LocalBrick("nodoha", str(tmp_path), "v")
    assert brick.is_catching_up() == (lacking == "nodoha")
    with pytest.raises(error, match="need healing") if error else nullcontext():
        healing.wait_until_healed(brick, timeout=0)


def test_backup_asks_again_instead_of_inspecting_a_large_backlog_while_glusterd_is_locked(monkeypatch, tmp_path):
    report = format_heal_report(time.time() + 60, {"a": 0, "c": 25_000})
    (tmp_path / ".webha-ready.b").write_text(f"0\n{report}\n")
    counts = f"Brick a:{tmp_path}\nNumber of entries: 25000\nBrick b:{tmp_path}\nNumber of entries: 25000\n"
    gluster = Mock(side_effect=[Mock(stdout=""), Mock(stdout=counts)])
    monkeypatch.setattr(healing, "run_heal_command", gluster)
    monkeypatch.setattr(healing, "_POLL_SECONDS", 0)
    healing.wait_until_healed(healing.LocalBrick("a", str(tmp_path), "fs_ha"))
    assert [call.args[-1] for call in gluster.call_args_list] == ["heal-count", "heal-count"]
