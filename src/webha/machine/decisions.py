"""What is asked of the machines before anything changes, and the sentence for each that falls short."""

import re
from collections.abc import Collection, Mapping
from itertools import combinations

from webha.ground import ports
from webha.machine.state import Machine
from webha.settings.schema import Settings

MINIMUM_RAM_MB = 1200  # an idle node uses 850 MB, and an overloaded one with four PHP workers 200 MB more
FORMER_MINIMUM_RAM_MB = 900  # of 0.3.0; existing clusters only get a warning above it
REBOOT_GAP_MINUTES = 15  # for a node to boot and catch up before the next one goes down
_DAY_MINUTES = 24 * 60


def shortcomings(
    machines: Mapping[str, Machine | None], addresses: Mapping[str, str], data: Settings, releases: Collection[int]
) -> list[str]:
    """Return a sentence for everything that keeps ``machines`` from becoming the cluster: node, finding, way out."""
    found = []
    ram_mb = _choose_minimum_ram(machines, data)
    for name, machine in sorted(machines.items()):
        if machine is None:
            found.append(
                f"{name}: cannot read its state: is it a Debian machine that lets you in as root or with sudo?"
            )
        else:
            found += [f"{name}: {sentence}" for sentence in _of_one(machine, addresses[name], data, releases, ram_mb)]
    known = {name: machine for name, machine in machines.items() if machine is not None}
    for (one, first), (other, second) in combinations(sorted(known.items()), 2):
        skew = abs(first.clock_offset - second.clock_offset)
        if skew > data.maximum_clock_skew:
            found.append(
                f"{one} and {other}: their clocks are {skew:.1f} s apart, at most {data.maximum_clock_skew:g} s are allowed: "
                "install chrony or systemd-timesyncd on both"
            )
    found += _vip_problems(known, data.vip)
    return found


def mixed(releases: Mapping[str, int | None]) -> list[str]:
    """Say that the nodes have different Debian releases. They would come to no cluster, or to one that a reboot takes apart.

    Pacemaker: a coordinator of 3.0 rejects a node with 2.1's feature set, which then stays down (controld_join_dc.c). Gluster: a new
    glusterd of 11 has op-version 110000, which one of 10 does not support (glusterd-store.c, glusterd-handshake.c).
    """
    known = {name: release for name, release in releases.items() if release is not None}
    if len(set(known.values())) < 2:  # noqa: PLR2004 (two kinds)
        return []
    listed = ", ".join(f"{name} runs Debian {release}" for name, release in sorted(known.items()))
    return [
        f"{listed}: their Pacemaker and Gluster do not work together. Install the same release on all nodes, or upgrade a cluster that serves: "
        f"tasks/upgrade.py --data release={max(known.values())}"
    ]


def under_way(releases: Mapping[str, int | None], *, recorded: bool) -> list[str]:
    """Say that a cluster is on its way from one Debian release to the next, and how it goes on; ``recorded``: a node says so."""
    if not recorded:
        return mixed(releases)
    newest = max((one for one in releases.values() if one is not None), default=0)
    older = [name for name, one in sorted(releases.items()) if one is not None and one < newest]
    left = f"{', '.join(older)} still to go" if older else "its last step is left"
    return [
        f"an upgrade to Debian {newest} is under way, {left}: finish it by tasks/upgrade.py --data release={newest}"
    ]


def dropped_by_networkd(machines: Mapping[str, Machine | None], vip: str) -> list[str]:
    """Say on which nodes systemd-networkd takes ``vip`` off its link."""
    links = {name: one.vip_link for name, one in machines.items() if one is not None}
    return [
        f"{name}: systemd-networkd takes {vip} off {link.device} whenever it is restarted: run tasks/vip.py"
        for name, link in links.items()
        if link is not None and link.drops
    ]


def find_memory_shortage(machines: Mapping[str, Machine | None]) -> list[str]:
    """Return a warning for machines that can start the stack, but have too little memory left to serve visitors."""
    small = [
        f"{name} ({machine.ram_mb} MB)"
        for name, machine in sorted(machines.items())
        if machine is not None and machine.ram_mb < MINIMUM_RAM_MB
    ]
    if not small:
        return []
    return [f"little memory on {', '.join(small)}: a node under load needs {MINIMUM_RAM_MB} MB; use 2 GB"]


