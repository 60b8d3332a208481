"""The repository on the volume, which a cluster without ``backup_target`` uses, and its share of the disks."""

import json
import shutil
from collections.abc import Sequence
from pathlib import Path

from webha_node.backup import repository, retention
from webha_node.site.state_folders import LOCAL_REPOSITORY
from webha_node.system.disk_space import NoSpaceError, compute_reserve
from webha_node.system.sites import get_volume_mount

MAX_PERCENT = 25  # of the volume's size
_MIN_FREE_PERCENT = 10  # which a restore point always leaves to the database and the uploads


def measure_room(root: str) -> int | None:
    """Return the bytes by which the repository may grow, or None if the cluster has another backup target."""
    folder = Path(get_volume_mount(root), LOCAL_REPOSITORY)
    if repository.read_environment()["RESTIC_REPOSITORY"] != str(folder):
        return None
    used = sum(path.stat().st_size for path in folder.glob("data/*/*"))
    return compute_room(used, *shutil.disk_usage(folder)[::2])


def compute_room(used: int, total: int, free: int) -> int:
    reserve = max(compute_reserve(total), total * _MIN_FREE_PERCENT // 100)
    return min(total * MAX_PERCENT // 100 - used, free - reserve)


def require_room(root: str, folder: Path, size: int, cluster: str = "", tag: str = "") -> None:
    """Raise NoSpaceError unless a snapshot of ``folder`` fits. With ``tag``, older points of the site make way."""
    room = measure_room(root)
    if room is None or size <= room:
        return
    while (needed := _measure_new_bytes(folder)) > (room := measure_room(root) or 0):
        spare = retention.list_spare_points(cluster, tag) if tag else []
        if not spare or needed > room + _measure_own_bytes(spare):
            raise NoSpaceError(
                f"the restore point needs {needed / 1e6:.0f} MB, but only {max(0, room) / 1e6:.0f} MB are left of the "
                f"{MAX_PERCENT} % of the volume that restore points may use: set backup_target (docs/backup.md)"
            )
        retention.remove_older_half(spare, cluster, tag)


def _measure_own_bytes(points: Sequence[repository.RestorePoint]) -> int:
    """Return the size of the data that only these points have."""
    all_ids = {snapshot["id"] for snapshot in json.loads(repository.run_restic("snapshots", "--json"))}
    other_ids = [name for name in sorted(all_ids) if not name.startswith(tuple(point.id for point in points))]
    return repository.get_stored_bytes() - (repository.get_stored_bytes(*other_ids) if other_ids else 0)


def _measure_new_bytes(folder: Path) -> int:
    summary = json.loads(repository.run_restic("backup", "--dry-run", "--quiet", str(folder)).splitlines()[-1])
    return int(summary.get("data_added_packed", summary["data_added"]))
