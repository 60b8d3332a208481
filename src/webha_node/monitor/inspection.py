"""Start the node's inspection when it is due, and turn its findings into problems.

The inspection is a unit of its own, because it reads keys that are hidden from webha-watch. Each line of its findings
has a problem's code and its subject.
"""

import time
from pathlib import Path

from webha_node.monitor.alerts import silence
from webha_node.monitor.state import Problem
from webha_node.system import lock
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint

INSPECTION_UNIT = "webha-inspection.service"
RESULTS_DIR = Path("/run/webha/inspection")
FINDINGS_PATH = RESULTS_DIR / "findings"
INTERVAL_SECONDS = 3600  # counted from the full hour, so that all nodes read their tables at about the same time
CONFIRM_SECONDS = 240  # a finding is checked again before its alert is due, and until it is gone
# The layer and the message of each code. The status gives the details, and the command that helps.
MESSAGES = {
    "disk-read-only": ("hosts", "a file system is read-only"),
    "unit-stopped": ("hosts", "{} does not run"),
    "unit-disabled": ("hosts", "{} will not start at the next boot"),
    "firewall-open": ("hosts", "the firewall's rules are not loaded"),
    "node-certificate": ("hosts", "a certificate between the nodes expires within {} days, has expired or is missing"),
    "database-login": ("galera", "root cannot log in to MariaDB"),
    "database-unsafe": ("galera", "a MariaDB variable puts acknowledged writes at risk"),
    "web-configuration": ("apache", "Apache refuses the configuration on disk, and would not start again"),
    "resource-failed": ("cluster", "a Pacemaker resource has failed or is blocked"),
    "code-changed": ("drupal", "the code of the site {} differs from its release"),
    "release-differs": ("drupal", "the site {} is not served from its current release"),
    "uploads-local": ("drupal", "the site {} stores uploads outside the volume"),
    "table-unsuitable": ("drupal", "a table of the site {} has no primary key, or is not replicated"),
    "site-interrupted": ("drupal", "an import, update, restore or copy of the site {} has not finished"),
    "site-incomplete": ("drupal", "the site {} has lost its tables or its settings file"),
    "resource-missing": ("vip", "an address of the site is on no node"),
    "gluster-peer": ("gluster", "Gluster has rejected a node"),
    "backup-target": ("backup", "the backup target is missing, read-only or nearly full"),
    "backup-timer": ("backup", "{} does not run"),
    "front-page": ("drupal", "the front page of the site {} fails"),
}


def poll_findings() -> tuple[Problem, ...] | None:
    """Return the last inspection's problems, or None before the first one. Start the next one if it is due."""
    inspected_at = _read_change_time(FINDINGS_PATH)
    problems = parse_findings(FINDINGS_PATH.read_text(encoding="utf-8")) if inspected_at else None
    is_due = is_inspection_due(
        inspected_at, _read_change_time(lock.JOURNAL_PATH), time.time(), has_findings=bool(problems)
    )
    if is_due and not silence.get_silence_reason(maintenance_seconds=float("inf")):
        run("systemctl", "start", "--no-block", INSPECTION_UNIT)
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
        if code in MESSAGES:
            layer, message = MESSAGES[code]
            problems.append(Problem(code, layer, message.format(subject), TaskHint("status").line, subject))
    return tuple(problems)


def _read_change_time(path: Path) -> float:
    try:
        return path.stat().st_mtime
    except FileNotFoundError:
        return 0.0
