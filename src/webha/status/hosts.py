"""Status checks for the hosts: reachability, disk space, failed units, clocks and address conflicts."""

from collections.abc import Mapping
from itertools import combinations

from webha.machine.decisions import describe_unfinished_upgrade, find_reboot_collisions
from webha.status.diagnosis import diagnose_slow_node
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus
from webha_node.system.hints import TaskHint

DISK_FULL_PERCENT = 95  # usage at which a file system is reported; Galera and Gluster need free space


def check_hosts(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    problems = []
    for name, status in statuses.items():
        if None in (status.machine, status.system.disks, status.system.read_only, status.system.failed):
            problems.append(f"{name}: unknown, the machine did not report its state in time")
        for path, used in (status.system.disks or {}).items():
            if used >= DISK_FULL_PERCENT:
                problems.append(
                    f"{name}: {path} is {used} % full: free some space, before the database and the volume stop"
                )
        problems += [f"{name}: {path} is read-only: look at dmesg" for path in status.system.read_only or ()]
        problems += [f"{name}: {unit} has failed: journalctl -u {unit}" for unit in status.system.failed or ()]
    releases = {name: status.machine.release for name, status in statuses.items() if status.machine is not None}
    problems += describe_unfinished_upgrade(
        releases, recorded=any(status.recorded.upgrade for status in statuses.values())
    )
    clocks = {name: status.machine.clock_offset for name, status in statuses.items() if status.machine is not None}
    for (node, offset), (other_node, other_offset) in combinations(sorted(clocks.items()), 2):
        if abs(offset - other_offset) > expected.data.maximum_clock_skew:
            problems.append(
                f"{node} and {other_node}: their clocks are {abs(offset - other_offset):.1f} s apart: "
                "check timedatectl on both"
            )
    problems += find_reboot_collisions({name: status.machine for name, status in statuses.items()})
    problems += _find_address_conflicts(statuses, expected)
    unreachable = [name for name in expected.names if name not in statuses] if statuses else []
    if hindrance := diagnose_slow_node(statuses):
        problems.append(f"{hindrance.cause}: {hindrance.step}")
        unreachable = [name for name in unreachable if name not in hindrance.absent]
    problems += [
        f"if the machine of {name} is dead, replace it: {TaskHint('replace', node=name)}" for name in unreachable
    ]
    slow = [
        f"{name} slowly ({status.system.pace:.1f} s for 'date')"
        for name, status in statuses.items()
        if status.system.is_slow
    ]
    return LayerStatus(", ".join((f"{len(statuses)} of {len(expected.names)} nodes answer", *slow)), tuple(problems))


def _find_address_conflicts(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> list[str]:
    """Return a message for each foreign machine that also answers for a node's IP address.

    Such a machine may be one that was replaced and is still running.
    """
    machines = [status.machine for status in statuses.values() if status.machine is not None]
    if len(machines) < len(expected.names):
        return []
    node_macs = {address for machine in machines for address in machine.hardware}
    return [
        f"{mac}, not in the inventory, answers for the address of {name}, too: "
        f"switch that machine off (was {name} replaced?)"
        for previous_node, name in zip(expected.names, (*expected.names[1:], expected.names[0]), strict=True)
        if len(responding_macs := {*statuses[previous_node].vip.neighbour}) > 1
        for mac in sorted(responding_macs - node_macs)
    ]
