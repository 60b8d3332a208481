"""Which step waits for Pacemaker's first coordinator.

A new cluster listens for one for 20 s before it elects one (pacemaker-controld(7), dc-deadtime). The volume and the site need none, so a whole
deploy makes them meanwhile, and its last step waits.
"""

from collections.abc import Iterable
from typing import Any

from webha.cluster.state import Peer
from webha.run import context


def leave_to_the_last_step() -> None:
    """Say that tasks/vip.py follows tasks/cluster.py in this run."""
    first: Any = context.members()[0]
    first.vip_follows = True


def last_step_waits() -> bool:
    return hasattr(context.members()[0], "vip_follows")


def is_postponed(peers: Iterable[Peer | None]) -> bool:
    """Whether nothing before the last step needs a coordinator: no node has had a part in a cluster of ours, so none serves."""
    return last_step_waits() and all(one and not (one.wrote or one.runs_what_we_wrote or one.agent) for one in peers)
