"""Corosync's votequorum, by its library: who is a member, and whether the members are the majority.

It answers while memberships are formed. A request to any other service of Corosync's waits until it has settled, and a corosync with a
waiting request spins at real-time priority (seen: a broken link between two nodes left nothing of the processors to anybody).
"""

import ctypes
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from webha_node.numbering import numbers

CS_OK = 1
OWN_NODE = 0
TOTAL_VOTES = 3  # its place in Info.votes
QUORATE = 2  # VOTEQUORUM_INFO_QUORATE
MEMBER, DEAD, LEAVING = 1, 2, 3  # VOTEQUORUM_NODESTATE_…


class Info(ctypes.Structure):
    """struct votequorum_info: this node's or another's number and state, five more, the flags, and what is not asked for."""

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
class View:
    """What Corosync says of the nodes."""

    quorate: bool  # this node is in the majority
    own: str  # this node, as Corosync's own file has it; empty: these nodes are others
    states: Mapping[str, int]  # without a node that Corosync does not know yet

    @property
    def members(self) -> frozenset[str]:
        """The nodes that are members, this one among them."""
        return frozenset({name for name, state in self.states.items() if state == MEMBER} | {self.own} - {""})


class Votequorum:
    """A connection to Corosync. ``names``: the nodes."""

    def __init__(self, names: Collection[str]) -> None:
        self._names, self._numbered = names, numbers(names)
        self._library = ctypes.CDLL("libvotequorum.so.8")
        self._handle: ctypes.c_uint64 | None = None
        self._all_votes: int | None = None  # the total at the last look, if every node was a member then

    def look(self) -> View | None:
        """Ask it; None where it does not run, or has ended since the last look. The next look is at the one that runs then."""
        if self._handle is None:
            handle = ctypes.c_uint64()
            if self._library.votequorum_initialize(ctypes.byref(handle), None) != CS_OK:
                return None
            self._handle, self._numbered, self._all_votes = handle, numbers(self._names), None
        own = self._info(self._handle, OWN_NODE)
        if own is None:
            self._library.votequorum_finalize(self._handle)
            self._handle = None
            return None
        states = dict.fromkeys(self._numbered.values(), MEMBER)
        # Corosync adds up the members' votes for each answer (exec/votequorum.c), so the same total means that nobody is missing.
        if own.votes[TOTAL_VOTES] != self._all_votes:
            found = {
                name: own if number == own.node else self._info(self._handle, number)
                for number, name in self._numbered.items()
            }
            current = {name: one.state for name, one in found.items() if one is not None}
            self._all_votes, states = own.votes[TOTAL_VOTES] if current == states else None, current
        return View(bool(own.flags & QUORATE), self._numbered.get(own.node, ""), states)

    def _info(self, handle: ctypes.c_uint64, number: int) -> Info | None:
        info = Info()
        return info if self._library.votequorum_getinfo(handle, number, ctypes.byref(info)) == CS_OK else None
