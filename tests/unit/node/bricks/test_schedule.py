"""Which nodes start a comparison of the bricks, and when a node helps Gluster to heal."""

import pytest

from webha_node.bricks import comparison, durability, record, schedule, stalled_heals
from webha_node.bricks.model import Values
from webha_node.system import maintenance


@pytest.mark.parametrize(("stored", "expected"), [(record.Record(), "a"), (record.Record(compared_at=1), "abc")])
def test_only_one_node_starts_the_comparison_that_creates_the_shared_folder(tmp_path, monkeypatch, stored, expected):
    (tmp_path / ".webha-release").touch()
    monkeypatch.setattr(Values, "read_brick_nodes", lambda _: {"0": "b", "1": "a", "2": "c"})
    monkeypatch.setattr(maintenance, "is_enabled", lambda: False)
    monkeypatch.setattr(durability, "needs_attribute", lambda _: False)
    monkeypatch.setattr(comparison, "find_offline_nodes", lambda _: [])
    started = []
    for node in "abc":
        monkeypatch.setattr(schedule, "_start_unit", lambda *_, node=node: started.append(node))
        scheduler = schedule.Scheduler(Values(node, "volume", str(tmp_path), str(tmp_path)))
        monkeypatch.setattr(scheduler, "_record", stored)
        scheduler.start_due_check()
    assert "".join(started) == expected


@pytest.mark.parametrize(
    ("in_maintenance", "offline", "expected"), [(False, [], ["heal"]), (True, [], []), (False, ["b"], [])]
)
def test_stalled_heal_gets_help_only_if_it_can_finish(tmp_path, monkeypatch, in_maintenance, offline, expected):
    started = []
    monkeypatch.setattr(schedule, "_start_unit", lambda name, _: started.append(name))
    monkeypatch.setattr(stalled_heals.StallDetector, "detect_stall", lambda _: True)
    monkeypatch.setattr(Values, "read_brick_nodes", lambda _: {"0": "a", "1": "b"})
    monkeypatch.setattr(maintenance, "is_enabled", lambda: in_maintenance)
    monkeypatch.setattr(comparison, "find_offline_nodes", lambda _: offline)
    scheduler = schedule.Scheduler(Values("a", "volume", str(tmp_path), str(tmp_path)))
    for _ in range(2):  # the second call comes too early
        scheduler.resume_stalled_healing()
    assert started == expected
