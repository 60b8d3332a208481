"""Membership and quorum queries through Corosync's votequorum library.

Votequorum answers even while a new membership is forming. A request to any other Corosync service waits until the
membership has settled, and meanwhile Corosync spins at real-time priority. With a broken link between two nodes, this
was observed to leave no CPU time for any other process.
"""

import ctypes
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from webha_node.system.node_ids import read_names_by_id

CS_OK = 1
LOCAL_NODE_ID = 0
TOTAL_VOTES_INDEX = 3  # Position in VotequorumInfo.votes.
FLAG_QUORATE = 2  # VOTEQUORUM_INFO_QUORATE
NODE_STATE_MEMBER, NODE_STATE_DEAD, NODE_STATE_LEAVING = 1, 2, 3  # VOTEQUORUM_NODESTATE_…


class VotequorumInfo(ctypes.Structure):
    """The C struct votequorum_info: a node's ID and state, five vote counts, flags and unused fields."""

    node: int
    state: int
    flags: int
    votes: Sequence[int]
    _fields_ = (
        ("node", ctypes.c_uint),
        ("state", ctypes.c_uint),
        ("votes", ctypes.c_uint * 5),
        ("flags", ctypes.c_uint),
        ("rest", ctypes.c_char * 260),
    )


@dataclass(frozen=True)
class MembershipView:
    """The quorum and the node states as Corosync reports them."""

    quorate: bool  # This node is in the majority.
    own: str  # This node's name in Corosync's configuration; empty if that is not one of the expected names.
    states: Mapping[str, int]  # Node name to state. Nodes that Corosync does not know yet are omitted.

    @property
    def members(self) -> frozenset[str]:
        """The names of the current members, including this node."""
        return frozenset(
            {name for name, state in self.states.items() if state == NODE_STATE_MEMBER} | {self.own} - {""}
        )


class Votequorum:
    """A connection to Corosync's votequorum service, for a cluster with the nodes ``names``."""

    def __init__(self, names: Collection[str]) -> None:
        self._names, self._names_by_id = names, read_names_by_id(names)
        self._library = ctypes.CDLL("libvotequorum.so.8")
        self._handle: ctypes.c_uint64 | None = None
        self._all_votes: int | None = None  # The total at the last query, if every node was a member then.

    def query_membership(self) -> MembershipView | None:
        """Return the current membership, or None if Corosync is down or has exited since the last query.

        After None, the next query connects to whichever Corosync process is running by then.
        """
        if self._handle is None:
            handle = ctypes.c_uint64()
            if self._library.votequorum_initialize(ctypes.byref(handle), None) != CS_OK:
                return None
            self._handle, self._names_by_id, self._all_votes = handle, read_names_by_id(self._names), None
        local_info = self._query_node_info(self._handle, LOCAL_NODE_ID)
        if local_info is None:
            self._library.votequorum_finalize(self._handle)
            self._handle = None
            return None
        states = dict.fromkeys(self._names_by_id.values(), NODE_STATE_MEMBER)
        # Corosync adds up the members' votes for each answer (exec/votequorum.c), so an unchanged total means that no
        # node is missing.
        if local_info.votes[TOTAL_VOTES_INDEX] != self._all_votes:
            infos = {
                name: local_info if node_id == local_info.node else self._query_node_info(self._handle, node_id)
                for node_id, name in self._names_by_id.items()
            }
            current_states = {name: info.state for name, info in infos.items() if info is not None}
            self._all_votes = local_info.votes[TOTAL_VOTES_INDEX] if current_states == states else None
            states = current_states
        return MembershipView(bool(local_info.flags & FLAG_QUORATE), self._names_by_id.get(local_info.node, ""), states)

    def _query_node_info(self, handle: ctypes.c_uint64, node_id: int) -> VotequorumInfo | None:
        info = VotequorumInfo()
        return info if self._library.votequorum_getinfo(handle, node_id, ctypes.byref(info)) == CS_OK else None
