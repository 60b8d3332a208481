"""Status check for the backup layer's restore points."""

import time
from dataclasses import replace

from webha.backup.decisions import describe_other_databases
from webha.backup.health import describe_last_backup, find_backup_problems, list_activities
from webha.ground.problem import (
    build_problem,
)
from webha.status.site import check_each_site, view_site
from webha.status.state import ExpectedStack, LayerStatus, NodeStatuses
from webha_node.system.progress import format_duration


def check_restore_points(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    """Check the restore points that the nodes report, or state that backups are turned off."""
    if expected.data.repository is None:
        return LayerStatus("off (backups = False)")
    layer = check_each_site(statuses, expected, _check_site_points)
    return replace(layer, brief=_summarize_sites(statuses, expected)) if expected.data.further_sites else layer


def _summarize_sites(statuses: NodeStatuses, expected: ExpectedStack) -> str:
    """Return one line with the running jobs, and the age of each site's last restore point."""
    activities, ages = [], []
    for site in expected.data.sites:
        states = {name: view_site(status, site.further_name).points for name, status in statuses.items()}
        activities += list_activities(states)
        last = next((state.last for state in states.values() if state), None)
        if last is not None:
            ages.append(f"{site.name} {format_duration(time.time() - last.when)} ago")
    return "; ".join([*activities, f"last point: {', '.join(ages) or 'none known'}"])


def _check_site_points(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    settings, is_first_site = expected.data, not expected.data.site.further_name
    points_by_node, now = {name: status.points for name, status in statuses.items()}, time.time()
    binlog_minutes = settings.backup_log_minutes if settings.galera_binlog and is_first_site else 0
    databases = {name for status in statuses.values() if status.galera for name in status.galera.databases}
    databases = databases - {site.database for site in settings.sites} if is_first_site else set()
    findings = find_backup_problems(
        points_by_node, str(settings.repository), now, settings.backup_max_age, binlog_minutes
    )
    if settings.site.staging_of:  # it may be empty, and can be copied again
        findings = [finding for finding in findings if finding.code not in ("backup-none", "backup-pending")]
    if note := describe_other_databases(databases, settings.site.database):
        findings.append(build_problem("other-databases", note, "", ""))
    parts = [*list_activities(points_by_node), describe_last_backup(points_by_node, now)]
    return LayerStatus("; ".join(filter(None, parts)), tuple(findings))
