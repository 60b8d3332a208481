"""Requirements that the machines must meet before any change, and the messages for unmet ones."""

import re
from collections.abc import Collection, Iterator, Mapping
from itertools import combinations

from webha.ground.ports import Port
from webha.ground.problem import Problem, build_problem
from webha.machine.state import Machine
from webha.settings.schema import Settings
from webha_node.monitor import conditions
from webha_node.system.hints import TaskHint

MINIMUM_RAM_MB = 1200  # an idle node uses 850 MB, and an overloaded one with four PHP workers 200 MB more
REBOOT_GAP_MINUTES = 15  # for a node to boot and catch up before the next one goes down
_MINUTES_PER_DAY = 24 * 60


def find_machine_problems(
    machines: Mapping[str, Machine | None],
    addresses: Mapping[str, str],
    data: Settings,
    releases: Collection[int],
    stack_ports: Collection[Port],
) -> list[str]:
    """Return a message for each problem that prevents ``machines`` from forming the cluster.

    Each message names the node, the problem and the remedy.
    """
    problems = []
    for name, machine in sorted(machines.items()):
        if machine is None:
            problems.append(
                f"{name}: cannot read its state: is it a Debian machine that lets you in as root or with sudo?"
            )
        else:
            messages = _find_node_problems(machine, addresses[name], data, releases, stack_ports)
            problems += [f"{name}: {message}" for message in messages]
    known = {name: machine for name, machine in machines.items() if machine is not None}
    for (first_name, first), (second_name, second) in combinations(sorted(known.items()), 2):
        skew = abs(first.clock_offset - second.clock_offset)
        if skew > data.maximum_clock_skew:
            problems.append(
                f"{first_name} and {second_name}: their clocks are {skew:.1f} s apart, "
                f"at most {data.maximum_clock_skew:g} s are allowed: install chrony or systemd-timesyncd on both"
            )
    problems += _find_vip_conflicts(known, data.active_address)
    return problems


def find_mixed_release_problems(releases: Mapping[str, int | None]) -> list[Problem]:
    """Return a message if the nodes run different Debian releases.

    Such nodes form either no cluster, or one that falls apart at a reboot. A Pacemaker 3.0 coordinator rejects a node
    with the feature set of 2.1, which then stays down (controld_join_dc.c). A new glusterd 11 has op-version 110000,
    which glusterd 10 does not support (glusterd-store.c, glusterd-handshake.c).
    """
    known = {name: release for name, release in releases.items() if release is not None}
    if len(set(known.values())) < 2:  # noqa: PLR2004  # two different releases
        return []
    listed = ", ".join(f"{name} runs Debian {release}" for name, release in sorted(known.items()))
    command = TaskHint("upgrade", release=max(known.values()))
    text = (
        f"{listed}: their Pacemaker and Gluster do not work together. Install the same release on all nodes, or "
        "upgrade a cluster that serves"
    )
    return [build_problem("debian-mixed", text, command, str(command))]


def describe_unfinished_upgrade(releases: Mapping[str, int | None], *, recorded: bool) -> list[Problem]:
    """Return a message that a Debian release upgrade is in progress, and how to finish it.

    ``recorded`` says whether any node has a record of the upgrade. Without one, only mixed releases are reported.
    """
    if not recorded:
        return find_mixed_release_problems(releases)
    newest = max((release for release in releases.values() if release is not None), default=0)
    older = [name for name, release in sorted(releases.items()) if release is not None and release < newest]
    remaining = f"{', '.join(older)} still to go" if older else "its last step is left"
    text, command = f"an upgrade to Debian {newest} is under way, {remaining}", TaskHint("upgrade", release=newest)
    return [build_problem("debian-mixed", text, command, f"finish it with {command}", older)]


def find_networkd_vip_problems(machines: Mapping[str, Machine | None], vip: str) -> list[Problem]:
    """Return a problem for each node on which a restart of systemd-networkd would remove ``vip``."""
    problems = []
    for name, machine in machines.items():
        if machine is not None and machine.vip_link is not None and machine.vip_link.can_drop_address:
            text = f"systemd-networkd takes {vip} off {machine.vip_link.device} whenever it is restarted"
            problems.append(build_problem("settings-differ", text, TaskHint("vip")).found_on(name))
    return problems


def find_memory_shortage(machines: Mapping[str, Machine | None]) -> list[str]:
    """Return a warning for machines with enough memory to start the stack but too little for visitors."""
    small = []
    for name, machine in sorted(machines.items()):
        if machine is not None and machine.ram_mb < MINIMUM_RAM_MB:
            small.append(f"{name} ({machine.ram_mb} MB)")
    if not small:
        return []
    return [f"little memory on {', '.join(small)}: a node under load needs {MINIMUM_RAM_MB} MB; use 2 GB"]


