"""Facts about the network interface that has the virtual IP on a node, or would have it."""

from shlex import quote
from typing import ClassVar

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.manifest import build_program_command
from webha.machine import networkd


class VipDevices(Probe[tuple[str, ...]]):
    """The network devices that have the virtual IP, each with the address and its prefix length.

    + vip: the virtual IP address
    """

    def command(self, vip: str) -> str:
        return probe.build_script({"devices": f"ip -4 -o address show to {quote(vip)}/32"})

    def answer(self, answers: probe.Answers) -> tuple[str, ...]:
        """Parse lines of the form ``2: eth0    inet 10.0.0.250/24 brd …``."""
        devices = []
        for line in answers["devices"].lines:
            if not line[0].isdigit():  # a message, not an address
                continue
            _, device, family, address, *_ = line.split()
            if family != "inet":
                raise probe.ProbeError(line)
            devices.append(f"{device} {address}")
        return tuple(devices)


class VipLink(Probe[networkd.Link | None]):
    """The network link for the virtual IP, and its systemd-networkd configuration.

    The value shows whether networkd manages the link, and whether the drop-in that makes it keep the address is
    installed. It is None if no link leads to the address.

    + vip: the virtual IP address
    + interface: the interface for that address; None: the one that leads to it
    """

    def command(self, vip: str, interface: str | None = None) -> str:
        return probe.build_script(networkd.build_link_queries(vip, interface))

    def answer(self, answers: probe.Answers) -> networkd.Link | None:
        return networkd.parse_link(answers)


class PublicLinkProblem(Probe[str]):
    """The reason why visitors cannot reach this node through ``vip_interface``, or an empty string.

    The node programs must be installed.
    """

    lasting: ClassVar = False

    def command(self) -> str:
        return probe.build_script({"public link": build_program_command("public-link")})

    def answer(self, answers: probe.Answers) -> str:
        return answers["public link"].text.strip()
