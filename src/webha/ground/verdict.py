"""The result type of decision functions: an action and the reason for it."""

from dataclasses import dataclass
from enum import StrEnum, auto


class Action(StrEnum):
    """The step that a decision asks for."""

    NOTHING = auto()  # the state is already as desired
    REFUSE = auto()  # the run must stop
    ADOPT = auto()  # take over a lost node's Gluster identity
    BACK = auto()  # return a node to service
    BEGIN = auto()  # initialise the backup repository
    BOOTSTRAP = auto()  # start a new Galera cluster
    BRING = auto()  # import a database or uploads
    CARRY = auto()  # copy another node's Corosync key
    CHANGE = auto()  # switch to another release
    CREATE = auto()
    FILL = auto()  # fill an empty brick
    FOLLOW = auto()  # switch this node to the current release
    INSTALL = auto()
    JOIN = auto()  # join the Galera cluster
    LEAVE = auto()  # take a node out of service
    MAKE = auto()  # generate a Corosync key
    MARK = auto()  # restore a release's lost marker
    MOVE = auto()  # upgrade to the next Debian release
    OTHER = auto()  # another release than the desired one runs
    PLACE = auto()  # put a release on the volume
    PROBE = auto()  # add peers to the Gluster pool
    RELOAD = auto()
    REMOVE = auto()
    REPLACE = auto()  # restore over an existing site
    RESTART = auto()
    RESTORE = auto()
    START = auto()
    STOP = auto()
    UNPACK = auto()  # unpack the first release


@dataclass(frozen=True)
class Verdict:
    """A decision: the ``action`` to take, and the ``reason`` to show to the user."""

    action: Action
    reason: str


def refuse(reason: str) -> Verdict:
    """Return a verdict that refuses to act because of ``reason``."""
    return Verdict(Action.REFUSE, reason)
