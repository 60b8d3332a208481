"""Check the link of a virtual IP that has an interface of its own.

The cluster's traffic does not use that link, so nothing else would notice its loss. webha-ready repeats the check. As a
program, it prints the problem, or nothing.
"""

from dataclasses import dataclass
from pathlib import Path

from webha_node.system.commands import capture_stdout, run

INTERFACES_DIR = Path("/sys/class/net")


@dataclass(frozen=True)
class Values:
    """The settings ``vip_interface`` and ``vip_gateway``."""

    interface: str | None
    gateway: str | None


def describe_link_problem(interface: str, gateway: str | None) -> str:
    """Return why visitors cannot reach this node through ``interface``, or an empty string."""
    try:
        has_carrier = (INTERFACES_DIR / interface / "carrier").read_text().strip() == "1"
    except OSError:
        return f"{interface} is missing or down"
    if not has_carrier:
        return f"{interface} has no carrier"
    if gateway is not None and not _is_gateway_answering(interface, gateway):
        return f"the gateway {gateway} does not answer ARP on {interface}"
    return ""


def _is_gateway_answering(interface: str, gateway: str) -> bool:
    # A passive node may have no address on this interface. With -D, arping(8) needs none (RFC 5227).
    has_address = bool(capture_stdout("ip", "-4", "-o", "address", "show", "dev", interface))
    mode = "-f" if has_address else "-D"
    return "reply from" in run("arping", mode, "-c", "2", "-w", "2", "-I", interface, gateway).stdout


def main(values: Values) -> None:
    if values.interface is not None:
        print(describe_link_problem(values.interface, values.gateway))
