"""A node's own disk that hangs or is slow, for a limited time.

Throttling holds the writes that a process waits for, as a stalled cloud volume does. Freezing holds all writes, and on
a VM all reads too. Each fault has a timer that lifts it, because a process that waits for such a disk cannot even be
killed.
"""

import contextlib
import os
from collections.abc import Iterator
from shlex import join, quote

from lab import disk, limits, vm
from lab.layout import LabError, Node
from lab.node import get_disk_timer_cgroup, lift_disk_fault

MAX_SECONDS = 3600


def start_fault(node: Node, seconds: float, *, iops: int = 0, freezes: bool = False) -> None:
    """Limit the disk to ``iops`` writes a second, or make it hang. This replaces an earlier fault."""
    if not (node.has_own_disk or node.vm_kind):
        raise LabError(f"this needs a container with its own disk: script/lab disks ext4 {node.name}")
    if not 0 < seconds <= MAX_SECONDS:
        raise LabError(f"a disk fault may last up to {MAX_SECONDS} seconds, got {seconds:g}")
    lift_disk_fault(node)
    if node.vm_kind:
        _start_timer(node, seconds, join(vm.build_unthrottle_command(node)))
        vm.throttle_disk(node, bps=int(freezes), write_bps=int(not (freezes or iops)), write_iops=iops)
        return
    root_disk = disk.get_root_disk(node)
    device = root_disk.read_device_number()
    if freezes:
        _start_timer(node, seconds, join(("fsfreeze", "--unfreeze", str(root_disk.mount_point))))
        root_disk.start_freeze()
        return
    control_file = limits.find_write_throttle(node, "iops" if iops else "bps")
    number = f"{os.major(device)}:{os.minor(device)}"
    _start_timer(node, seconds, f"echo {number} 0 > {quote(str(control_file))}")
    limits.set_v1_limit(node, control_file, f"{number} {iops or 1}")


def _start_timer(node: Node, seconds: float, lift_command: str) -> None:
    node.disk_fault_script.write_text(f"{lift_command}\nrm -f -- {quote(str(node.disk_fault_script))}\n")
    timer = ("sh", "-c", 'sleep "$0"; sh "$1"', str(seconds), str(node.disk_fault_script))
    get_disk_timer_cgroup(node).start(*timer, log=node.console)


@contextlib.contextmanager
def hold_fault(node: Node, *, iops: int = 0, freezes: bool = False, seconds: float = 900) -> Iterator[None]:
    """Keep the fault during the block, but for at most ``seconds``."""
    try:
        start_fault(node, seconds, iops=iops, freezes=freezes)
        yield
    finally:
        lift_disk_fault(node)
