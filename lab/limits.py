"""A node that has little memory left, some of the machine's processors, or a part of one.

Of memory, what the node holds already is not counted: the limit is what is left to it, and the kernel's OOM killer chooses there. On a host with
cgroup v1's controllers (the lab's own groups are v2's) the node's processes join a group there; children follow their parents.
"""

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

from lab.group import NAME, Group, hierarchy, mounts
from lab.layout import LabError, Node

_ROUNDS = 3  # what was born while its parent moved
_PERIOD = 100_000  # microseconds
_SIGNS = {"memory": "memory.limit_in_bytes", "cpu": "cpu.cfs_quota_us"}  # by which cgroup v1's hierarchies are known


def squeeze(node: Node, megabytes: int) -> None:
    """Leave the node so many MB."""
    old = _old_group(node, "memory")
    if old is None:
        _hand_down("memory")
        (Group(node.name).path / "memory.max").write_text(f"{megabytes << 20}")
        return
    _limit(node, old / "memory.limit_in_bytes", megabytes << 20)


def relax(node: Node) -> None:
    """Give the node all of the machine's memory again."""
    old = _old_group(node, "memory")
    folder, name, all_of_it = (
        (Group(node.name).path, "memory.max", "max") if old is None else (old, "memory.limit_in_bytes", "-1")
    )
    if (folder / name).exists():
        (folder / name).write_text(all_of_it)


def throttle(node: Node, share: float | None) -> None:
    """Leave the node this share of one processor; None: all that there are."""
    quota = round(share * _PERIOD) if share else None
    old = _old_group(node, "cpu")
    if old is None:
        _hand_down("cpu")
        (Group(node.name).path / "cpu.max").write_text(f"{quota or 'max'} {_PERIOD}")
    else:
        _limit(node, old / "cpu.cfs_quota_us", quota or -1)


def pin(node: Node, processors: Iterable[int]) -> None:
    """Have the node compute on these of the machine's processors alone."""
    for _ in range(_ROUNDS):
        for process in _processes(node):
            for thread in Path(f"/proc/{process}/task").glob("*"):
                with contextlib.suppress(OSError):
                    os.sched_setaffinity(int(thread.name), processors)


def unpin(node: Node) -> None:
    """Have the node compute on all of them again."""
    pin(node, range(os.cpu_count() or 1))


def _processes(node: Node) -> list[int]:
    return Group(f"{node.name}/machine").processes()


def _old_group(node: Node, controller: str) -> Path | None:
    """Return the node's group in cgroup v1's hierarchy of that controller; None where v2 has it."""
    tops = [one for one in mounts("cgroup") if (one / _SIGNS[controller]).exists()]
    return tops[0] / NAME / node.name if tops else None


def _limit(node: Node, file: Path, value: int) -> None:
    """Set a limit of a group of cgroup v1, and move the node's processes into that."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(str(value))
    for _ in range(_ROUNDS):
        for process in _processes(node):
            with contextlib.suppress(OSError):  # it has ended, or is the kernel's
                file.with_name("cgroup.procs").write_text(str(process))


def _hand_down(controller: str) -> None:
    """Let a controller reach the nodes' groups."""
    for folder in (hierarchy(), Group("").path):
        if controller not in (folder / "cgroup.controllers").read_text().split():
            raise LabError(f"no {controller} controller in {folder}: this machine cannot limit a node's {controller}")
        (folder / "cgroup.subtree_control").write_text(f"+{controller}")
