"""Delay, jitter and a smaller MTU, between the nodes and on the control machine's SSH connections.

Many kernels lack netem. So nftables diverts the frames at the hub's ports to lab/relay.py, and delivers them when they
come back. The test clients' requests are not affected.
"""

import fcntl
import json
import sys
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from itertools import permutations
from typing import NamedTuple

from lab.cgroup import Cgroup
from lab.layout import HUB_NAMESPACE, NODES, RUN_DIR, SPARES, run_command
from lab.network import BRIDGE_MAC, build_hub_command, has_cable
from lab.patience import wait_for_condition

CONTROL, TAP = "control", "relay"
MACS = {CONTROL: BRIDGE_MAC} | {node.name: node.mac for node in (*NODES, *SPARES)}
_CONDITIONS_FILE = RUN_DIR / "paths.json"
_TABLE = "table netdev webha-lab-paths"


class PathConditions(NamedTuple):
    delay: float
    jitter: float
    mtu: int  # 0 for no limit


@dataclass(frozen=True)
class Conditions:
    """The network's shortcomings. Times are the milliseconds of a round trip."""

    delay: float = 0
    jitter: float = 0
    control_delay: float = 0
    mtu: dict[str, int] = field(default_factory=dict)  # by node, or for CONTROL; larger packets vanish

    def list_paths(self) -> dict[tuple[str, str], PathConditions]:
        """Return the conditions of each affected source and target."""
        paths = {}
        for source, target in permutations(MACS, 2):
            ends, delay = (
                ([CONTROL], self.control_delay) if CONTROL in (source, target) else ([source, target], self.delay)
            )
            mtu = min((self.mtu[name] for name in ends if name in self.mtu), default=0)
            if delay or mtu:
                paths[source, target] = PathConditions(delay, min(delay, self.jitter), mtu)
        return paths

    def __str__(self) -> str:
        limits = "".join(f", an MTU of {size} for {name}" for name, size in self.mtu.items())
        return (
            f"{self.delay:g} ms between the nodes, {self.control_delay:g} ms to the control machine, "
            f"{self.jitter:g} ms of jitter{limits}"
        )


def read_conditions() -> Conditions:
    return Conditions(**json.loads(_CONDITIONS_FILE.read_text())) if _CONDITIONS_FILE.exists() else Conditions()


def clear_conditions() -> None:
    if _CONDITIONS_FILE.exists():
        run_command(*build_hub_command("nft", f"add {_TABLE}; delete {_TABLE}"))
        Cgroup(TAP).kill()
        _CONDITIONS_FILE.unlink()


def set_conditions(conditions: Conditions) -> None:
    """Replace the current conditions. They survive a node's reboot."""
    clear_conditions()
    if not conditions.list_paths():
        return
    _CONDITIONS_FILE.write_text(json.dumps(asdict(conditions)))
    ip, log = ("ip", "-n", HUB_NAMESPACE), RUN_DIR / "relay.log"
    Cgroup(TAP).start(*build_hub_command(sys.executable, "-P", "-m", "lab.relay"), log=log)
    wait_for_condition(lambda: has_cable(TAP), 20, f"the relay does not start: see {log}")
    # With the bridge's MAC address, the hub accepts its own frames from this device.
    run_command(*ip, "link", "set", TAP, "address", BRIDGE_MAC, "txqueuelen", "10000", "up")
    run_command(*build_hub_command("sysctl", "-qw", *(f"net.ipv4.conf.{name}.rp_filter=0" for name in ("all", TAP))))
    divert_frames()


def divert_frames() -> None:
    """Load the rules for the links that exist now. A node gets a new link whenever it is switched on."""
    if not (paths := read_conditions().list_paths()):
        return
    with _CONDITIONS_FILE.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several nodes may boot at once
        chains = "\n".join(_build_chains(list(paths), list(filter(has_cable, MACS))))
        run_command(
            *build_hub_command("nft", "-f", "-"), stdin=f"{_TABLE}\ndelete {_TABLE}\n{_TABLE} {{\n{chains}\n}}\n"
        )


def _build_chains(paths: list[tuple[str, str]], ports: list[str]) -> Iterator[str]:
    def build_chain(hook: str, device: str, rules: list[str]) -> str:
        header = f'chain {hook}_{device} {{ type filter hook {hook} device "{device}" priority 0;'
        return "\n".join((header, *rules, "}"))

    def build_rule(source: str, target: str) -> str:
        only_ssh = {source: "tcp dport 22", target: "tcp sport 22"}.get(CONTROL, "")
        macs = f"ether saddr {MACS[source]} ether daddr {MACS[target]}"
        return f'meta mark 0 {macs} ether type ip {only_ssh} fwd to "{TAP}"'

    yield build_chain("ingress", TAP, [f'ether daddr {MACS[port]} meta mark set 1 fwd to "{port}"' for port in ports])
    for port in ports:
        yield build_chain("egress", port, [build_rule(source, port) for source, target in paths if target == port])
        if (port, CONTROL) in paths:
            yield build_chain("ingress", port, [build_rule(port, CONTROL)])
