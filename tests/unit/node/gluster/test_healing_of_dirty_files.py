"""A file whose client died in the middle of a write is in no brick's count, and its copies differ."""

from subprocess import CompletedProcess

import pytest

from webha_node.gluster import healing
from webha_node.gluster.healing import HealError, LocalBrick, LocalBrickError

BRICK = """Brick {}:/gluster
Status: Connected
Total Number of entries: {}
Number of entries in heal pending: {}
Number of entries in split-brain: 0
Number of entries possibly healing: 0

"""
HEAL_COUNTS = "".join(f"Brick {name}:/gluster\nNumber of entries: 0\n\n" for name in "abc")


@pytest.mark.parametrize("pending", [0, 1])
def test_backup_waits_for_pending_heals_that_gluster_heal_count_does_not_show(monkeypatch, pending):
    outputs = {"heal-count": HEAL_COUNTS, "summary": "".join(BRICK.format(name, pending, pending) for name in "abc")}
    clock = iter(range(0, 10_000, 400))
    monkeypatch.setattr(healing.time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(healing.time, "sleep", lambda _: None)
    monkeypatch.setattr(healing, "run_heal_command", lambda _, *args: CompletedProcess((), 0, outputs[args[-1]], ""))
    if pending:
        with pytest.raises(HealError, match="files of the volume need healing"):
            healing.wait_until_healed(LocalBrick("a", "/gluster", "v"))
    else:
        healing.wait_until_healed(LocalBrick("a", "/gluster", "v"))


def test_node_without_a_brick_refuses_to_create_a_restore_point(monkeypatch):
    monkeypatch.setattr(healing, "run_heal_command", lambda *_: CompletedProcess((), 0, HEAL_COUNTS, ""))
    with pytest.raises(LocalBrickError, match=r"d:/gluster is not a brick of v.*maintenance.*back"):
        healing.wait_until_healed(LocalBrick("d", "/gluster", "v"))
