"""Hook that moves the virtual IP away before mariadb.service stops cleanly.

It covers a manual stop, a package's maintainer script and a planned restart. The virtual IP moves first, while the node
still serves the site. A database crash is detected by webha-ready instead. The hook does not wait in maintenance mode,
when nothing moves, or at shutdown, when the virtual IP has already moved (``webha_node.failover.handover``).
"""

from dataclasses import dataclass

from webha_node.system import attributes, maintenance, vip

HANDOVER_TIMEOUT_SECONDS = 5.0  # Time allowed for the virtual IP to move.
SCORE_WITHOUT_DATABASE = 500  # Readiness score of a node on which everything but the database works.


@dataclass(frozen=True)
class Values:
    """Settings of the hook: this node's name, the virtual IP, and a load balancer's grace time in seconds."""

    name: str
    vip: str
    grace: float = 0


def main(values: Values, timeout: float = HANDOVER_TIMEOUT_SECONDS) -> None:
    """Move the virtual IP away if another node is more ready than this one will be without MariaDB."""
    other_scores = [
        value for host, value in attributes.query_all_nodes(attributes.READY_ATTRIBUTE).items() if host != values.name
    ]
    has_better_node = any(value.isdigit() and int(value) > SCORE_WITHOUT_DATABASE for value in other_scores)
    if not has_better_node or maintenance.is_enabled():
        return
    if not vip.hand_over_vip(values.vip, timeout, values.grace):
        print(f"{values.vip} is still here after {timeout:.0f} s: no other node took it over", flush=True)
