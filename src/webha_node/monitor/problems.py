"""Pure functions that derive the problems to report from a node's measurements.

An unknown value is not treated as a problem here, because it may be known a minute later.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from webha_node.acme.report import AcmeReport
from webha_node.failover.eviction import FaultyNode, describe_evicted_node, describe_suspect
from webha_node.monitor import backup_problems, capacity
from webha_node.monitor.fencing import FencingState, find_fencing_faults, find_recent_fencing
from webha_node.monitor.state import Failover, Measurements, Problem, create_problem
from webha_node.system.hints import TaskHint
from webha_node.system.readiness import ReadinessReport

DAY_SECONDS = 86400.0
CERTIFICATE_WARNING_SECONDS = 14 * DAY_SECONDS  # Time before expiry. The status task warns earlier.
MAX_UPGRADE_DELAY_SECONDS = 3 * DAY_SECONDS  # One skipped day is not a problem yet.
HOUR_SECONDS, FLAPPING_FAILOVER_COUNT = 3600.0, 4  # This many failovers within an hour are not a coincidence.
_STATUS_COMMAND = TaskHint("status").line
# Maps each check of webha-ready to its problem code and a command that shows more on that node.
_READINESS_PROBLEMS = {
    "volume": ("volume", "systemctl restart webha-docroot.service; journalctl -u webha-docroot"),
    "database": ("database", "journalctl -u mariadb -u webha-galera-keeper"),
    "web server": ("web-server", "crm_mon -1rf; journalctl -u webha-ready"),
    "disk": ("database-disk", "df -h /var/lib/mysql"),
    "public link": ("public-link", "ip address; journalctl -u webha-ready"),
}


@dataclass(frozen=True)
class MonitorSnapshot:
    """All the inputs from which problems are derived. None means that a value is unknown or does not apply."""

    seen: Measurements
    volume: str = ""  # the name of the Gluster volume
    away: tuple[str, ...] = ()  # the nodes that are not members
    departed: frozenset[str] = frozenset()  # the nodes that left cleanly
    served: bool | None = None  # True if a member holds the virtual IP and serves the site
    findings: ReadinessReport | None = None  # the report of webha-ready
    failed: tuple[str, ...] | None = ()  # the failed systemd units
    points: Mapping[str, Any] | None = field(default_factory=dict)  # the cluster's record of its restore points
    point_age: float = 0.0  # the maximum age of the last restore point in seconds, or 0 if restore points are off
    https: bool = False  # True if the site has a certificate
    silent: tuple[str, ...] = ()  # the members that publish no report
    failovers: tuple[Failover, ...] = ()  # the most recent failovers
    maintenance: bool = False  # True in maintenance mode, when Pacemaker moves nothing
    upgrades: tuple[float, str] | None = None  # since when Debian's upgrades have been waiting, and why
    answering: tuple[str, ...] | None = ()  # the MAC addresses that answer for the virtual IP
    table_lock: str = ""  # a description of the lock on this node that stalls the cluster's writes
    acme: AcmeReport | None = None  # the report of webha-acme
    fencing: FencingState | None = field(default_factory=FencingState)  # the fence devices and events
    slow_node: FaultyNode = field(default_factory=FaultyNode)  # the node for which all writes wait
    evicted_node: FaultyNode = field(default_factory=FaultyNode)  # the node that this one shuts out
    overloaded_sites: tuple[str, ...] = ()  # the sites that are overloaded, if there are several
    further_points: Mapping[str, Mapping[str, Any]] | None = field(default_factory=dict)  # by further site
    found: tuple[Problem, ...] = ()  # the problems from the table of checks
    unverified: tuple[str, ...] = ()  # the codes of the checks in that table that have no result


def find_unverifiable_codes(facts: MonitorSnapshot) -> set[str]:
    """Return the codes of the problems that cannot be checked right now and so may still exist."""
    measurements = facts.seen
    records = [facts.points or {}, *(facts.further_points or {}).values()]
    unknown = {
        ("restore-space",): any(record.get("missing_bytes", 0) is None for record in records),
        ("node-away", "node-left", "no-quorum"): measurements.quorum is None,
        ("site-down",): facts.served is None,
        (*(code for code, _ in _READINESS_PROBLEMS.values()), "galera-donor"): facts.findings is None,
        ("address-shared",): facts.answering is None,
        ("fence-failed", "fence-device", "node-fenced"): facts.fencing is None,
        ("disk-full",): not measurements.disk_free,
        ("unit-failed",): facts.failed is None,
        ("brick-away",): measurements.bricks_up is None,
        ("gluster-heal",): measurements.files_to_heal is None,
        ("certificate",): facts.https and measurements.certificate_expires is None,
        backup_problems.CODES: facts.point_age > 0 and None in (facts.points, facts.further_points),
        facts.unverified: True,
    }
    return {code for codes, is_unknown in unknown.items() if is_unknown for code in codes}


def is_donor_message(message: str) -> bool:
    """Return True if a webha-ready message says only that Galera is the donor of a state transfer."""
    return set(message.removeprefix("galera: ").split(", ")) == {"Donor/Desynced", "Primary", "ON"}


def find_problems(facts: MonitorSnapshot, now: float) -> Iterator[Problem]:
    """Yield each current problem once; ``now`` is the Unix time."""
    yield from _find_member_problems(facts)
    yield from _find_cluster_problems(facts, now)
    yield from _find_node_problems(facts, now)
    yield from _find_volume_problems(facts)
    yield from _find_certificate_problems(facts, now)
    if facts.fencing is not None:
        yield from find_fencing_faults(facts.fencing)
        yield from find_recent_fencing(facts.fencing, now)
    if facts.point_age:
        yield from backup_problems.find_problems(facts.points or {}, facts.point_age, now)
    yield from _find_site_problems(facts, now)
    yield from facts.found


def _find_site_problems(facts: MonitorSnapshot, now: float) -> Iterator[Problem]:
    """Yield the problems of single sites, on a cluster that has several."""
    for name in facts.overloaded_sites:
        message = f"the site {name} is overloaded: its visitors get 503 because all of its PHP workers are busy"
        yield create_problem("overload", message, f"webha traffic --site {name}", name)
    for name, points in (facts.further_points or {}).items() if facts.point_age else ():
        for problem in backup_problems.find_problems(points, facts.point_age, now):
            yield replace(problem, text=f"site {name}: {problem.text}", about=name)


def _find_certificate_problems(facts: MonitorSnapshot, now: float) -> Iterator[Problem]:
    threshold, help_command = CERTIFICATE_WARNING_SECONDS, TaskHint("apache").line
    if facts.acme is not None:
        threshold, help_command = min(threshold, facts.acme.lifetime / 4 or threshold), "journalctl -u webha-acme"
        if facts.acme.problem:
            yield create_problem("acme", facts.acme.problem, help_command)
    if facts.seen.certificate_expires is not None and facts.seen.certificate_expires - now < threshold:
        days_left = (facts.seen.certificate_expires - now) / DAY_SECONDS
        ending = f"ends in {days_left:.0f} days" if days_left > 0 else "has ended"
        yield create_problem("certificate", f"the site's certificate {ending}", help_command)


def _find_member_problems(facts: MonitorSnapshot) -> Iterator[Problem]:
    if facts.slow_node.name and facts.slow_node.name not in facts.away:
        cause, step, command = describe_suspect(facts.slow_node)
        yield create_problem("node-slow", f"{cause}: {step}", command, facts.slow_node.name)
    for name in facts.away:
        if name == facts.evicted_node.name:
            cause, step, command = describe_evicted_node(facts.evicted_node)
            yield create_problem("node-away", f"{cause}: {step}", command, name)
        elif name in facts.departed:
            yield create_problem("node-left", f"{name} left the cluster in order", f"crm_mon -1rf; ping {name}", name)
        else:
            yield create_problem("node-away", f"{name} is not in the cluster", f"crm_mon -1rf; ping {name}", name)


def _find_cluster_problems(facts: MonitorSnapshot, now: float) -> Iterator[Problem]:
    if facts.seen.quorum is False:
        yield create_problem("no-quorum", "this node is not in the majority, so it does not serve", "crm_mon -1rf")
    elif facts.served is False:
        yield create_problem("site-down", "no node has the virtual IP and serves", "crm_mon -1rf")
    for name in facts.silent:
        message = f"{name} is in the cluster, but does not report its state"
        yield create_problem("node-silent", message, f"ssh {name} systemctl restart webha-watch", name)
    unplanned = [failover for failover in facts.failovers if failover.code != "planned"]
    if sum(now - failover.at < HOUR_SECONDS for failover in unplanned) >= FLAPPING_FAILOVER_COUNT:
        message = f"the virtual IP has moved {FLAPPING_FAILOVER_COUNT} times within an hour"
        yield create_problem("address-restless", message, TaskHint("status", html="status.html").line)
    if facts.answering is not None and len(facts.answering) > 1:
        message = (
            f"more than one machine answers for the virtual IP ({', '.join(facts.answering)}): "
            "visitors may reach the wrong one"
        )
        yield create_problem("address-shared", message, _STATUS_COMMAND)
    if facts.maintenance:
        message = "maintenance mode is on: failed resources are neither restarted nor moved"
        yield create_problem("maintenance", message, "crm configure property maintenance-mode=false")


def _find_node_problems(facts: MonitorSnapshot, now: float) -> Iterator[Problem]:
    if facts.findings is None:
        yield create_problem(
            "readiness", "webha-ready does not report whether this node can serve", "journalctl -u webha-ready"
        )
    for check, detail in (facts.findings.wrong if facts.findings is not None else {}).items():
        code, help_command = _READINESS_PROBLEMS.get(check, ("readiness", _STATUS_COMMAND))
        if is_donor_message(detail):
            code = "galera-donor"
        yield create_problem(code, f"{check}: {detail}", help_command)
    if facts.table_lock:
        yield create_problem("table-lock", facts.table_lock, "mariadb -e 'SHOW PROCESSLIST'")
    if facts.seen.overloaded and not facts.overloaded_sites:
        message = "overloaded: visitors get 503 because all PHP workers are busy"
        yield create_problem("overload", message, "webha traffic")
    for directory, free_ratio in facts.seen.disk_free.items():
        if free_ratio < capacity.FULL_RATIO:
            yield create_problem(
                "disk-full", f"{directory} is {1 - free_ratio:.0%} full", f"df -h {directory}", directory
            )
    for unit in facts.failed or ():
        yield create_problem("unit-failed", f"{unit} has failed", f"journalctl -u {unit}", unit)
    if facts.upgrades is not None and now - facts.upgrades[0] > MAX_UPGRADE_DELAY_SECONDS:
        days = (now - facts.upgrades[0]) / DAY_SECONDS
        message = f"Debian's own upgrades have waited for {days:.0f} days: {facts.upgrades[1]}"
        yield create_problem("upgrades-wait", message, _STATUS_COMMAND)


def _find_volume_problems(facts: MonitorSnapshot) -> Iterator[Problem]:
    measurements = facts.seen
    if measurements.bricks_up is not None and measurements.bricks_up < measurements.bricks - len(facts.away):
        message = f"the docroot is connected to {measurements.bricks_up} of {measurements.bricks} bricks"
        yield create_problem("brick-away", message, "gluster volume status")
    if measurements.files_to_heal:
        message = f"{measurements.files_to_heal} files of this node's brick are missing or old on another one"
        yield create_problem("gluster-heal", message, f"gluster volume heal {facts.volume} info")
