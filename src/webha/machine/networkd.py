"""An address that another program put on a link, and systemd-networkd, which takes such addresses off."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from shlex import quote

from webha.ground import probe
from webha.ground.forms import AsJson

FOLDER = "/etc/systemd/network"
DROP_INS = f"{FOLDER}/*.network.d/webha.conf"  # ours, all of them


@dataclass(frozen=True)
class Link(AsJson):
    """The device that has an address, or would have it."""

    device: str
    file: str | None = None  # the .network file by which networkd manages it; None: it does not
    kept: bool = False  # our drop-in of that file is there

    @property
    def drops(self) -> bool:
        """Whether networkd takes the address off when it is restarted."""
        return self.file is not None and not self.kept


def drop_in(file: str) -> str:
    """Return the path of our drop-in of the .network file ``file``.

    Drop-ins in /etc count wherever the file itself is; netplan's is in /run/systemd/network (systemd.network(5)).
    """
    return f"{FOLDER}/{file.rpartition('/')[2]}.d/webha.conf"


def questions(address: str) -> Mapping[str, str]:
    """Return what to ask a node for the :class:`Link` of ``address``, which it may hold or not."""
    a = quote(address)
    return {
        "device": f"d=$(ip -4 -o address show to {a}/32 | awk '{{ print $2; exit }}'); "
        f"[ \"$d\" ] || d=$(ip -4 route get {a} 2>/dev/null | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p'); echo $d; "
        # The network's file is told since 250 (networkctl(1), --json=).
        '! systemctl -q is-active systemd-networkd.service || timeout 10 networkctl --json=short status "$d" 2>/dev/null',
        "drop-ins": f"ls -d {DROP_INS} 2>/dev/null; true",
    }


def link(answers: probe.Answers) -> Link | None:
    """Read the answers; None: the node did not say, or has no link that leads to the address."""
    device, _, told = answers["device"].text.strip().partition("\n")
    ours = answers["drop-ins"].lines
    if not answers["device"].ok or not device:
        return None
    file = json.loads(told).get("NetworkFile") if told else None
    return Link(device, file, file is not None and drop_in(file) in ours)
