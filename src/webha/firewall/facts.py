"""Facts about a node's firewall rules, listening sockets and TCP connections."""

import re
from ipaddress import ip_address
from typing import ClassVar

from webha.firewall.state import RULES, TABLE, UNIT, Connection, Firewall, Listener
from webha.ground import probe
from webha.ground.fact import ABSENT, ANY, Probe
from webha.ground.ports import PROTOCOLS
from webha_node.ssh_ports import CONFIGURED
from webha_node.ssh_ports import ports as ssh_ports

EXISTS = 3  # the probe's exit status if the rules file exists
_LIST = f"nft -s -t list table {TABLE}"  # omits the contents of sets, which change
_THERE = f"command -v nft >/dev/null || exit 1; tables=$(nft list tables) || exit 2; printf '%s\\n' \"$tables\" | grep -qx 'table {TABLE}'"
# Lists the rules file as the kernel represents it, by loading it into an empty network namespace.
_MEANT = f"unshare -n sh -c 'nft -f {RULES} && {_LIST}'"
# With the raw_diag kernel module, ss names a raw socket after its protocol: "icmp6", "udp" or "???" (iproute2,
# misc/ss.c, proto_name). ss omits that column when it lists a single socket type, so raw sockets are listed separately
# and labelled here.
_SOCKETS = "ss -Hltunp && ss -Hlwnp | sed 's/^/raw /'"
_SOCKET = re.compile(r"(tcp|udp|raw)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+|\*)\s+\S+(?:\s+users:\(\(\"([^\"]*)\")?")
_PEER = re.compile(r"\d+\s+\d+\s+\S+:(\d+)\s+(\S+):(\d+)(?:\s.*)?")
_LOOPBACK = re.compile(r"127\.|\[::1\]|\[::ffff:127\.|\S+%lo$")


class FirewallState(Probe[Firewall]):
    """The node's managed firewall rules, SSH ports, listening sockets and other active firewalls.

    The value is a :class:`webha.firewall.state.Firewall`.

    Example::

        host.get_fact(FirewallState)
        # Firewall(rules="…", loaded=True, in_force=True, unit="enabled", ssh=(22,), others=(), listeners=(...))
    """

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
        """Return the script that queries nftables, the rules file, sshd, the sockets, ufw and firewalld."""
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
        has_rules_file = answers["text"].status == EXISTS
        loaded = answers["installed"].ok and answers["loaded"].ok
        sockets = answers["sockets"].lines
        in_force = {0: True, 1: False}.get(answers["in force"].status) if loaded and has_rules_file else None
        unit = dict(line.split("=", 1) for line in answers["unit"].lines if "=" in line)
        ufw = "Status: active" in answers["ufw"].text
        return Firewall(
            rules=answers["text"].text + "\n" if has_rules_file else None,
            loaded=loaded,
            in_force=in_force,
            unit=unit.get("UnitFileState", ""),
            ssh=ssh_ports(answers["ssh"].lines, sockets),
            others=tuple(
                name
                for name, is_active in (("ufw", ufw), ("firewalld", answers["firewalld"].text.strip() == "active"))
                if is_active
            ),
            listeners=_listeners(sockets),
        )


def _listeners(sockets: list[str]) -> tuple[Listener, ...]:
    """Parse the listening sockets that other machines can reach.

    Raw sockets are included only for protocols that the firewall knows.
    """
    listeners = set()
    protocol_names = {number: name for name, number in PROTOCOLS.items()}
    for line in sockets:
        if line.split()[0] not in ("tcp", "udp", "raw"):  # a warning, or a socket type that no rule can match
            continue
        if (match := _SOCKET.match(line)) is None:
            raise probe.ProbeError(f"unexpected line {line!r}")
        protocol, address, port, process = match.groups()
        if port == "*":
            continue
        if protocol == "raw":
            protocol, port = protocol_names.get(int(port), ""), "0"
        if protocol and not _LOOPBACK.match(address):
            listeners.add(Listener(protocol, int(port), process or ""))
    return tuple(sorted(listeners, key=lambda listener: (listener.protocol, listener.port, listener.process)))


class Connections(Probe[tuple[Connection, ...]]):
    """The node's established TCP connections with other machines.

    The web server's connections (ports 80 and 443) are left out, because there may be thousands.

    Example::

        host.get_fact(Connections)
        # (Connection(port=22, peer="10.0.0.5", peer_port=51234),)
    """

    lasting: ClassVar = False  # connections change all the time

    def command(self) -> str:
        return probe.script({"connections": "ss -Htn state established '( sport != :80 and sport != :443 )'"})

    def answer(self, answers: probe.Answers) -> tuple[Connection, ...]:
        """Parse the output of ``ss``, leaving out loopback connections."""
        connections = []
        for line in answers["connections"].lines:
            if not line.lstrip()[0].isdigit():  # a message, not a socket
                continue
            if (match := _PEER.fullmatch(line.strip())) is None:
                raise probe.ProbeError(f"unexpected line {line!r}")
            port, peer, peer_port = match.groups()
            address = ip_address(peer.partition("%")[0].strip("[]"))
            mapped = getattr(address, "ipv4_mapped", None)
            if not (mapped or address).is_loopback:
                connections.append(Connection(int(port), str(mapped or address), int(peer_port)))
        return tuple(connections)
