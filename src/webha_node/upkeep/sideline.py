"""One round of the vote by which the healthy nodes evict a slow one (the setting ``evict_slow_node``).

A node votes only if its own writes have waited for the slow node, and if it could go on without it. It shuts that node
out once all other nodes have cast the same vote at about the same time. If one of them fails to follow, the guard ends
the eviction (:mod:`webha_node.failover.eviction`).
"""

import time
from collections.abc import Collection, Mapping

from webha_node.failover import eviction, slow_node
from webha_node.gluster import verification
from webha_node.system import attributes, lock
from webha_node.system.commands import run, wait_until
from webha_node.system.vip import VIP_RESOURCE
from webha_node.upkeep import evict, health, pacemaker
from webha_node.upkeep.values import Values

__all__ = ["Values", "main"]
VOTE_ATTRIBUTE = "webha-slow"  # private; "NODE@UNIXTIME"
MAX_VOTE_SPREAD_SECONDS = 20.0
COUNT_SECONDS = 30.0  # longer, so that the first voter still sees the last
DELIVERY_SECONDS = 3.0  # Corosync stalls once a node is shut out, so the last vote must have arrived by then
LARGE_HEAL_FILES = 1000
_BACKUP_UNITS = ("webha-backup*.service", "webha-drill*.service")  # all nodes run them while one does the work


def list_obstacles(values: Values, node: str) -> list[str]:
    """Return why ``node`` must stay: the others need it, or it is slow because of work that will end."""
    obstacles = evict.list_obstacles(values, node)
    obstacles += health.find_database_problems(values, [node])  # includes a state transfer
    if evicted := eviction.read_evicted_node():
        obstacles.append(f"{evicted} is evicted already")
    if holder := lock.describe_current_holder():
        obstacles.append(holder)
    status = pacemaker.query_status()
    if status is None or node in status.active.get(VIP_RESOURCE, {node}):
        obstacles.append("no other node has the virtual IP")
    if run("systemctl", "list-units", "--no-legend", "--state=activating,active", *_BACKUP_UNITS).stdout.strip():
        obstacles.append("a backup or a drill is running")
    own_report = verification.parse_heartbeat(values.name, 0, verification.read_heal_report())
    if own_report.pending.get(node, 0) >= LARGE_HEAL_FILES:
        obstacles.append(f"{node} is healing {own_report.pending[node]} files")
    return obstacles


def is_unanimous(votes: Mapping[str, str], voters: Collection[str], node: str) -> bool:
    """Return True if all ``voters`` have named ``node`` at about the same time. Each of them gets the same result."""
    times = []
    for voter in voters:
        name, _, timestamp = votes.get(voter, "").rpartition("@")
        if name != node or not timestamp.isdigit():
            return False
        times.append(int(timestamp))
    return len(times) > 1 and max(times) - min(times) <= MAX_VOTE_SPREAD_SECONDS


def main(values: Values) -> None:
    node = slow_node.read_slow_node()
    if node == values.name or node not in values.nodes:
        return
    if obstacles := list_obstacles(values, node):
        print(f"{node} is slow, but stays in the cluster: {'; '.join(obstacles)}", flush=True)
        return
    voters, vote = set(values.nodes) - {node}, f"{node}@{time.time():.0f}"
    attributes.set_private_attribute(VOTE_ATTRIBUTE, vote)

    def is_agreed() -> bool:
        votes = attributes.query_all_nodes(VOTE_ATTRIBUTE)
        return votes.get(values.name) == vote and is_unanimous(votes, voters, node)

    if not wait_until(is_agreed, COUNT_SECONDS, 0.5):
        print(f"{node} is slow, but not all other nodes agree to evict it", flush=True)
        return
    time.sleep(DELIVERY_SECONDS)
    eviction.block_node(node, values.nodes[node])
    print(f"{node} is evicted, because all other nodes' writes have waited for it for a minute", flush=True)
