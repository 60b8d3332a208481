"""Take this node out of service, virtual IP first, and bring it back once it is healthy."""

import time

from webha_node import maintenance
from webha_node.attributes import NOTE
from webha_node.upkeep import drain, health, pacemaker, packages, pool, services, visit
from webha_node.upkeep.pacemaker import STANDBY
from webha_node.upkeep.values import UpkeepError, Values

STOP = 200.0  # for Apache to stop; longer than apache_timeouts allows it to take
HEAL = 3600.0  # for all pending heals to finish
SERVES = 180.0  # for Apache to start and pass two readiness checks


def leave(values: Values, reason: str = "") -> str:
    """Take this node out of service: move the virtual IP away first, then stop Apache.

    Nothing changes if the node is already out of service.
    """
    if maintenance.on():
        raise UpkeepError(
            "maintenance-mode is on, in which Pacemaker moves nothing: crm configure property maintenance-mode=false"
        )
    if pacemaker.note(values.name) is None:
        timestamp = time.strftime("%Y-%m-%d %H:%M")
        pacemaker.remember(values.name, NOTE, f"{timestamp} {reason}".strip())
    try:
        drain.leave(values)
    except UpkeepError:
        pacemaker.forget(values.name, NOTE)  # nothing has changed
        raise
    pacemaker.remember(values.name, STANDBY, "on")
    pacemaker.until(lambda status: not status.busy(values.name), STOP, f"all resources to stop on {values.name}")
    return ""


def back(values: Values) -> str:
    """Start this node's stopped services, wait until it has caught up, and return it to service.

    The node goes back into standby if the front page fails here but works on the active node.
    """
    packages.unblock()  # left behind if an upgrade was killed
    services.started(values)
    pool.accepted()
    absent_nodes = absent(values)
    health.wait(lambda: health.problems(values, absent_nodes, serving=False), HEAL, f"{values.name} to be whole")
    pacemaker.forget(values.name, STANDBY)
    health.wait(lambda: health.problems(values, absent_nodes), SERVES, f"{values.name} to be ready to serve")
    if problem := visit.worse(values):
        pacemaker.remember(values.name, STANDBY, "on")
        raise UpkeepError(problem)
    pacemaker.forget(values.name, NOTE)
    return ""


def absent(values: Values) -> list[str]:
    """Return the other nodes that are in standby or offline."""
    status = pacemaker.view()
    others = [name for name in values.nodes if name != values.name]
    return [] if status is None else [node for node in others if node in status.standby or node not in status.online]
