"""The machines: whether they answer, have room, keep time, and are those of the inventory."""

from collections.abc import Mapping
from itertools import combinations

from webha.machine.decisions import find_reboot_collisions, under_way
from webha.status.state import Expected, Layer, Seen

FULL = 95  # per cent of a file system: Galera and Gluster need room to go on


def judged(known: Mapping[str, Seen], expected: Expected) -> Layer:
    found = []
    for name, seen in known.items():
        if None in (seen.machine, seen.system.disks, seen.system.read_only, seen.system.failed):
            found.append(f"{name}: unknown, the machine did not report its state in time")
        for path, used in (seen.system.disks or {}).items():
            if used >= FULL:
                found.append(f"{name}: {path} is {used} % full: free some, before the database and the volume stop")
        found += [f"{name}: {path} is read-only: look at dmesg" for path in seen.system.read_only or ()]
        found += [f"{name}: {unit} has failed: journalctl -u {unit}" for unit in seen.system.failed or ()]
    releases = {name: seen.machine.release for name, seen in known.items() if seen.machine is not None}
    found += under_way(releases, recorded=any(seen.recorded.upgrade for seen in known.values()))
    clocks = {name: seen.machine.clock_offset for name, seen in known.items() if seen.machine is not None}
    for (one, first), (other, second) in combinations(sorted(clocks.items()), 2):
        if abs(first - second) > expected.data.maximum_clock_skew:
            found.append(
                f"{one} and {other}: their clocks are {abs(first - second):.1f} s apart: check timedatectl on both"
            )
    found += find_reboot_collisions({name: seen.machine for name, seen in known.items()})
    found += _twice(known, expected)
    lost = [name for name in expected.names if name not in known] if known else []
    found += [f"if the machine of {name} is dead, replace it: tasks/replace.py --data node={name}" for name in lost]
    slow = [f"{name} slowly ({seen.system.pace:.1f} s for 'date')" for name, seen in known.items() if seen.system.slow]
    return Layer(", ".join((f"{len(known)} of {len(expected.names)} nodes answer", *slow)), tuple(found))


def _twice(known: Mapping[str, Seen], expected: Expected) -> list[str]:
    """Say for which node's address another machine answers, too: one that was replaced, perhaps."""
    machines = [seen.machine for seen in known.values() if seen.machine is not None]
    if len(machines) < len(expected.names):
        return []
    ours = {address for machine in machines for address in machine.hardware}
    return [
        f"{one}, not in the inventory, answers for the address of {name}, too: switch that machine off (was {name} replaced?)"
        for before, name in zip(expected.names, (*expected.names[1:], expected.names[0]), strict=True)
        if len(answering := {*known[before].vip.neighbour}) > 1
        for one in sorted(answering - ours)
    ]