def find_reboot_collisions(machines: Mapping[str, Machine | None]) -> list[str]:
    """Return a sentence if unattended-upgrades would reboot several nodes at nearly the same time of day.

    A reboot at "now" happens within the node's turn. One at a fixed time happens after the turn has ended.
    """
    minutes = {
        name: int(time[1]) * 60 + int(time[2])
        for name, machine in sorted(machines.items())
        if machine is not None and (time := re.fullmatch(r"(\d{1,2}):(\d{1,2})", machine.reboot_time or ""))
    }
    colliding = {
        name
        for first, second in combinations(minutes, 2)
        if min(gap := abs(minutes[first] - minutes[second]), _DAY_MINUTES - gap) < REBOOT_GAP_MINUTES
        for name in (first, second)
    }
    if not colliding:
        return []
    return [
        f"unattended-upgrades would reboot {', '.join(sorted(colliding))} together and take the site down: set "
        f'Unattended-Upgrade::Automatic-Reboot-Time to "now", or to times at least {REBOOT_GAP_MINUTES} minutes apart'
    ]


def masked(enabled: str) -> bool:
    """Whether systemd starts the unit in no way; ``enabled``: its UnitFileState."""
    return enabled.startswith("masked")


def kept_down(unit: str, enabled: str) -> str:
    """Say what keeps ``unit`` from starting at the next boot, with the command that ends it; empty: nothing does that systemd tells."""
    if masked(enabled):
        return f"{unit} is masked, so nothing starts it: systemctl unmask {unit}, then 'systemctl enable --now {unit}'"
    if enabled in ("disabled", "enabled-runtime"):
        return f"{unit} will not start at the next boot: systemctl enable {unit}"
    return ""


def _choose_minimum_ram(machines: Mapping[str, Machine | None], data: Settings) -> int:
    if data.minimum_ram_mb is not None:
        return data.minimum_ram_mb
    processes = {listener.process for machine in machines.values() if machine for listener in machine.listeners}
    return FORMER_MINIMUM_RAM_MB if "glusterd" in processes else MINIMUM_RAM_MB


def _of_one(machine: Machine, address: str, data: Settings, releases: Collection[int], ram_mb: int) -> list[str]:
    found = []
    if machine.system != "debian" or machine.release not in releases:
        wanted = " or ".join(map(str, releases))
        found.append(f"runs {machine.system or 'an unknown system'} {machine.release or ''}: install Debian {wanted}")
    if not machine.root:
        found.append("commands do not run as root: log in as root, or set _sudo in inventory.py")
    if machine.ram_mb < ram_mb:
        found.append(
            f"has {machine.ram_mb} MB of memory, {ram_mb} MB are needed (the document's first error: MySQL ran out of memory): "
            "choose a larger flavor, or lower minimum_ram_mb"
        )
    if machine.disk_mb < data.minimum_disk_mb:
        found.append(
            f"has {machine.disk_mb} MB of free disk, {data.minimum_disk_mb} MB are needed: free some, or lower minimum_disk_mb"
        )
    if machine.addresses and address not in machine.addresses:
        found.append(
            f"does not have its address {address} (it has {', '.join(machine.addresses)}): set 'address' in inventory.py "
            "to the address that the other nodes reach"
        )
    ours = ports.table(data.corosync_port, data.https, data.health_port, metrics=data.metrics)
    held = {(str(port.protocol), port.first): port for port in ours if port.holders}
    for listener in machine.listeners:
        port = held.get((listener.protocol, listener.port))
        # A port of 127.0.0.1 alone is not free for ours where a virtual host of somebody's has it at every address.
        others = port is not None and (
            listener.process not in port.holders or (port.source == "nobody" and listener.everywhere)
        )
        if port and listener.process and others:
            instead = f", or {port.otherwise}" if port.otherwise else ""
            found.append(
                f"port {listener.port} ({port.service}) is in use by {listener.process}: stop and disable it{instead}"
            )
    return list(dict.fromkeys(found))


def _vip_problems(machines: Mapping[str, Machine], vip: str) -> list[str]:
    ours = {address for machine in machines.values() for address in machine.hardware}
    strangers = sorted(
        {machine.vip_holder for machine in machines.values() if machine.vip_holder and machine.vip_holder not in ours}
    )
    if strangers:
        return [
            f"vip {vip} is already used by {', '.join(strangers)}, which is not in the inventory: choose a free address, or remove it there"
        ]
    return []
