"""Status check for the backup layer's restore points."""

import time
from collections.abc import Mapping

from webha.backup.decisions import problems, shown
from webha.status.state import Expected, Layer, Seen


def judged(statuses: Mapping[str, Seen], expected: Expected) -> Layer:
    """Check the restore points that the nodes report, or state that backups are turned off."""
    settings = expected.data
    if settings.backup_target is None:
        return Layer("off, as backup_target = None wants it")
    points_by_node, now = {name: status.points for name, status in statuses.items()}, time.time()
    binlog_minutes = settings.backup_log_minutes if settings.galera_binlog else 0
    return Layer(shown(points_by_node, now), tuple(problems(points_by_node, settings.backup_target, now, settings.backup_max_age, binlog_minutes)))
