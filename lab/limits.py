"""Memory and CPU limits for a node.

A memory limit does not count memory that the node already uses. It sets how much remains, and the kernel's OOM killer
acts within the node. The lab's own cgroups are v2. If the host has the controllers in cgroup v1, the node's processes
also join a group there, which their children inherit.
"""

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

from lab.cgroup import LAB_CGROUP_NAME, Cgroup, find_cgroup2_mount, list_mount_points
from lab.layout import LabError, Node

_PROCESS_SCAN_PASSES = 3  # later passes catch children that were forked while their parent was being moved
_CPU_PERIOD_MICROSECONDS = 100_000
# These files identify the v1 hierarchies.
_V1_CONTROLLER_FILES = {"memory": "memory.limit_in_bytes", "cpu": "cpu.cfs_quota_us", "blkio": "blkio.reset_stats"}


def limit_memory(node: Node, megabytes: int) -> None:
    """Limit the memory that remains for the node to ``megabytes`` MB."""
    v1_cgroup = _find_v1_cgroup(node, "memory")
    if v1_cgroup is None:
        _enable_v2_controller("memory")
        (Cgroup(node.name).path / "memory.max").write_text(f"{megabytes << 20}")
        return
    set_v1_limit(node, v1_cgroup / "memory.limit_in_bytes", megabytes << 20)


def remove_memory_limit(node: Node) -> None:
    """Remove the node's memory limit."""
    v1_cgroup = _find_v1_cgroup(node, "memory")
    folder, file_name, unlimited = (
        (Cgroup(node.name).path, "memory.max", "max")
        if v1_cgroup is None
        else (v1_cgroup, "memory.limit_in_bytes", "-1")
    )
    if (folder / file_name).exists():
        (folder / file_name).write_text(unlimited)


def limit_cpu(node: Node, share: float | None) -> None:
    """Limit the node to ``share`` of one CPU, or remove the limit if ``share`` is None."""
    quota = round(share * _CPU_PERIOD_MICROSECONDS) if share else None
    v1_cgroup = _find_v1_cgroup(node, "cpu")
    if v1_cgroup is None:
        _enable_v2_controller("cpu")
        (Cgroup(node.name).path / "cpu.max").write_text(f"{quota or 'max'} {_CPU_PERIOD_MICROSECONDS}")
    else:
        set_v1_limit(node, v1_cgroup / "cpu.cfs_quota_us", quota or -1)


def can_throttle_disk(node: Node) -> bool:
    return _find_v1_cgroup(node, "blkio") is not None


def find_write_throttle(node: Node, unit: str) -> Path:
    """Return the control file that limits the node's writes in ``unit``, which is "iops" or "bps"."""
    v1_cgroup = _find_v1_cgroup(node, "blkio")
    if v1_cgroup is None:
        raise LabError("this machine has no blkio controller in cgroup v1, so a disk can only hang, with --freeze")
    return v1_cgroup / f"blkio.throttle.write_{unit}_device"


def pin_to_cpus(node: Node, processors: Iterable[int]) -> None:
    """Restrict all of the node's threads to the given host CPUs."""
    for _ in range(_PROCESS_SCAN_PASSES):
        for pid in _list_node_pids(node):
            for thread in Path(f"/proc/{pid}/task").glob("*"):
                with contextlib.suppress(OSError):
                    os.sched_setaffinity(int(thread.name), processors)


def unpin_from_cpus(node: Node) -> None:
    """Allow the node to run on all host CPUs again."""
    pin_to_cpus(node, range(os.cpu_count() or 1))


def _list_node_pids(node: Node) -> list[int]:
    return Cgroup(f"{node.name}/machine").list_pids()


def _find_v1_cgroup(node: Node, controller: str) -> Path | None:
    """Return the node's cgroup v1 directory for a controller, or None if the controller is in v2."""
    hierarchies = [
        mount_point
        for mount_point in list_mount_points("cgroup")
        if (mount_point / _V1_CONTROLLER_FILES[controller]).exists()
    ]
    return hierarchies[0] / LAB_CGROUP_NAME / node.name if hierarchies else None


def set_v1_limit(node: Node, file: Path, value: int | str) -> None:
    """Write a limit to a cgroup v1 control file and move the node's processes into that cgroup."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(str(value))
    for _ in range(_PROCESS_SCAN_PASSES):
        for pid in _list_node_pids(node):
            with contextlib.suppress(OSError):  # the process has exited or is a kernel thread
                file.with_name("cgroup.procs").write_text(str(pid))


def _enable_v2_controller(controller: str) -> None:
    """Enable a cgroup v2 controller for the nodes' cgroups."""
    for folder in (find_cgroup2_mount(), Cgroup("").path):
        if controller not in (folder / "cgroup.controllers").read_text().split():
            raise LabError(f"no {controller} controller in {folder}: this machine cannot limit a node's {controller}")
        (folder / "cgroup.subtree_control").write_text(f"+{controller}")
