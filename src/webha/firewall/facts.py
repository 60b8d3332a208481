"""What filters on the node, and what listens there."""

import re
from ipaddress import ip_address
from typing import ClassVar

from webha.firewall.state import RULES, TABLE, UNIT, Connection, Firewall, Listener
from webha.ground import probe
from webha.ground.fact import ABSENT, ANY, Probe
from webha.ground.ports import PROTOCOLS
from webha_node.ssh_ports import CONFIGURED
from webha_node.ssh_ports import ports as ssh_ports

EXISTS = 3  # the status by which the probe says that there is a file
_LIST = f"nft -s -t list table {TABLE}"  # without what is in its sets, which changes
_THERE = f"command -v nft >/dev/null || exit 1; tables=$(nft list tables) || exit 2; printf '%s\\n' \"$tables\" | grep -qx 'table {TABLE}'"
# What our text means, in the kernel's own words: loaded where nothing passes through.
_MEANT = f"unshare -n sh -c 'nft -f {RULES} && {_LIST}'"
# With the kernel module raw_diag, ss names a raw socket after its protocol: "icmp6", "udp", or "???" (iproute2, misc/ss.c,
# proto_name). Asked for one socket type it omits that column, so raw sockets are listed separately and labelled here.
_SOCKETS = "ss -Hltunp && ss -Hlwnp | sed 's/^/raw /'"
_SOCKET = re.compile(r"(tcp|udp|raw)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+|\*)\s+\S+(?:\s+users:\(\(\"([^\"]*)\")?")
_PEER = re.compile(r"\d+\s+\d+\s+\S+:(\d+)\s+(\S+):(\d+)(?:\s.*)?")
_LOOPBACK = re.compile(r"127\.|\[::1\]|\[::ffff:127\.|\S+%lo$")


class FirewallState(Probe[Firewall]):
    """One :class:`webha.firewall.state.Firewall`."""

    statuses: ClassVar = {
        "installed": ABSENT,
        "text": (EXISTS,),
        "loaded": (1,),
        "in force": ANY,
        "ssh": ANY,
        "unit": ANY,
        "ufw": ANY,
        "firewalld": ANY,
    }

    def command(self) -> str:
        """Ask the kernel, the files, sshd, the sockets, and the firewalls that Debian has."""
        return probe.script(
            {
                "installed": "command -v nft",
                "text": f"[ ! -e {RULES} ] || {{ cat {RULES} && exit {EXISTS}; }}",
                "loaded": _THERE,
                "in force": f'meant=$({_MEANT}) && is=$({_LIST}) || exit 2; [ "$meant" = "$is" ] || exit 1',
                "unit": f"systemctl show -p UnitFileState {UNIT}",
                "ssh": CONFIGURED,
                "sockets": _SOCKETS,
                "ufw": "command -v ufw >/dev/null && ufw status",
                "firewalld": "systemctl is-active firewalld.service",
            }
        )

    def answer(self, answers: probe.Answers) -> Firewall:
        there = answers["text"].status == EXISTS
        loaded = answers["installed"].ok and answers["loaded"].ok
        sockets = answers["sockets"].lines
        compared = {0: True, 1: False}.get(answers["in force"].status) if loaded and there else None
        unit = dict(line.split("=", 1) for line in answers["unit"].lines if "=" in line)
        ufw = "Status: active" in answers["ufw"].text
        return Firewall(
            rules=answers["text"].text + "\n" if there else None,
            loaded=loaded,
            in_force=compared,
            unit=unit.get("UnitFileState", ""),
            ssh=ssh_ports(answers["ssh"].lines, sockets),
            others=tuple(
                name
                for name, works in (("ufw", ufw), ("firewalld", answers["firewalld"].text.strip() == "active"))
                if works
            ),
            listeners=_listeners(sockets),
        )


def _listeners(sockets: list[str]) -> tuple[Listener, ...]:
    """Parse the listening sockets that other machines can reach; raw ones only for protocols that the firewall knows."""
    found = set()
    names = {number: name for name, number in PROTOCOLS.items()}
    for line in sockets:
        if line.split()[0] not in ("tcp", "udp", "raw"):  # a warning, or a socket type that no rule can name
            continue
        if (read := _SOCKET.match(line)) is None:
            raise probe.ProbeError(f"unexpected line {line!r}")
        protocol, address, port, process = read.groups()
        if port == "*":
            continue
        if protocol == "raw":
            protocol, port = names.get(int(port), ""), "0"
        if protocol and not _LOOPBACK.match(address):
            found.add(Listener(protocol, int(port), process or ""))
    return tuple(sorted(found, key=lambda one: (one.protocol, one.port, one.process)))


class Connections(Probe[tuple[Connection, ...]]):
    """The node's connections over TCP with others, but those of the web server, which may be thousands."""

    lasting: ClassVar = False  # they come and go

    def command(self) -> str:
        return probe.script({"connections": "ss -Htn state established '( sport != :80 and sport != :443 )'"})

    def answer(self, answers: probe.Answers) -> tuple[Connection, ...]:
        """Read each line, and leave out what the machine says to itself."""
        found = []
        for line in answers["connections"].lines:
            if not line.lstrip()[0].isdigit():  # a message, not a socket
                continue
            if (read := _PEER.fullmatch(line.strip())) is None:
                raise probe.ProbeError(f"unexpected line {line!r}")
            port, peer, peer_port = read.groups()
            address = ip_address(peer.partition("%")[0].strip("[]"))
            mapped = getattr(address, "ipv4_mapped", None)
            if not (mapped or address).is_loopback:
                found.append(Connection(int(port), str(mapped or address), int(peer_port)))
        return tuple(found)
