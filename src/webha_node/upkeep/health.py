"""What keeps the cluster from being whole, as this node sees it: asked before a node is taken out of service, and before it comes back.

A node in ``without`` does not count: it is out of service, or about to be.
"""

import re
import time
from collections.abc import Callable, Collection

from webha_node import attributes, docroot, sql
from webha_node.commands import said
from webha_node.gluster_client import MANAGEMENT
from webha_node.upkeep import pacemaker
from webha_node.upkeep.pacemaker import View
from webha_node.upkeep.values import UpkeepError, Values

_SQL = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_cluster_status','wsrep_local_state_comment','wsrep_ready','wsrep_cluster_size')"
)
CLIENTS = 2  # of each node: its mount and its self-heal daemon
# The total also counts files that are being healed right now, which are not "in heal pending" (glfs-heal.c).
_OWED = re.compile(r"^Total Number of entries: (\S+)$", re.MULTILINE)


def problems(
    values: Values, without: Collection[str] = (), *, serving: bool = True, apart: Collection[str] = ()
) -> list[str]:
    """Say what is wrong, in sentences; ``serving``: also where a node could not serve the site now. Pacemaker may lack the nodes ``apart``."""
    seen = pacemaker.view()
    if seen is None:
        return ["Pacemaker does not answer"]
    return [
        *of_nodes(
            values, seen, attributes.hear(attributes.READY, pacemaker.PATIENCE) if serving else None, {*without, *apart}
        ),
        *of_database(values, without),
        *of_volume(values, without),
    ]


def of_nodes(values: Values, seen: View, ready: dict[str, str] | None, without: Collection[str]) -> list[str]:
    """Say which nodes are away; with ``ready``, what they say of themselves, also which are out of service or not ready."""
    found = [] if seen.quorate else ["the cluster has no quorum"]
    for name in values.nodes:
        if name in without:
            continue
        if name not in seen.online:
            found.append(f"{name} is not online")
        elif ready is not None and name in seen.standby:
            found.append(f"{name} is in standby")
        elif ready is not None and ready.get(name) != str(attributes.BEST):
            found.append(f"{name} is not ready to serve")
    return found


def of_database(values: Values, without: Collection[str]) -> list[str]:
    """Say what is wrong with this node's MariaDB, or how many others it misses."""
    done = sql.ask(_SQL)
    if done.returncode != 0:
        return [f"MariaDB on {values.name} does not answer"]
    state = dict(line.split("\t", 1) for line in done.stdout.splitlines() if "\t" in line)
    size = state.pop("wsrep_cluster_size", "0")
    if sorted(state.values()) != ["ON", "Primary", "Synced"]:
        return [f"MariaDB on {values.name} is not Synced: {', '.join(state.values())}"]
    wanted = len(values.nodes) - len(without)
    return [] if int(size) >= wanted else [f"Galera has {size} of {len(values.nodes)} nodes"]


def of_volume(values: Values, without: Collection[str]) -> list[str]:
    """Say whether the docroot answers, every client reaches every brick, and files wait for healing.

    All of that before another brick may go: of a file that one brick misses while the next one goes, two versions may come to be (a
    split-brain), and a client without a connection makes such files as it writes.
    """
    keeper = docroot.Keeper(
        docroot.Values(values.volume, values.brick, values.root, values.unit, values.vip, values.nodes)
    )
    if not keeper.mounted() or keeper.stat_root().returncode != 0:
        return [f"the volume is not mounted on {values.name}, or does not answer"]
    missing, found = _connections(keeper, values, without)
    # What a brick misses that is away is healed when it is back.
    return found or ([] if missing else _owed(values.volume, len(keeper.holders())))


def _connections(keeper: docroot.Keeper, values: Values, without: Collection[str]) -> tuple[set[str], list[str]]:
    """Return the nodes whose bricks this one does not reach, and what is wrong with connections, by both ends."""
    sockets = keeper.connections()
    clients_here = [keeper.newest(kind) for kind in keeper.clients]
    missing = {
        name for one in clients_here for name in (keeper.missing(sockets, one) if one is not None else values.nodes)
    }
    found = [f"{values.name} has no connection to the brick of {name}" for name in sorted(missing - {*without})]
    brick = next(iter(keeper.pids(f"^/usr/sbin/glusterfsd .*--brick-name {re.escape(values.brick)} ")), None)
    if brick is None:
        lacks = [f"the brick of {values.name} does not run"] if values.name in keeper.holders() else []
        return missing, found + lacks
    lost = [name for name, where in values.nodes.items() if clients(sockets, brick, where) < CLIENTS]
    return missing, found + [
        f"{name} has no connection to the brick of {values.name}" for name in lost if name not in without
    ]


def _owed(volume: str, bricks: int) -> list[str]:
    owed = said("gluster", "--mode=script", "volume", "heal", volume, "info", "summary", seconds=60)
    counts = _OWED.findall(owed or "")
    if len(counts) != bricks or not all(one.isdigit() for one in counts):
        return ["Gluster does not say whether files need healing"]
    return [f"{sum(map(int, counts))} files need healing"] if any(map(int, counts)) else []


def clients(sockets: str, brick: str, address: str) -> int:
    """Return how many clients of the node ``address`` are connected to the process ``brick``, from ``ss -Htnp``."""
    peers = [line.split()[3].rpartition(":") for line in sockets.splitlines() if f"pid={brick}," in line]
    return sum(where == address and port != MANAGEMENT for where, _, port in peers)


def wait(look: Callable[[], list[str]], seconds: float, what: str) -> None:
    """Wait until ``look`` finds nothing twice in a row; say what it finds whenever that changes."""
    end, shown, well = time.monotonic() + seconds, "", 0
    while True:
        found = "; ".join(look())
        well = 0 if found else well + 1
        if well > 1:
            return
        if time.monotonic() > end:
            raise UpkeepError(f"timed out after {seconds:.0f} s waiting for {what}: {found or 'not for long enough'}")
        words = re.sub(r"\d+", "", found)  # numbers change all the time
        if found and words != shown:
            print(f"waiting: {found}", flush=True)
        shown = words
        time.sleep(1)
