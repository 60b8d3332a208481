"""Cluster health checks that run before a node leaves service and before it returns.

They show the cluster as this node sees it. Nodes listed in ``without`` are ignored, because they are out of service or
about to be.
"""

import re
import time
from collections.abc import Callable, Collection

from webha_node.gluster import docroot, heal_pause, verification
from webha_node.gluster.client import GLUSTERD_PORT
from webha_node.gluster.heal_info import parse_heal_summary
from webha_node.system import attributes, sql
from webha_node.system.commands import capture_stdout, parse_pairs
from webha_node.upkeep import pacemaker
from webha_node.upkeep.values import UpkeepError, Values

_GALERA_STATUS_QUERY = (
    "SHOW GLOBAL STATUS WHERE Variable_name IN "
    "('wsrep_cluster_status','wsrep_local_state_comment','wsrep_ready','wsrep_cluster_size')"
)


def find_cluster_problems(
    values: Values, without: Collection[str] = (), *, serving: bool = True, apart: Collection[str] = ()
) -> list[str]:
    """Return a message for each problem with Pacemaker, Galera or the volume.

    With ``serving``, a node that could not serve the site right now is also a problem. The nodes in ``apart`` may be
    missing from Pacemaker, but their databases and bricks still count.
    """
    status = pacemaker.query_status()
    if status is None:
        return ["Pacemaker does not answer"]
    return _find_problems(values, status, _query_ready_scores() if serving else None, without, apart)


def find_problems_among_ready_nodes(values: Values, *, serving: bool = True) -> list[str]:
    """Like ``find_cluster_problems``, but ignore the other nodes that cannot serve: the site may need this one now."""
    status = pacemaker.query_status()
    if status is None:
        return ["Pacemaker does not answer"]
    scores = _query_ready_scores()
    unready = [name for name in values.nodes if name != values.name and _describe_unready_node(name, status, scores)]
    return _find_problems(values, status, scores if serving else None, unready)


def _find_problems(
    values: Values,
    status: pacemaker.PacemakerStatus,
    ready: dict[str, str] | None,
    without: Collection[str],
    apart: Collection[str] = (),
) -> list[str]:
    return [
        *find_node_problems(values, status, ready, {*without, *apart}),
        *find_database_problems(values, without),
        *find_volume_problems(values, without),
    ]


def _query_ready_scores() -> dict[str, str]:
    return attributes.query_all_nodes(attributes.READY_ATTRIBUTE, pacemaker.COMMAND_TIMEOUT_SECONDS)


def find_node_problems(
    values: Values, status: pacemaker.PacemakerStatus, ready: dict[str, str] | None, without: Collection[str]
) -> list[str]:
    """Return messages about a lost quorum and offline nodes.

    If ``ready`` gives each node's readiness attribute, nodes that are in standby or not ready are reported too.
    """
    messages = [] if status.quorate else ["the cluster has no quorum"]
    problems = (_describe_unready_node(name, status, ready) for name in values.nodes if name not in without)
    return messages + [problem for problem in problems if problem]


def _describe_unready_node(name: str, status: pacemaker.PacemakerStatus, ready: dict[str, str] | None) -> str:
    if name not in status.online:
        return f"{name} is not online"
    if ready is not None and name in status.standby:
        return f"{name} is in standby"
    if ready is not None and ready.get(name) != str(attributes.MAX_READY_SCORE):
        return f"{name} is not ready to serve"
    return ""


def find_database_problems(values: Values, without: Collection[str]) -> list[str]:
    """Return a message if the local MariaDB is not synced or its Galera cluster has too few nodes."""
    process = sql.run_query(_GALERA_STATUS_QUERY)
    if process.returncode != 0:
        return [f"MariaDB on {values.name} does not answer"]
    state = parse_pairs(process.stdout, "\t")
    size = state.pop("wsrep_cluster_size", "0")
    if sorted(state.values()) != ["ON", "Primary", "Synced"]:
        return [f"MariaDB on {values.name} is not Synced: {', '.join(state.values())}"]
    expected_size = len(values.nodes) - len(without)
    return [] if int(size) >= expected_size else [f"Galera has {size} of {len(values.nodes)} nodes"]


