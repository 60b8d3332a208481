"""The steps of tasks/evict.py. They run on the healthy nodes, and none of them waits for the slow one."""

import json
from pathlib import Path

from webha_node.failover import eviction
from webha_node.failover.eviction_rules import Eviction
from webha_node.gluster import docroot, heal_report, verification
from webha_node.system import behind, maintenance, sql
from webha_node.system.vip import VIP_RESOURCE
from webha_node.upkeep import health, pacemaker
from webha_node.upkeep.values import UpkeepError, Values

ADDRESS_TIMEOUT_SECONDS = 120.0  # for the slow node to give up the virtual IP
LOSS_TIMEOUT_SECONDS = 180.0  # includes fencing
_COMPLETE_STATES = ("Synced", "Donor/Desynced")  # a donor may be the one that the slow node keeps waiting


def report_obstacles(values: Values, node: str) -> str:
    return json.dumps(list_obstacles(values, node))


def list_obstacles(values: Values, node: str) -> list[str]:
    """Return why this node and the other healthy ones could not go on without ``node``."""
    status = pacemaker.query_status()
    if status is None:
        return [f"Pacemaker does not answer on {values.name}"]
    banned = {ban.node for ban in behind.read_bans()}
    return [
        *(["maintenance-mode is on"] if maintenance.is_enabled() else []),
        *health.find_node_problems(values, status, None, [node]),
        *([] if values.nodes.keys() - {node, *status.standby, *banned} else ["no other node may take the virtual IP"]),
        *_find_database_obstacles(values),
        *_find_volume_obstacles(values, node),
    ]


def _find_database_obstacles(values: Values) -> list[str]:
    query = "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_status', 'wsrep_local_state_comment')"
    states = [line.partition("\t")[2] for line in sql.run_query(query, 30).stdout.splitlines()]
    if "Primary" in states and set(states) & set(_COMPLETE_STATES):
        return []
    return [f"MariaDB on {values.name} is not Synced: {', '.join(states) or 'it does not answer'}"]


def _find_volume_obstacles(values: Values, node: str) -> list[str]:
    """Return why a healthy node's copy of the files may be incomplete, as far as this node's brick knows.

    A write needs a majority of the bricks, so one that a healthy brick lacks is noted on another healthy brick.
    """
    if verification.UNFILLED_MARKER_PATH.exists():
        return [f"the brick of {values.name} is not filled yet"]
    try:
        bricks = heal_report.read_brick_nodes(docroot.GLUSTERD_VOLUMES_DIR / values.volume)
        pending = heal_report.count_pending_heals(Path(values.brick), bricks) if values.name in bricks.values() else {}
    except OSError as error:
        return [f"cannot read the brick of {values.name}: {error}; check its disk with df {values.brick}"]
    return [
        *health.find_brick_connection_problems(values, [node])[1],
        *(f"the brick of {name} lacks {count} files" for name, count in pending.items() if count and name != node),
    ]


def move_address_away(_values: Values, node: str) -> str:
    """Have Pacemaker move the virtual IP if ``node`` has it. Once shut out, it would be slow to release it."""
    status = pacemaker.query_status()
    if status is None:
        raise UpkeepError("Pacemaker does not answer: see crm_mon -1rf")
    if node in status.active.get(VIP_RESOURCE, ()):
        # The node's guard ends this standby together with the eviction.
        pacemaker.set_node_attribute(node, pacemaker.STANDBY_ATTRIBUTE, "on", pacemaker.UNTIL_REBOOT)
        try:
            pacemaker.wait_for_status(
                lambda status: node not in status.active.get(VIP_RESOURCE, {node}),
                ADDRESS_TIMEOUT_SECONDS,
                f"the virtual IP to leave {node}",
            )
        except UpkeepError as error:
            pacemaker.delete_node_attribute(node, pacemaker.STANDBY_ATTRIBUTE, pacemaker.UNTIL_REBOOT)
            raise UpkeepError(f"{node} is too slow to give up the virtual IP: switch it off instead") from error
    return ""


def shut_out_node(values: Values, node: str) -> str:
    """Block ``node``, and wait until Pacemaker, the database and the volume have gone on without it."""
    decision = eviction.read_decision()
    eviction.apply_decision(Eviction(decision.serial + 1, node, count=decision.count), values.nodes)

    def find_problems() -> list[str]:
        status = pacemaker.query_status()
        if status is None or node in status.online:
            return [f"{node} is still a member"]
        if node in status.unclean:
            return [f"{node} is not fenced yet"]
        return health.find_cluster_problems(values, [node], serving=False)

    health.wait_until_no_problems(find_problems, LOSS_TIMEOUT_SECONDS, f"the cluster to go on without {node}")
    return ""


def readmit_node(values: Values) -> str:
    eviction.apply_decision(eviction.read_decision().end(), values.nodes)
    return ""
