"""The list of the restore points in the repository: how it is read, and how it is shown."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from webha.ground.conversions import JsonSerializable
from webha.ground.scripts import load_script
from webha_node.backup import repository, selection
from webha_node.backup.repository import BackupRefusedError, RestorePoint
from webha_node.site import mode
from webha_node.system.hints import TaskHint
from webha_node.system.progress import format_duration

LIST_SCRIPT = load_script(
    "backup/list_points",
    ENVIRONMENT=str(repository.ENVIRONMENT_FILE),
    CACHE=str(repository.CACHE_DIR),
    MODES=str(mode.LOCAL_DIR),
)
TAG_DESCRIPTIONS = {
    repository.BEFORE_RESTORE_TAG: "saved before a restore or an import",
    repository.BEFORE_COPY_TAG: "saved before a copy",
    repository.BEFORE_RESET_TAG: "saved before a reset or the site's removal",
    repository.FIRST_TAG: "made by a deploy",
    repository.QUIET_TAG: "the site was quiet",
    repository.INCONSISTENT_TAG: "database and files from different moments",
    repository.UNVERIFIED_TAG: "unverified, and may lack files",
}


@dataclass(frozen=True)
class Listing(JsonSerializable):
    """The deployed backup target, which is empty if there is none, and its restore points, oldest first."""

    target: str = ""
    points: tuple[RestorePoint, ...] = ()
    until: float | None = None  # the requested time in seconds since the epoch, by the node's time zone


def parse_listing(lines: Sequence[str]) -> Listing:
    """Parse the output of ``LIST_SCRIPT``. Raises ValueError."""
    if not lines:
        return Listing()
    snapshots = next((line for line in lines[1:] if line.startswith(("[{", "[]", "null"))), None)
    if snapshots is None:
        raise ValueError("restic printed no list of snapshots")
    stored = (line.split(" ", 2) for line in lines[1:] if line.startswith("mode "))
    modes = {site: mode.parse_mode(text) for _, site, text in stored}
    return Listing(lines[0], tuple(point for point in repository.parse_snapshots(snapshots, modes) if point.site))


def find_latest_point(points: Sequence[RestorePoint], site: str, cluster: str) -> RestorePoint | None:
    """Return the point that a restore of the site takes by default."""
    try:
        candidates = selection.list_candidates(points, site, cluster, selection.LATEST)
        return selection.select_restore_point(candidates, selection.LATEST)
    except BackupRefusedError:
        return None


def describe_restore_point(point: RestorePoint, cluster: str, now: float) -> str:
    """Describe a restore point in one line: its ID, time, age, size, and whatever is unusual about it."""
    text = f"restore point {point.id} of {point.utc_time}, {format_duration(now - point.timestamp)} ago"
    if (size := _get_size(point)) is not None:
        text += f", {size / 1e6:.0f} MB"
    notes = [description for tag, description in TAG_DESCRIPTIONS.items() if tag in point.tags]
    if point.cluster != cluster:
        notes.append(f"from the cluster {point.cluster}")
    elif point.is_foreign:
        notes.append("from another cluster of this name")
    return f"{text} ({', '.join(notes)})" if notes else text


def describe_site_points(points: Sequence[RestorePoint], site: str, cluster: str, now: float) -> list[str]:
    """Return a line for each of a site's restore points, and mark the one that a restore takes by default."""
    latest = find_latest_point(points, site, cluster)
    return [
        describe_restore_point(point, cluster, now) + (" <- latest" if point == latest else "")
        for point in points
        if point.site == site
    ]


def build_site_records(points: Sequence[RestorePoint], site: str, cluster: str) -> list[dict[str, Any]]:
    """Return a site's restore points for the JSON output."""
    latest = find_latest_point(points, site, cluster)
    return [
        {
            "id": point.id,
            "site": site,
            "cluster": point.cluster,
            "time": datetime.fromtimestamp(point.timestamp, UTC).isoformat(timespec="seconds"),
            "size": _get_size(point),
            "latest": point == latest,
            "tags": [tag for tag in TAG_DESCRIPTIONS if tag in point.tags],
        }
        for point in points
        if point.site == site
    ]


def describe_unknown_sites(points: Sequence[RestorePoint], known_sites: Collection[str]) -> str:
    """Name the sites that have restore points but are not in the settings, or return an empty string."""
    names = ", ".join(sorted({point.site for point in points} - set(known_sites)))
    return names and (
        f"The repository also has restore points of sites that are not in further_sites: {names}. To get one back, "
        f"add it under the same name and, before any deploy, run {TaskHint('restore', site='NAME')}"
    )


def _get_size(point: RestorePoint) -> int | None:
    sizes = [tag.removeprefix("size=") for tag in point.tags if tag.startswith("size=")]
    return int(sizes[0]) if sizes and sizes[0].isdigit() else None