def find_reboot_collisions(machines: Mapping[str, Machine | None]) -> list[Problem]:
    """Return a warning if unattended-upgrades would reboot several nodes at nearly the same time of day.

    A reboot at "now" happens during the node's turn to upgrade. A reboot at a fixed time happens after that turn has
    ended.
    """
    minutes = {}
    for name, machine in sorted(machines.items()):
        if machine is None or not machine.reboot_time:
            continue
        if time := re.fullmatch(r"(\d{1,2}):(\d{1,2})", machine.reboot_time):
            minutes[name] = int(time[1]) * 60 + int(time[2])
    colliding: set[str] = set()
    for first, second in combinations(minutes, 2):
        gap = abs(minutes[first] - minutes[second])
        gap_over_midnight = _MINUTES_PER_DAY - gap
        if min(gap, gap_over_midnight) < REBOOT_GAP_MINUTES:
            colliding.update((first, second))
    if not colliding:
        return []
    setting = "Unattended-Upgrade::Automatic-Reboot-Time"
    text = f"unattended-upgrades would reboot {', '.join(sorted(colliding))} together and take the site down"
    advice = f'set {setting} to "now", or to times at least {REBOOT_GAP_MINUTES} minutes apart'
    return [build_problem("reboot-collision", text, f"apt-config dump {setting}", advice, sorted(colliding))]


def is_masked(unit_file_state: str) -> bool:
    """Return True if a unit's UnitFileState is masked, so that systemd cannot start it at all."""
    return unit_file_state.startswith("masked")


def find_boot_problems(unit: str, unit_file_state: str) -> Iterator[Problem]:
    """Yield the reason why ``unit`` will not start at the next boot, according to its UnitFileState."""
    if is_masked(unit_file_state):
        command = f"systemctl unmask {unit}"
        advice = f"{command}, then 'systemctl enable --now {unit}'"
        yield build_problem("unit-disabled", f"{unit} is masked, so nothing starts it", command, advice)
    elif conditions.is_off_at_boot(unit_file_state):
        yield build_problem("unit-disabled", f"{unit} will not start at the next boot", f"systemctl enable {unit}")


def _find_node_problems(
    machine: Machine, address: str, data: Settings, releases: Collection[int], stack_ports: Collection[Port]
) -> list[str]:
    problems = []
    if machine.system != "debian" or machine.release not in releases:
        supported = " or ".join(map(str, releases))
        system = machine.system or "an unknown system"
        release = machine.release or ""
        problems.append(f"the machine runs {system} {release}: install Debian {supported}")
    if not machine.root:
        problems.append("commands do not run as root: log in as root, or set _sudo in inventory.py")
    ram_mb = MINIMUM_RAM_MB if data.minimum_ram_mb is None else data.minimum_ram_mb
    if machine.ram_mb < ram_mb:
        problems.append(
            f"the machine has {machine.ram_mb} MB of memory, {ram_mb} MB are needed, or MariaDB may run out of "
            "memory: choose a larger machine, or lower minimum_ram_mb"
        )
    if machine.disk_mb < data.minimum_disk_mb:
        problems.append(
            f"the machine has {machine.disk_mb} MB of free disk, {data.minimum_disk_mb} MB are needed: free some, or "
            "lower minimum_disk_mb"
        )
    if machine.addresses and address not in machine.addresses:
        problems.append(
            f"the machine does not have its address {address} (it has {', '.join(machine.addresses)}): set 'address' "
            "in inventory.py to the address that the other nodes reach"
        )
    required_ports = {(str(port.protocol), port.first): port for port in stack_ports if port.holders}
    for listener in machine.listeners:
        port = required_ports.get((listener.protocol, listener.port))
        # A port that the stack binds only on 127.0.0.1 is also taken if a foreign virtual host listens on it at every
        # address.
        is_foreign = port is not None and (
            listener.process not in port.holders or (port.source == "nobody" and listener.is_non_loopback)
        )
        if port and listener.process and is_foreign:
            alternative = f", or {port.otherwise}" if port.otherwise else ""
            problems.append(
                f"port {listener.port} ({port.service}) is in use by {listener.process}: "
                f"stop and disable it{alternative}"
            )
    return list(dict.fromkeys(problems))


def _find_vip_conflicts(machines: Mapping[str, Machine], vip: str) -> list[str]:
    node_macs: set[str] = set()
    vip_macs = set()
    for machine in machines.values():
        node_macs.update(machine.hardware)
        if machine.vip_holder:
            vip_macs.add(machine.vip_holder)
    foreign_macs = sorted(vip_macs - node_macs)
    if foreign_macs:
        return [
            (
                f"vip {vip} is already used by {', '.join(foreign_macs)}, which is not in the inventory: "
                "choose a free address, or remove it there"
            )
        ]
    return []
