"""Which node planned work is about, and whether it may begin."""

from collections.abc import Iterable, Mapping, Sequence

from webha.cluster.state import Peer
from webha.ground.verdict import Verdict, refuse
from webha.vip.manifest import ADDRESS


def chosen(node: str | None, names: Sequence[str]) -> str:
    """Return the node that a person named. Raises ValueError where that is none of the cluster's."""
    if node is None or node not in names:
        said = "say which node" if node is None else f"{node} is not in the inventory"
        raise ValueError(f"{said}: --data node=NAME, one of {', '.join(names)}")
    return node


def may_leave(node: str, peers: Mapping[str, Peer | None]) -> Verdict:
    """Decide whether ``node`` may be taken out of service: not where another one is, or where that is unknown."""
    status = next((one.status for one in peers.values() if one is not None and one.status is not None), None)
    if status is None:
        return refuse("Pacemaker does not answer on any node; run tasks/status.py")
    out = [one.name for one in status.nodes if one.standby]
    if node in out:
        return Verdict("nothing", f"{node} is out of service")
    if out:
        return refuse(
            f"{out[0]} is out of service: bring it back first (tasks/back.py --data node={out[0]}), one node at a time"
        )
    return Verdict("leave", f"{node} is in service")


def may_come_back(node: str, peers: Mapping[str, Peer | None]) -> Verdict:
    """Decide whether there is anything to do for ``node`` to be in service."""
    seen = [one for one in peers.values() if one is not None]
    noted = any(node in one.notes for one in seen)
    status = next((one.status for one in seen if one.status is not None), None)
    if status is None:
        return Verdict("back", "Pacemaker does not answer")
    there = any(one.name == node and one.online and not one.standby for one in status.nodes)
    if there and not noted:
        return Verdict("nothing", f"{node} is in service")
    return Verdict("back", f"{node} is out of service")


def order(names: Sequence[str], out: Iterable[str], holders: Iterable[str], absent: Iterable[str] = ()) -> list[str]:
    """Return the nodes in the order of their turns: those left out of service, those ``absent`` from Pacemaker, the active node last.

    Every turn waits until the other nodes are in service, so no node can come before one that is out.
    """
    first, second, last = set(out), set(absent), set(holders)
    return sorted(names, key=lambda name: (name not in first, name not in second, name in last))


def holders(peers: Mapping[str, Peer | None]) -> set[str]:
    """Return the nodes that have the virtual IP, by any node's word."""
    return {node for one in peers.values() if one and one.status for node in one.status.places(ADDRESS)}


def out_of_service(peers: Mapping[str, Peer | None]) -> list[str]:
    """Return the nodes that are out of service, by any node's word."""
    seen = [one for one in peers.values() if one is not None]
    standby = {node.name for one in seen if one.status is not None for node in one.status.nodes if node.standby}
    return [name for name in peers if name in standby | {noted for one in seen for noted in one.notes}]


def stopped(name: str, order: Sequence[str], why: str) -> str:
    """Say where a rolling change has stopped, what is done, and how it goes on."""
    place = order.index(name)
    done, rest = ", ".join(order[:place]), ", ".join(order[place + 1 :])
    parts = [f"stopped at {why}", f"done: {done}" if done else "", f"not begun: {rest}" if rest else ""]
    return "; ".join(filter(None, parts)) + ". The others serve the site; correct this, then run the same again"


def reboot(asked: str | bool) -> str:
    """Return the setting ``reboot`` as the nodes' program has it."""
    return asked if isinstance(asked, str) else "always" if asked else "never"


def apart(peers: Mapping[str, Peer | None]) -> list[str]:
    """Return the nodes that Pacemaker lacks, by the word of one that has a quorum: it does not run there, or is older than the coordinator's."""
    status = next((one.status for one in peers.values() if one and one.status and one.status.quorate), None)
    online = {one.name for one in status.nodes if one.online} if status else {*peers}
    return [name for name in peers if name not in online]
