"""Facts about a node's firewall rules, listening sockets and TCP connections."""

import re
from ipaddress import ip_address
from typing import ClassVar

from webha.firewall.state import NFT_TABLE, RULES_FILE, UNIT, Connection, Firewall, Listener
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.ground.ports import PORTLESS_PROTOCOLS
from webha_node.system.commands import parse_pairs
from webha_node.system.ssh_ports import SHOW_SSH_CONFIG_SCRIPT, SSH_SERVER_NAMES, parse_ssh_ports

FILE_EXISTS_STATUS = 3  # the probe's exit status if the rules file exists
_LIST_TABLE_COMMAND = f"nft -s -t list table {NFT_TABLE}"  # omits the contents of sets, which change
TABLE_LOADED_SCRIPT = (
    "command -v nft >/dev/null || exit 1; tables=$(nft list tables) || exit 2; "
    f"printf '%s\\n' \"$tables\" | grep -qx 'table {NFT_TABLE}'"
)
# Lists the rules file as the kernel represents it, by loading it into an empty network namespace.
_LIST_EXPECTED_COMMAND = f"unshare -n sh -c 'nft -f {RULES_FILE} && {_LIST_TABLE_COMMAND}'"
# With the raw_diag kernel module, ss names a raw socket after its protocol: "icmp6", "udp" or "???" (iproute2,
# misc/ss.c, proto_name). ss omits that column when it lists a single socket type, so raw sockets are listed separately
# and labelled here.
_LIST_SOCKETS_COMMAND = "ss -Hltunpe && ss -Hlwnp | sed 's/^/raw /'"
_SOCKET_LINE = re.compile(r"(tcp|udp|raw)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+|\*)\s+\S+(?:\s+users:\(\(\"([^\"]*)\")?")
_CONNECTION_LINE = re.compile(r"\d+\s+\d+\s+\S+:(\d+)\s+(\S+):(\d+)(?:\s.*)?")
_LOOPBACK_ADDRESS = re.compile(r"127\.|\[::1\]|\[::ffff:127\.|\S+%lo$")


class FirewallState(Probe[Firewall]):
    """The node's managed firewall rules, SSH ports, listening sockets and other active firewalls.

    The value is a :class:`webha.firewall.state.Firewall`.
    """

    unreadable = "cannot read this node's firewall rules: check nft list ruleset"
    statuses: ClassVar = {
        "installed": NOT_FOUND_STATUSES,
        "text": (FILE_EXISTS_STATUS,),
        "loaded": (1,),
        "in force": ANY_EXIT_STATUS,
        "ssh": ANY_EXIT_STATUS,
        "unit": ANY_EXIT_STATUS,
        "ufw": ANY_EXIT_STATUS,
        "firewalld": ANY_EXIT_STATUS,
    }

    def command(self) -> str:
        """Return the script that queries nftables, the rules file, sshd, the sockets, ufw and firewalld."""
        return probe.build_script(
            {
                "installed": "command -v nft",
                "text": f"[ ! -e {RULES_FILE} ] || {{ cat {RULES_FILE} && exit {FILE_EXISTS_STATUS}; }}",
                "loaded": TABLE_LOADED_SCRIPT,
                "in force": (
                    f"meant=$({_LIST_EXPECTED_COMMAND}) && is=$({_LIST_TABLE_COMMAND}) || exit 2; "
                    '[ "$meant" = "$is" ] || exit 1'
                ),
                "unit": f"systemctl show -p UnitFileState {UNIT}",
                "ssh": SHOW_SSH_CONFIG_SCRIPT,
                "sockets": _LIST_SOCKETS_COMMAND,
                "ufw": "command -v ufw >/dev/null && ufw status",
                "firewalld": "systemctl is-active firewalld.service",
            }
        )

    def answer(self, answers: probe.Answers) -> Firewall:
        has_rules_file = answers["text"].status == FILE_EXISTS_STATUS
        loaded = answers["installed"].ok and answers["loaded"].ok
        sockets = answers["sockets"].lines
        listeners = _parse_listeners(sockets)  # an error names the query that was read last
        in_force = {0: True, 1: False}.get(answers["in force"].status) if loaded and has_rules_file else None
        unit = parse_pairs(answers["unit"].text)
        is_active = {
            "ufw": "Status: active" in answers["ufw"].text,
            "firewalld": answers["firewalld"].text.strip() == "active",
        }
        return Firewall(
            rules=answers["text"].text + "\n" if has_rules_file else None,
            loaded=loaded,
            in_force=in_force,
            unit=unit.get("UnitFileState", ""),
            ssh=parse_ssh_ports(answers["ssh"].lines, sockets),
            others=tuple(name for name in is_active if is_active[name]),
            listeners=listeners,
        )


def _parse_listeners(sockets: list[str]) -> tuple[Listener, ...]:
    """Parse the listening sockets that other machines can reach.

    Raw sockets are included only for protocols that the firewall knows.
    """
    listeners = set()
    protocol_names = {number: name for name, number in PORTLESS_PROTOCOLS.items()}
    for line in sockets:
        if (match := _SOCKET_LINE.match(line)) is None:
            # The rules depend only on SSH's ports. The other listeners are for warnings, and to close connections.
            # A line break in a process name also starts a line, but such a name ends within 15 characters.
            if re.match(r'tcp[^"]{15}', line) and any(f'"{name}"' in line for name in SSH_SERVER_NAMES):
                raise probe.ProbeError(f"unexpected line {line!r}")
            continue
        protocol, address, port, process = match.groups()
        if port == "*":
            continue
        if protocol == "raw":
            protocol, port = protocol_names.get(int(port), ""), "0"
        if protocol and not _LOOPBACK_ADDRESS.match(address):
            listeners.add(Listener(protocol, int(port), process or ""))
    return tuple(sorted(listeners, key=lambda listener: (listener.protocol, listener.port, listener.process)))


class Connections(Probe[tuple[Connection, ...] | None]):
    """The node's established TCP connections with other machines.

    The web server's connections (ports 80 and 443) are left out, because there may be thousands.
    """

    lasting: ClassVar = False  # connections change all the time

    def command(self) -> str:
        return probe.build_script({"connections": "ss -Htn state established '( sport != :80 and sport != :443 )'"})

    def answer(self, answers: probe.Answers) -> tuple[Connection, ...] | None:
        """Parse the output of ``ss``, leaving out loopback connections. Return None if a connection is unreadable."""
        connections = []
        for line in answers["connections"].lines:
            if not line.lstrip()[0].isdigit():  # a message, not a socket
                continue
            if (match := _CONNECTION_LINE.fullmatch(line.strip())) is None:
                return None  # an error would fail the run just after the new rules were loaded
            port, peer, peer_port = match.groups()
            address = ip_address(peer.partition("%")[0].strip("[]"))
            mapped = getattr(address, "ipv4_mapped", None)
            if not (mapped or address).is_loopback:
                connections.append(Connection(int(port), str(mapped or address), int(peer_port)))
        return tuple(connections)
