"""Cleanup of this node's TCP connections to a node that has been lost.

Destroying the connections lets Gluster and Galera continue immediately instead of waiting for their own timeouts. This
applies only to the cluster's own nodes, and not to one that has rejoined in the meantime. Without quorum nothing is
done: in that case this node is the lost one, and the others may still reach each other.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from webha_node.system.commands import run
from webha_node.system.reachability import GUARD_PORT
from webha_node.system.votequorum import NODE_STATE_DEAD, NODE_STATE_LEAVING, NODE_STATE_MEMBER

MAX_LOSS_AGE_SECONDS = 10.0  # An older loss is ignored; this happens if there was no quorum in the meantime.


@dataclass
class LostNodeTracker:
    """A tracker of nodes that have dropped out of the Corosync membership.

    A node that was never seen as a member, or that leaves cleanly, does not count as lost.

    Votequorum reports a node as dead as soon as the membership changes, but reports the loss of quorum only after the
    nodes of the new membership have exchanged their votes. On a single node that is immediate. In a minority of two or
    more nodes it may take as long as the retransmission of a lost token.
    """

    nodes: Collection[str]
    confirm: float  # Seconds for which a node must stay lost before it is reported.
    members: set[str] = field(default_factory=set)  # The members at the last check.
    _gone: dict[str, float] = field(default_factory=dict)

    def detect_lost_nodes(
        self, states: Mapping[str, int], quorate: bool, now: float, departed: Collection[str] = frozenset()
    ) -> list[str]:
        """Record votequorum's node states, and return the nodes whose connections should be destroyed.

        Each loss is returned once. Nodes in ``departed`` left cleanly and are never returned: their machines are still
        running, and so are Galera and Gluster on them.
        """
        for name in self.nodes:
            state = states.get(name)
            if state == NODE_STATE_MEMBER:
                self.members.add(name)
                self._gone.pop(name, None)
            elif state == NODE_STATE_LEAVING:
                self.members.discard(name)
            elif state == NODE_STATE_DEAD and name in self.members:
                self.members.remove(name)
                self._gone[name] = now
        lost_nodes = [
            name
            for name, since in self._gone.items()
            if quorate and name not in departed and self.confirm <= now - since <= MAX_LOSS_AGE_SECONDS
        ]
        self._gone = {
            name: since
            for name, since in self._gone.items()
            if name not in lost_nodes and now - since <= MAX_LOSS_AGE_SECONDS
        }
        return lost_nodes


def build_disconnect_command(address: str) -> tuple[str, ...]:
    """Return the command that destroys the connections to a node, except those that carry the guards' reports."""
    return ("ss", "-H", "-t", "-K", "dst", address, f"and sport != :{GUARD_PORT} and dport != :{GUARD_PORT}")


def destroy_connections(name: str, address: str) -> None:
    result = run(*build_disconnect_command(address), seconds=10)
    if result.returncode == 0:
        outcome = f"{len(result.stdout.splitlines())} connections to it destroyed"
    else:
        outcome = f"the connections to it stay: ss says {result.stderr.strip() or result.returncode}"
    print(f"{name} ({address}) is lost: {outcome}", flush=True)
