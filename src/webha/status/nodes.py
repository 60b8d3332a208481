"""Steps over the statuses of all nodes that the layers' checks share."""

from collections.abc import Callable, Iterable

from webha.ground.problem import Problem, assign_node
from webha.status.state import NodeStatus, NodeStatuses
from webha_node.system.crm_mon import CrmStatus


def check_each_node(statuses: NodeStatuses, check: Callable[[NodeStatus], Iterable[Problem]]) -> list[Problem]:
    """Return the problems that ``check`` finds, each as found on its node."""
    return [problem for name, status in statuses.items() for problem in assign_node(name, check(status))]


def list_cluster_views(statuses: NodeStatuses) -> list[CrmStatus]:
    """Return Pacemaker's status from each node that reported one."""
    return [status.cluster.status for status in statuses.values() if status.cluster and status.cluster.status]
