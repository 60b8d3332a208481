"""Which nodes start a comparison of the bricks, and when a node helps Gluster to heal."""

import pytest

from webha_node.bricks import comparison, durability, record, schedule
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
    ("backlogs", "in_maintenance", "expected"),
    [
        *(([0, 0], False, 0), ([0, 5], False, 0), ([9, 5, 1], False, 0), ([9000, 9000], False, 0)),
        *(([5, 5], False, 1), ([5, 6, 7], False, 2), ([5, 5], True, 0)),
    ],
)
def test_only_a_short_backlog_that_does_not_fall_gets_help(tmp_path, monkeypatch, backlogs, in_maintenance, expected):
    started = []
    monkeypatch.setattr(schedule, "_STALL_SECONDS", 0)
    monkeypatch.setattr(schedule, "_start_unit", lambda name, _: started.append(name))
    monkeypatch.setattr(maintenance, "is_enabled", lambda: in_maintenance)
    scheduler = schedule.Scheduler(Values("a", "volume", str(tmp_path), str(tmp_path)))
    for backlog in backlogs:
        monkeypatch.setattr(schedule.LocalBrick, "read_backlog", lambda _, backlog=backlog: backlog)
        scheduler.resume_stalled_healing()
    assert started == ["heal"] * expected
