"""Start the node's inspection when it is due, and turn its findings into problems.

The inspection is a unit of its own, because it reads keys that are hidden from webha-watch. Each line of its findings
has a problem's code and its subject.
"""

import time
from pathlib import Path

from webha_node.monitor.alerts import silence
from webha_node.monitor.codes import KINDS
from webha_node.monitor.state import Problem, create_problem
from webha_node.system import lock, maintenance
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint

INSPECTION_UNIT = "webha-inspection.service"
PLAN_PATH = Path("/etc/webha/inspection.json")
RESULTS_DIR = Path("/run/webha/inspection")
FINDINGS_PATH = RESULTS_DIR / "findings"
INTERVAL_SECONDS = 3600  # counted from the full hour, so that all nodes read their tables at about the same time
CONFIRM_SECONDS = 240  # a finding is checked again before its alert is due, and until it is gone
CODES = (
    *("disk-read-only", "unit-stopped", "unit-disabled", "firewall-open", "node-certificate"),
    *("database-login", "database-unsafe", "web-configuration", "resource-failed", "code-changed"),
    *("release-differs", "uploads-local", "table-unsuitable", "site-interrupted", "site-incomplete"),
    *("resource-missing", "gluster-peer", "backup-target", "backup-timer"),
)


def get_result_path(site_name: str, query: str) -> Path:
    return RESULTS_DIR / f"{site_name}.{query.replace(' ', '-')}"


def poll_findings(node: str, role_changed_at: float = 0.0) -> tuple[Problem, ...] | None:
    """Return the last inspection's problems, or None before the first one. Start the next one if it is due.

    Some checks run only on the active node, so one is also due when this node has got or lost that role.
    """
    inspected_at = _read_change_time(FINDINGS_PATH)
    problems = parse_findings(FINDINGS_PATH.read_text(encoding="utf-8")) if inspected_at else None
    changed_at = max(_read_change_time(lock.JOURNAL_PATH), role_changed_at)
    is_due = is_inspection_due(inspected_at, changed_at, time.time(), has_findings=bool(problems))
    if is_due and not silence.get_silence_reason(maintenance_seconds=float("inf")):
        run("systemctl", "start", "--no-block", INSPECTION_UNIT)
    if problems and node in maintenance.read_out_of_service_nodes():
        return None  # an administrator works on this node
    return problems


def is_inspection_due(inspected_at: float, changed_at: float, now: float, *, has_findings: bool) -> bool:
    if inspected_at // INTERVAL_SECONDS != now // INTERVAL_SECONDS or inspected_at < changed_at <= now:
        return True
    return has_findings and now - inspected_at >= CONFIRM_SECONDS


def parse_findings(text: str) -> tuple[Problem, ...]:
    """Return the problems in the inspection's output, without those that only another version knows."""
    problems = []
    for line in text.splitlines():
        code, _, subject = line.partition(" ")
        if code in CODES:
            problems.append(create_problem(code, KINDS[code].title.format(subject), TaskHint("status").line, subject))
    return tuple(problems)


def _read_change_time(path: Path) -> float:
    try:
        return path.stat().st_mtime
    except FileNotFoundError:
        return 0.0
