"""One-way packet loss on the bridge, as caused by a broken switch port, bad route or full link.

The nftables rules are in the hub namespace and match the bridge ports, which are named after the nodes. A node can
neither see nor remove them. The kernel holds the only list of rules, and each rule's comment names its source and
target.
"""

import json
from dataclasses import dataclass

from lab.layout import HUB_NAMESPACE, Node, run_command
from lab.network import build_hub_command, has_namespace

ALL_NODES = "all"
FULL_LOSS_PERCENT = 100
_TABLE = ("bridge", "webha-lab-drops")
_CHAIN_DEFINITION = f"""
table bridge {_TABLE[1]} {{
    chain forward {{
        type filter hook forward priority 0;
    }}
}}
"""


@dataclass(frozen=True)
class LossRule:
    """A rule that drops ``percent`` of the packets from node ``source`` to node ``target``.

    ``ALL_NODES`` stands for every bridge port, including those of the test clients. If ``port`` is set, only UDP
    packets to that port are dropped.
    """

    source: str
    target: str
    port: int | None = None
    percent: int = FULL_LOSS_PERCENT

    @property
    def nft_rule(self) -> str:
        """The rule in nft syntax."""
        conditions = [
            f'iifname "{self.source}"' if self.source != ALL_NODES else "",
            f'oifname "{self.target}"' if self.target != ALL_NODES else "",
            f"udp dport {self.port}" if self.port else "",
            f"numgen random mod 100 < {self.percent}" if self.percent < FULL_LOSS_PERCENT else "",
        ]
        return " ".join([*filter(None, conditions), "drop", f'comment "{self.source} {self.target}"'])


def add_loss_rule(loss: LossRule) -> None:
    """Start dropping the packets that match the rule."""
    rule = f"add rule {' '.join(_TABLE)} forward {loss.nft_rule}\n"
    run_command(*build_hub_command("nft", "-f", "-"), stdin=f"{_CHAIN_DEFINITION}{rule}")


def find_rule_handles(listing: str, node_name: str) -> list[int]:
    """Return the handles of the rules in nft's JSON listing that name the node."""
    rules = [entry["rule"] for entry in json.loads(listing)["nftables"] if "rule" in entry]
    return [rule["handle"] for rule in rules if node_name in rule.get("comment", "").split()]


def remove_loss_rules(node: Node) -> None:
    """Stop dropping packets from or to the node."""
    listing = _list_rules_as_json()
    for handle in find_rule_handles(listing, node.name) if listing else ():
        run_command(*build_hub_command("nft", "delete", "rule", *_TABLE, "forward", "handle", str(handle)))


def has_loss_rules(node: Node) -> bool:
    """Return True if a rule drops packets from or to the node."""
    listing = _list_rules_as_json()
    return bool(listing and find_rule_handles(listing, node.name))


def _list_rules_as_json() -> str:
    if not has_namespace(HUB_NAMESPACE) or _TABLE[1] not in run_command(*build_hub_command("nft", "list", "tables")):
        return ""
    return run_command(*build_hub_command("nft", "-j", "-a", "list", "table", *_TABLE))
