"""Health checks that turn the status of all nodes into a report with one entry per layer.

An unknown state is reported as a problem: a layer is healthy only if every node answered for it.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from itertools import chain

from webha.firewall.decisions import find_firewall_problems
from webha.ground.problem import DEPLOY_HINT, Problem, assign_node, build_problem, build_unknown
from webha.layers import table
from webha.layers.record import Layer
from webha.lock.decisions import merge_recent_entries, summarize_lock_status
from webha.status import active_node, database, diagnosis, hosts, pacemaker, restore_points, site, volume, web_server
from webha.status.nodes import check_each_node
from webha.status.state import JOURNAL_LINES, Diagnosis, ExpectedStack, LayerStatus, NodeStatus, NodeStatuses, Report
from webha_node.monitor.alerts.events import CLUSTER_WIDE_CODES
from webha_node.monitor.codes import KINDS
from webha_node.monitor.path_problems import CODES as PATH_CODES

# The layers that have a status line. The restore points come last, because the site works without them.
LAYERS = tuple(
    sorted((name for name, layer in table.LAYERS.items() if layer.has_status), key=lambda name: name == "backup")
)

StatusByNode = Mapping[str, NodeStatus | None]


def build_report(nodes: StatusByNode, expected: ExpectedStack) -> Report:
    """Check every layer and return the status report.

    ``nodes`` maps each node name to its status, or to None if the node was unreachable.
    """
    statuses = {name: status for name, status in nodes.items() if status is not None}
    layers = _check_layers(statuses, expected)
    cause = diagnosis.diagnose_membership(statuses, expected)
    if cause:
        shown = _select_unexplained_findings(layers, cause, statuses, expected)
    else:
        cause = diagnosis.diagnose_problems(layers)
        shown = {name: list(layer.findings) for name, layer in layers.items()}
    if cause:
        cause = diagnosis.diagnose_fencing(layers, cause.absent) or cause
    runs_by_node = {name: status.recorded.runs for name, status in statuses.items()}
    lock_records = {name: runs_by_node.get(name) for name in expected.names}
    scan_ages = []
    for status in statuses.values():
        scan_ages += [part.site.scan_age for part in status.further.values()]
        scan_ages.append(status.site.scan_age)
    merged_problems = {}
    if statuses:
        merged_problems = {name: diagnosis.merge_problems(shown[name]) for name in LAYERS}
    return Report(
        layers,
        summarize_lock_status(lock_records),
        merge_recent_entries(lock_records, JOURNAL_LINES),
        cause,
        merged_problems,
        max(scan_ages, default=0),
    )


def _select_unexplained_findings(
    layers: Mapping[str, LayerStatus], cause: Diagnosis, statuses: NodeStatuses, expected: ExpectedStack
) -> dict[str, list[Problem]]:
    """Return each layer's findings that do not follow from the absence of the nodes that ``cause`` names."""
    members = {name: status for name, status in statuses.items() if name not in cause.absent}
    has_majority = 2 * len(members) > len(expected.names)
    shown = {}
    for name, layer in _check_layers(members, expected).items():
        shown[name] = [
            found for found in layer.findings if not diagnosis.is_consequence(found, cause, has_majority=has_majority)
        ]
        shown[name] += [found for found in layers[name].findings if diagnosis.is_own_fault_of_absent_node(found, cause)]
    return shown


def _check_layers(statuses: NodeStatuses, expected: ExpectedStack) -> dict[str, LayerStatus]:
    not_reached = build_unknown("the node was not reached", code="node-unreachable")
    unknown = [not_reached.found_on(node) for node in expected.names if node not in statuses]
    reported = [problem for node, status in statuses.items() for problem in _list_reported_problems(node, status)]
    reported += hosts.list_path_problems(statuses)
    layers = {}
    for name in LAYERS:
        check = _CHECKS.get(name, partial(_check_daemons, table.LAYERS[name]))
        layer = check(statuses, expected)
        own = [problem for problem in reported if KINDS[problem.code].layer == name]
        layers[name] = replace(layer, findings=(*unknown, *own, *layer.findings))
    return layers


def _list_reported_problems(node: str, status: NodeStatus) -> Iterator[Problem]:
    """Yield the results of :mod:`webha_node.monitor.node_checks`."""
    if status.problems is None:
        text = "its own checks gave no result"
        advice = f"if the node is not overloaded, its programs are older or damaged: run {DEPLOY_HINT}"
        yield build_problem("checks-skipped", text, DEPLOY_HINT, advice).found_on(node)
    for found in status.problems or ():
        if found.code in PATH_CODES:
            continue
        problem = build_problem(found.code, found.text, found.help, f"run {found.help}" if found.help else "")
        yield problem if found.code in CLUSTER_WIDE_CODES else problem.found_on(node)


def _check_daemons(layer: Layer, statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    """Check a layer that has no check of its own: its daemons must run."""
    if not layer.is_enabled(expected.data):
        return LayerStatus("off")
    problems = []
    for name, status in statuses.items():
        daemon_problems = hosts.find_daemon_problems(status, lambda unit: unit in layer.daemons)
        problems.append(assign_node(name, daemon_problems))
    return LayerStatus(f"runs on {problems.count([])} of {len(expected.names)} nodes", tuple(chain(*problems)))


def _check_cluster(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    reported_elsewhere: set[str] = set()
    for name, layer in table.LAYERS.items():
        if name not in _CHECKS:
            reported_elsewhere.update(layer.daemons)
    return pacemaker.check_cluster(statuses, expected, reported_elsewhere)


def _check_firewall(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    is_enabled = expected.data.firewall
    problems = check_each_node(statuses, lambda status: find_firewall_problems(status.firewall, enabled=is_enabled))
    states = [status.firewall for status in statuses.values() if status.firewall is not None]
    others: set[str] = set()
    for firewall in states:
        others.update(firewall.others)
    beside = f", beside {', '.join(sorted(others))}" if others else ""
    if not is_enabled:
        return LayerStatus(f"off (firewall = False): open to the nodes' network{beside}", tuple(problems))
    closed = sum(bool(firewall.loaded and firewall.in_force) for firewall in states)
    state = f"closed on {closed} of {len(expected.names)} nodes{beside}" if states else "unknown"
    return LayerStatus(state, tuple(problems))


_CHECKS = {
    "hosts": hosts.check_hosts,
    "firewall": _check_firewall,
    "galera": database.check_galera,
    "apache": web_server.check_apache,
    "cluster": _check_cluster,
    "gluster": volume.check_gluster,
    "drupal": site.check_sites,
    "vip": active_node.check_active_node,
    "backup": restore_points.check_restore_points,
}
