"""Retention: which restore points and binary logs stay in the repository.

restic applies its policy to all snapshots that have a tag, and cannot leave out those with another tag. Changing a
snapshot's tags would change its ID. The policy for restore points is therefore applied here, by restic's rules
(internal/restic/snapshot_policy.go).
"""

import time
from collections.abc import Mapping, Sequence
from itertools import pairwise

from webha_node.backup import repository
from webha_node.backup.repository import (
    BEFORE_COPY_TAG,
    BEFORE_RESET_TAG,
    BINLOG_TAG,
    DOUBTED_TAG,
    FIRST_TAG,
    RESTORE_POINT_TAG,
    UNVERIFIED_TAG,
    RestorePoint,
)

KEEP_ALL_DAYS = 2
KEEP_UNDO_DAYS = 30  # for the points that were saved before a restore, a copy or a reset
_DAY_SECONDS = 86400
_PERIOD_FORMATS = {"daily": "%Y-%m-%d", "weekly": "%G-%V", "monthly": "%Y-%m"}


def prune_snapshots(
    cluster: str, keep: Mapping[str, str], log_days: int = 0, tag: str = RESTORE_POINT_TAG, *, is_retry: bool = False
) -> None:
    """Remove a site's expired restore points and the expired binary logs, and free their space.

    Binary log snapshots are removed once they are ``log_days`` older than the newest one; 0 leaves them alone.
    With ``is_retry``, space is freed even if nothing has expired since the failed attempt. Raises BackupError.
    """
    logs = _list_own_snapshots(cluster, BINLOG_TAG) if log_days else []
    expired_logs = [log for log in logs if log.timestamp < logs[-1].timestamp - log_days * _DAY_SECONDS]
    _forget(expired_logs, cluster, BINLOG_TAG)
    expired = select_expired_points(_list_own_snapshots(cluster, tag), keep, time.time()) if keep else []
    _forget(expired, cluster, tag)
    if expired or expired_logs or is_retry:
        repository.run_restic("prune")


def list_spare_points(cluster: str, tag: str) -> list[RestorePoint]:
    """Return a site's points that may go early: neither the newest good one, nor one that a recovery or undo needs."""
    recent = time.time() - KEEP_UNDO_DAYS * _DAY_SECONDS
    points = _list_own_snapshots(cluster, tag)
    regular = [point for point in points if point.is_regular]
    trusted = [point for point in points if DOUBTED_TAG not in point.tags]
    needed = {
        *regular[-1:],
        *[point for point in regular if point in trusted][-1:],
        *_select_around_recoveries(trusted),
    }
    return [point for point in points if point not in needed and (point.timestamp < recent or not _is_undo(point))]


def remove_older_half(points: Sequence[RestorePoint], cluster: str, tag: str) -> None:
    _forget(points[: (len(points) + 1) // 2], cluster, tag)
    repository.run_restic("prune", "--max-unused", "0")


def _list_own_snapshots(cluster: str, tag: str) -> list[RestorePoint]:
    return [snapshot for snapshot in repository.list_restore_points(cluster, tag) if not snapshot.is_foreign]


def _is_undo(point: RestorePoint) -> bool:
    return not point.is_regular or BEFORE_COPY_TAG in point.tags or BEFORE_RESET_TAG in point.tags


def select_expired_points(points: Sequence[RestorePoint], keep: Mapping[str, str], now: float) -> list[RestorePoint]:
    """Return those of one site's ``points``, which are sorted by age, that no rule keeps.

    Ages count from the newest regular point, so nothing expires while no backups are made. Points that are dated in
    the future stay, and displace no others.
    """
    points = [point for point in points if point.timestamp <= now + repository.MAX_CLOCK_SKEW_SECONDS]
    regular = [point for point in points if point.is_regular]
    if not regular:
        return []
    trusted = [point for point in points if DOUBTED_TAG not in point.tags]
    kept = _select_by_period(regular, keep) | _select_around_recoveries(trusted)
    good = [point for point in trusted if point.is_regular and FIRST_TAG not in point.tags]
    if good:  # points from doubted bricks displace no others
        kept |= {good[-1], *_select_by_period(good, keep)}
    for point in points:
        days = KEEP_UNDO_DAYS if _is_undo(point) else KEEP_ALL_DAYS
        if point.timestamp > regular[-1].timestamp - days * _DAY_SECONDS:
            kept.add(point)
    # Up to version 0.5.0, a point from before a restore could displace its day's regular one, and is all that is left.
    regular_days = {_get_period(point, "daily") for point in regular}
    kept |= {point for point in _select_by_period(points, keep) if _get_period(point, "daily") not in regular_days}
    return [point for point in points if point not in kept]


def _select_by_period(points: Sequence[RestorePoint], keep: Mapping[str, str]) -> set[RestorePoint]:
    """Return the last point of each of the newest periods, and also the oldest point while there are too few."""
    selected = set()
    for period, count in keep.items():
        last_by_period = {_get_period(point, period): point for point in points}
        selected.update([*reversed(last_by_period.values()), points[0]][: int(count)])
    return selected


def _select_around_recoveries(points: Sequence[RestorePoint]) -> set[RestorePoint]:
    """Return each unverified point and the one before it, which alone may have the files that a recovery lacked."""
    candidates = [point for point in points if point.is_regular or UNVERIFIED_TAG in point.tags]
    unverified = {point for point in points if UNVERIFIED_TAG in point.tags}
    return unverified | {older for older, newer in pairwise(candidates) if newer in unverified}


def _get_period(point: RestorePoint, period: str) -> str:
    return time.strftime(_PERIOD_FORMATS[period], time.gmtime(point.timestamp))


def _forget(snapshots: Sequence[RestorePoint], cluster: str, tag: str) -> None:
    """Raise BackupError if a snapshot is left. ``restic forget`` 0.18.0 exits with 0 even if it could remove none."""
    if ids := {snapshot.id for snapshot in snapshots}:
        repository.run_restic("forget", *sorted(ids))
        if any(snapshot.id in ids for snapshot in repository.list_restore_points(cluster, tag)):
            raise repository.BackupError("the backup target did not delete the expired snapshots")
