"""The choice of a restore point. The control machine and the nodes use the same rules."""

import math
import time
from collections.abc import Sequence

from webha_node.backup.repository import (
    FIRST_TAG,
    MAX_CLOCK_SKEW_SECONDS,
    QUIET_TAG,
    UNVERIFIED_TAG,
    BackupRefusedError,
    RestorePoint,
    format_utc_time,
)
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.sites import FIRST_SITE

LATEST = "latest"
_MAX_POINTS_SHOWN = 10


def list_candidates(points: Sequence[RestorePoint], site: str, cluster: str, point_id: str) -> list[RestorePoint]:
    """Return those of the repository's ``points`` from which one is chosen for a site. Raises BackupRefusedError.

    Other clusters' points count if one is named, or if this cluster has no regular one: the site is being moved.
    Those of a quiet copy come last.
    """
    site_points = [point for point in points if point.site == site]
    named = [point for point in points if _has_id(point, point_id)]
    if named and all(point.site != site for point in named):
        raise BackupRefusedError(
            f"the restore point {point_id} belongs to the site {named[0].site}, and cannot be restored into {site}. "
            f"webha points --site {site} lists the points that can. To make {site} a copy of that point, run "
            f"{TaskHint('copy_site', origin=named[0].site, to=site, point=point_id)}"
        )
    if not site_points:
        raise BackupRefusedError(_describe_missing_site(points, site))
    if point_id != LATEST:
        return site_points
    same_name = [point for point in site_points if point.cluster == cluster]
    groups = (
        [point for point in same_name if not point.is_foreign],
        [point for point in same_name if QUIET_TAG not in point.tags],
        [point for point in site_points if QUIET_TAG not in point.tags],
        site_points,
    )
    usable = (group for group in groups if any(point.is_regular and FIRST_TAG not in point.tags for point in group))
    return next(usable, None) or next(
        (group for group in groups if any(point.is_regular for point in group)), site_points
    )


def select_restore_point(points: Sequence[RestorePoint], point_id: str, before: float = math.inf) -> RestorePoint:
    """Return the restore point that ``point_id`` names: ``latest`` or a prefix of its ID.

    Restore points newer than ``before`` are ignored. Raises BackupRefusedError unless exactly one matches.
    """
    if not points:
        raise BackupRefusedError("the backup repository has no restore point of this cluster")
    earlier_points = [point for point in points if point.timestamp <= before]
    if not earlier_points:
        raise BackupRefusedError(f"the backup repository has no restore point from before {format_utc_time(before)}")
    if point_id == LATEST:
        return _select_latest(earlier_points)
    matches = [point for point in points if _has_id(point, point_id)]
    if len(matches) != 1:
        raise BackupRefusedError(
            f"{point_id}: {'more than one' if matches else 'no'} restore point has that id; there are "
            f"{_format_points(points)}"
        )
    if matches[0] not in earlier_points:
        raise BackupRefusedError(
            f"the restore point {point_id} of {matches[0].utc_time} is later than the time in the option until: "
            "name an earlier point, or none"
        )
    return matches[0]


def _select_latest(points: Sequence[RestorePoint]) -> RestorePoint:
    """Return the newest regular point. One that may lack files or is dated in the future is the last resort."""
    regular = [point for point in points if point.is_regular]
    if not regular:
        raise BackupRefusedError(
            "the site has no regular restore point, only some that were saved before a restore and may be damaged: "
            f"{_format_points(points)}. To restore one of them, add {OptionHint('point', 'ID')}"
        )
    now = time.time() + MAX_CLOCK_SKEW_SECONDS
    regular = [point for point in regular if FIRST_TAG not in point.tags] or regular
    trusted = [point for point in regular if point.timestamp < now and UNVERIFIED_TAG not in point.tags]
    return (trusted or regular)[-1]


def _has_id(point: RestorePoint, point_id: str) -> bool:
    return point.id.startswith(point_id) or point_id.startswith(point.id)


def _format_points(points: Sequence[RestorePoint]) -> str:
    text = ", ".join(f"{point.id} ({point.utc_time})" for point in points[-_MAX_POINTS_SHOWN:])
    return f"{text}, and older ones that webha points lists" if len(points) > _MAX_POINTS_SHOWN else text


def _describe_missing_site(points: Sequence[RestorePoint], site: str) -> str:
    other_sites = sorted({point.site for point in points})
    if not other_sites:
        return "the backup repository has no restore point of this cluster"
    message = f"the backup repository has no restore point of the site {site}, only of {', '.join(other_sites)}"
    if site == FIRST_SITE:
        return message
    return (
        f"{message}. If the site had another name, use that name in further_sites. Restore the other sites one at a "
        f"time, with {OptionHint('site', 'NAME')}"
    )
