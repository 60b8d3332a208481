"""Status check for the backup layer's restore points."""

import time
from collections.abc import Mapping

from webha.backup.decisions import describe_last_backup, describe_other_databases, find_backup_problems, list_activities
from webha.status.site import check_each_site
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus


def check_restore_points(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    """Check the restore points that the nodes report, or state that backups are turned off."""
    if expected.data.backup_target is None:
        return LayerStatus("off (backup_target = None)")
    return check_each_site(statuses, expected, _check_site_points)


def _check_site_points(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    settings, is_first_site = expected.data, not expected.data.site.further_name
    points_by_node, now = {name: status.points for name, status in statuses.items()}, time.time()
    binlog_minutes = settings.backup_log_minutes if settings.galera_binlog and is_first_site else 0
    databases = {name for status in statuses.values() if status.galera for name in status.galera.databases}
    databases = databases - {site.database for site in settings.sites} if is_first_site else set()
    return LayerStatus(
        "; ".join(filter(None, [*list_activities(points_by_node), describe_last_backup(points_by_node, now)])),
        tuple(
            find_backup_problems(
                points_by_node, str(settings.backup_target), now, settings.backup_max_age, binlog_minutes
            )
        ),
        tuple(filter(None, [describe_other_databases(databases, settings.site.database)])),
    )