def find_volume_problems(values: Values, without: Collection[str]) -> list[str]:
    """Return messages about an unresponsive docroot, missing brick connections and pending heals.

    None of these may exist when another brick is stopped. If one brick lacks a change to a file while the next one goes
    down, the file can end up in split-brain. A client that is disconnected from a brick creates such files as it
    writes.
    """
    keeper = _build_keeper(values)
    if not keeper.is_mounted() or keeper.stat_docroot().returncode != 0:
        return [f"the volume is not mounted on {values.name}, or does not answer"]
    unreachable, messages = find_brick_connection_problems(values, without)
    if short_nodes := heal_pause.read_short_nodes():
        return messages or _find_paused_heals(short_nodes, without)
    # Heals for a brick that is down can only happen once it is back.
    return messages or ([] if unreachable else _find_heal_problems(values.volume, len(keeper.list_brick_nodes())))


def _find_paused_heals(short_nodes: Collection[str], without: Collection[str]) -> list[str]:
    pending = verification.read_own_heals().pending
    is_needed = any(count and name not in without for name, count in pending.items())
    return [f"healing is paused: {heal_pause.describe_pause(short_nodes)}"] if is_needed else []


def _build_keeper(values: Values) -> docroot.DocrootKeeper:
    return docroot.DocrootKeeper(
        docroot.Values(values.volume, values.brick, values.root, values.unit, values.vip, values.nodes, values.name)
    )


def find_brick_connection_problems(values: Values, without: Collection[str]) -> tuple[set[str], list[str]]:
    """Return the nodes whose bricks are unreachable from here, and messages about lost connections.

    Both directions are checked: from the local clients to all bricks, and from all nodes to the local brick.
    """
    keeper = _build_keeper(values)
    sockets = keeper.list_tcp_connections()
    kinds = ["mount"] if heal_pause.read_short_nodes() else list(keeper.client_patterns)
    client_pids = [keeper.find_newest_client_pid(kind) for kind in kinds]
    unreachable = {
        name
        for pid in client_pids
        for name in (keeper.find_disconnected_bricks(sockets, pid) if pid is not None else values.nodes)
    }
    messages = [f"{values.name} has no connection to the brick of {name}" for name in sorted(unreachable - {*without})]
    brick_pid = next(iter(keeper.find_pids(f"^/usr/sbin/glusterfsd .*--brick-name {re.escape(values.brick)} ")), None)
    if brick_pid is None:
        brick_messages = (
            [f"the brick of {values.name} does not run"] if values.name in keeper.list_brick_nodes() else []
        )
        return unreachable, messages + brick_messages
    disconnected = [
        name for name, address in values.nodes.items() if count_brick_clients(sockets, brick_pid, address) < len(kinds)
    ]
    return unreachable, messages + [
        f"{name} has no connection to the brick of {values.name}" for name in disconnected if name not in without
    ]


def _find_heal_problems(volume: str, brick_count: int) -> list[str]:
    output = capture_stdout("gluster", "--mode=script", "volume", "heal", volume, "info", "summary", seconds=60)
    bricks = parse_heal_summary(output or "")
    counts = [brick.pending for brick in bricks.values() if brick.pending is not None]
    if not len(counts) == len(bricks) == brick_count:
        return ["Gluster does not report whether files need healing"]
    return [f"{sum(counts)} files need healing"] if any(counts) else []


def count_brick_clients(sockets: str, brick_pid: str, address: str) -> int:
    """Count the clients at ``address`` that are connected to a brick, from the output of ``ss -Htnp``."""
    peers = [line.split()[3].rpartition(":") for line in sockets.splitlines() if f"pid={brick_pid}," in line]
    return sum(peer_address == address and port != GLUSTERD_PORT for peer_address, _, port in peers)


def wait_until_no_problems(find_problems: Callable[[], list[str]], seconds: float, description: str) -> None:
    """Wait until ``find_problems`` returns nothing twice in a row; raise UpkeepError on timeout.

    The problems are printed whenever they change.
    """
    deadline, last_signature, clean_checks = time.monotonic() + seconds, "", 0
    while True:
        summary = "; ".join(find_problems())
        clean_checks = 0 if summary else clean_checks + 1
        if clean_checks > 1:
            return
        if time.monotonic() > deadline:
            raise UpkeepError(
                f"timed out after {seconds:.0f} s waiting for {description}: {summary or 'only the last check passed'}"
            )
        signature = re.sub(r"\d+", "", summary)  # ignore the numbers, which change constantly
        if summary and signature != last_signature:
            print(f"waiting: {summary}", flush=True)
        last_signature = signature
        time.sleep(1)
