"""Take this node out of service, virtual IP first, and bring it back once it is healthy."""

import time

from webha_node.system import maintenance
from webha_node.system.attributes import MAINTENANCE_ATTRIBUTE
from webha_node.upkeep import drain, health, pacemaker, packages, page_check, pool, services
from webha_node.upkeep.values import UpkeepError, UpkeepRefusedError, Values

STOP_TIMEOUT_SECONDS = 200.0  # for Apache to stop; longer than apache_timeouts allows it to take
HEAL_TIMEOUT_SECONDS = 3600.0  # for all pending heals to finish
READY_TIMEOUT_SECONDS = 180.0  # for Apache to start and pass two readiness checks


def take_out_of_service(values: Values, reason: str = "") -> str:
    """Take this node out of service: move the virtual IP away first, then stop Apache.

    Nothing changes if the node is already out of service.
    """
    if maintenance.is_enabled():
        raise UpkeepRefusedError(
            "maintenance-mode is on, in which Pacemaker moves nothing: crm configure property maintenance-mode=false"
        )
    if pacemaker.read_out_of_service_note(values.name) is None:
        timestamp = time.strftime("%Y-%m-%d %H:%M")
        note = f"{timestamp} ({reason})" if reason else timestamp
        pacemaker.set_node_attribute(values.name, MAINTENANCE_ATTRIBUTE, note)
    try:
        drain.drain_virtual_ip(values)
    except UpkeepError:
        pacemaker.delete_node_attribute(values.name, MAINTENANCE_ATTRIBUTE)  # nothing has changed
        raise
    enter_standby(values, pacemaker.PERMANENT)
    return ""


def enter_standby(values: Values, lifetime: str) -> None:
    pacemaker.set_node_attribute(values.name, pacemaker.STANDBY_ATTRIBUTE, "on", lifetime)
    pacemaker.wait_for_status(
        lambda status: not status.list_active_resources(values.name),
        STOP_TIMEOUT_SECONDS,
        f"all resources to stop on {values.name}",
    )


def return_to_service(values: Values) -> str:
    """Start this node's stopped services, wait until it has caught up, and return it to service.

    The node goes back into standby if the front page fails here but works on the active node.
    """
    packages.remove_managed_policy_rc_d()  # left behind if an upgrade was killed
    services.start_inactive_units(values)
    pool.restart_glusterd_until_accepted()
    health.wait_until_no_problems(
        lambda: health.find_problems_among_ready_nodes(values, serving=False),
        HEAL_TIMEOUT_SECONDS,
        f"{values.name} to be healthy",
    )
    for lifetime in (pacemaker.PERMANENT, pacemaker.UNTIL_REBOOT):
        pacemaker.delete_node_attribute(values.name, pacemaker.STANDBY_ATTRIBUTE, lifetime)
    health.wait_until_no_problems(
        lambda: health.find_problems_among_ready_nodes(values),
        READY_TIMEOUT_SECONDS,
        f"{values.name} to be ready to serve",
    )
    if problem := page_check.describe_local_page_failure(values):
        pacemaker.set_node_attribute(values.name, pacemaker.STANDBY_ATTRIBUTE, "on")
        raise UpkeepError(problem)
    pacemaker.delete_node_attribute(values.name, MAINTENANCE_ATTRIBUTE)
    return ""
