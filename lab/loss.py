"""One-way packet loss on the bridge, as caused by a broken switch port, bad route or full link.

The nftables rules are in the hub namespace and match the bridge ports, which are named after the nodes. A node can
neither see nor remove them. The kernel holds the only list of rules, and each rule's comment names its source and
target.
"""

import json
from dataclasses import dataclass

from lab.layout import HUB, Node, call
from lab.network import exists, inside

ALL = "all"
EVERY = 100
_TABLE = ("bridge", "webha-lab-drops")
_CHAIN = f"""
table bridge {_TABLE[1]} {{
    chain forward {{
        type filter hook forward priority 0;
    }}
}}
"""


@dataclass(frozen=True)
class Loss:
    """A rule that drops ``percent`` of the packets from node ``source`` to node ``target``.

    ``ALL_NODES`` stands for every bridge port, including those of the test clients. If ``port`` is set, only UDP
    packets to that port are dropped.
    """

    source: str
    target: str
    port: int | None = None
    percent: int = EVERY

    @property
    def match(self) -> str:
        """The rule in nft syntax."""
        conditions = [
            f'iifname "{self.source}"' if self.source != ALL else "",
            f'oifname "{self.target}"' if self.target != ALL else "",
            f"udp dport {self.port}" if self.port else "",
            f"numgen random mod 100 < {self.percent}" if self.percent < EVERY else "",
        ]
        return " ".join([*filter(None, conditions), "drop", f'comment "{self.source} {self.target}"'])


def drop(loss: Loss) -> None:
    """Start dropping the packets that match the rule."""
    rule = f"add rule {' '.join(_TABLE)} forward {loss.match}\n"
    call(*inside("nft", "-f", "-"), stdin=f"{_CHAIN}{rule}")


def handles(listing: str, node_name: str) -> list[int]:
    """Return the handles of the rules in nft's JSON listing that name the node."""
    rules = [entry["rule"] for entry in json.loads(listing)["nftables"] if "rule" in entry]
    return [rule["handle"] for rule in rules if node_name in rule.get("comment", "").split()]


def undrop(node: Node) -> None:
    """Stop dropping packets from or to the node."""
    listing = _listing()
    for handle in handles(listing, node.name) if listing else ():
        call(*inside("nft", "delete", "rule", *_TABLE, "forward", "handle", str(handle)))


def concerns(node: Node) -> bool:
    """Return True if a rule drops packets from or to the node."""
    listing = _listing()
    return bool(listing and handles(listing, node.name))


def _listing() -> str:
    if not exists(HUB) or _TABLE[1] not in call(*inside("nft", "list", "tables")):
        return ""
    return call(*inside("nft", "-j", "-a", "list", "table", *_TABLE))
