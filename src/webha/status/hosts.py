"""Status checks for the hosts: reachability, disk space, failed units, clocks and address conflicts."""

from collections.abc import Callable, Iterator, Mapping
from itertools import combinations
from shlex import quote

from webha.ground.problem import DEPLOY_HINT, Problem, build_problem, build_unknown
from webha.machine.decisions import describe_unfinished_upgrade, find_boot_problems, find_reboot_collisions, is_masked
from webha.status.diagnosis import diagnose_slow_node
from webha.status.nodes import check_each_node
from webha.status.state import SLOW_NODE_SECONDS, Capacity, ExpectedStack, LayerStatus, NodeStatus, NodeStatuses
from webha_node.monitor.capacity import FULL_RATIO
from webha_node.monitor.path_problems import CODES as PATH_CODES
from webha_node.system.hints import TaskHint

DISK_FULL_PERCENT = round(100 * (1 - FULL_RATIO))
_NOTABLE_DELAY_SECONDS = 5.0  # on a small idle node, the status's own queries can cause half of this delay


def check_hosts(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    problems = check_each_node(statuses, _find_system_problems)
    releases = {name: status.machine.release for name, status in statuses.items() if status.machine is not None}
    problems += describe_unfinished_upgrade(
        releases, recorded=any(status.recorded.upgrade for status in statuses.values())
    )
    clocks = {name: status.machine.clock_offset for name, status in statuses.items() if status.machine is not None}
    for (node, offset), (other_node, other_offset) in combinations(sorted(clocks.items()), 2):
        if abs(offset - other_offset) > expected.data.maximum_clock_skew:
            text = f"{node} and {other_node}: their clocks are {abs(offset - other_offset):.1f} s apart"
            problems.append(
                build_problem("clock-skew", text, "timedatectl", "check timedatectl on both", [node, other_node])
            )
    problems += find_reboot_collisions({name: status.machine for name, status in statuses.items()})
    problems += _find_address_conflicts(statuses, expected)
    unreachable = [name for name in expected.names if name not in statuses] if statuses else []
    if hindrance := diagnose_slow_node(statuses):
        problems.append(
            build_problem(hindrance.code, hindrance.cause, hindrance.command, hindrance.step, hindrance.absent)
        )
        unreachable = [name for name in unreachable if name not in hindrance.absent]
    for name in unreachable:
        text, command = f"if the machine of {name} is dead, replace it", TaskHint("replace", node=name)
        problems.append(build_problem("node-unreachable", text, command, str(command), [name]))
    state = _describe_answers(statuses, expected, SLOW_NODE_SECONDS)
    return LayerStatus(state, tuple(problems), brief=_describe_answers(statuses, expected, _NOTABLE_DELAY_SECONDS))


def _describe_answers(statuses: NodeStatuses, expected: ExpectedStack, slow_seconds: float) -> str:
    slow = [
        f"{name} slowly ({status.system.pace:.1f} s to start its checks)"
        for name, status in statuses.items()
        if (status.system.pace or 0) >= slow_seconds
    ]
    return ", ".join((f"{len(statuses)} of {len(expected.names)} nodes answer", *slow))


def list_path_problems(statuses: NodeStatuses) -> list[Problem]:
    """Return the problems of the paths between those nodes that answer and are not evicted."""
    members = set(statuses) - {status.recorded.evicted_node for status in statuses.values()}
    problems = []
    for name, status in statuses.items():
        for found in status.problems or ():
            if found.code in PATH_CODES and {name, found.about} <= members:
                cause, _, repair = found.text.rpartition(": ")
                problems.append(build_problem(found.code, cause, found.help, repair, sorted((name, found.about))))
    return list(dict.fromkeys(problems))


def _find_address_conflicts(statuses: NodeStatuses, expected: ExpectedStack) -> list[Problem]:
    """Return a problem for each foreign machine that also answers for a node's IP address.

    Such a machine may be one that was replaced and is still running.
    """
    problems = []
    for previous_node, name in zip(expected.names, (*expected.names[1:], expected.names[0]), strict=True):
        machine = statuses[name].machine if name in statuses else None
        responding_macs = set(statuses[previous_node].vip.neighbour) if previous_node in statuses else set()
        if machine is None or len(responding_macs) <= 1:
            continue
        for mac in sorted(responding_macs - list_node_macs(statuses)):
            text = f"{mac}, not in the inventory, answers for the address of {name}, too"
            advice = f"switch that machine off (was {name} replaced?)"
            problems.append(build_problem("address-conflict", text, f"arping -b -c 2 {name}", advice, [name]))
    return problems


def list_node_macs(statuses: NodeStatuses) -> set[str]:
    return {mac for status in statuses.values() if status.machine for mac in status.machine.hardware}


def _find_system_problems(status: NodeStatus) -> Iterator[Problem]:
    system = status.system
    if None in (status.machine, system.disks, system.read_only, system.failed):
        yield build_unknown("the machine did not report its state in time")
    yield from _find_shortages(system.disks or {}, system.capacity or Capacity())
    for path in system.read_only or ():
        yield build_problem("disk-read-only", f"{path} is read-only", "dmesg", "look at dmesg")
    if status.machine and status.machine.blank_files:
        text = f"managed files are empty, as after a power cut: {', '.join(status.machine.blank_files)}"
        yield build_problem("file-blank", text, DEPLOY_HINT, f"run {DEPLOY_HINT}, and remove any that stay empty")
    for unit in system.failed or ():
        yield build_problem("unit-failed", f"{unit} has failed", f"journalctl -u {quote(unit)}")


def _find_shortages(disks: Mapping[str, int], capacity: Capacity) -> Iterator[Problem]:
    def advise_cleanup(code: str, directory: str) -> str:
        if users := capacity.users.get(f"{code} {directory}"):
            return f"free some space. The largest folders are {users}"
        return "free some space, before the database and the volume stop"

    for path, used in disks.items():
        if used >= DISK_FULL_PERCENT:
            command = f"du -xhd 3 -t 100M {quote(path)}"
            yield build_problem("disk-full", f"{path} is {used} % full", command, advise_cleanup("disk-full", path))
    for shortage in capacity.shortages:
        advice = advise_cleanup(shortage.code, shortage.about) if shortage.code == "inodes-full" else None
        yield build_problem(shortage.code, shortage.text, shortage.help, advice)


def find_daemon_problems(status: NodeStatus, is_checked: Callable[[str], bool]) -> Iterator[Problem]:
    """Yield a problem for each selected unit that does not run, or will not start at the next boot."""
    if status.system.daemons is None:
        yield build_unknown("systemd did not report the state of its services in time")
        return
    for unit in filter(is_checked, status.system.daemons):
        unit_state = status.system.daemons[unit]
        if unit_state.active is False and not unit_state.boot:
            yield build_problem("unit-stopped", f"{unit} is not there", DEPLOY_HINT)
        elif unit_state.active is False and not is_masked(unit_state.boot):
            yield build_problem("unit-stopped", f"{unit} does not run", f"systemctl start {unit}")
        yield from find_boot_problems(unit, unit_state.boot)
