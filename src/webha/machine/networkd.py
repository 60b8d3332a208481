"""Detection of links from which systemd-networkd would remove an address added by another program."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from shlex import quote

from webha.ground import probe
from webha.ground.conversions import JsonSerializable

NETWORKD_DIR = "/etc/systemd/network"
NETWORKD_DROP_IN_GLOB = f"{NETWORKD_DIR}/*.network.d/webha.conf"  # matches all managed drop-ins


@dataclass(frozen=True)
class Link(JsonSerializable):
    """The network device that has a given address, or that would get it."""

    device: str
    file: str | None = None  # the .network file with which networkd manages the device; None if it does not
    kept: bool = False  # True if the managed drop-in for that file exists, so that networkd keeps the address

    @property
    def can_drop_address(self) -> bool:
        """True if a restart of networkd would remove the address from this link."""
        return self.file is not None and not self.kept


def get_network_drop_in_path(file: str) -> str:
    """Return the path of the managed drop-in for the .network file ``file``.

    Drop-ins in /etc apply wherever the file itself is stored; netplan's is in /run/systemd/network
    (systemd.network(5)).
    """
    return f"{NETWORKD_DIR}/{file.rpartition('/')[2]}.d/webha.conf"


def build_link_queries(address: str, interface: str | None = None) -> Mapping[str, str]:
    """Return the probe queries that find the :class:`Link` for ``address``, held by the node or not.

    With ``interface``, the link is not searched for.
    """
    quoted = quote(address)
    device = quote(interface) if interface else f"$(ip -4 -o address show to {quoted}/32 | awk '{{ print $2; exit }}')"
    return {
        "device": f"d={device}; "
        f"[ \"$d\" ] || d=$(ip -4 route get {quoted} 2>/dev/null | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); echo $d; "
        # networkctl reports the .network file since systemd 250 (networkctl(1), --json=).
        '! systemctl -q is-active systemd-networkd.service || timeout 10 networkctl --json=short status "$d" '
        "2>/dev/null",
        "drop-ins": f"ls -d {NETWORKD_DROP_IN_GLOB} 2>/dev/null; true",
    }


def parse_link(answers: probe.Answers) -> Link | None:
    """Parse the link queries; return None if they failed or no link leads to the address."""
    device, _, status_json = answers["device"].text.strip().partition("\n")
    drop_ins = answers["drop-ins"].lines
    if not answers["device"].ok or not device:
        return None
    file = json.loads(status_json).get("NetworkFile") if status_json else None
    return Link(device, file, file is not None and get_network_drop_in_path(file) in drop_ins)
