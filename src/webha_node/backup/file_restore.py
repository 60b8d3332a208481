"""Put the files of an extracted restore point, or of another site, onto the volume."""

import os
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from webha_node.backup import gate
from webha_node.backup.empty_uploads import EmptyUploadGuard
from webha_node.backup.repository import BackupError, BackupRefusedError
from webha_node.backup.staging import EXCLUDED_PATHS
from webha_node.gluster import healing
from webha_node.gluster.brick_changes import BrickChanges, watch_brick
from webha_node.site import apps, own_settings, replacement, writable
from webha_node.site.layout import RELEASES_DIR
from webha_node.system.disk_space import require_free_space, round_to_blocks
from webha_node.system.hints import TaskHint
from webha_node.trees.comparison import Comparison, Differences
from webha_node.trees.copying import copy_to_volume
from webha_node.trees.paths import TOP, Exclusions
from webha_node.web.account import find_account

_RUNNING_REQUESTS_SECONDS = 5.0
_CLOCK_SKEW_SECONDS = 5.0


@dataclass
class FilePlan:
    """The differences between a site's files and their replacement, found while the site is still open."""

    comparison: Comparison
    changes: BrickChanges
    brick: healing.LocalBrick
    root: Path
    folder: str  # the part of the site that is replaced
    differences: Differences
    started_at: float

    @property
    def growth(self) -> int:
        return self.differences.growth

    def catch_up(self) -> None:
        """Account for the site's changes so far. Call this just before the site is closed."""
        if self.comparison.target != self.root:
            self.comparison = replace(self.comparison, target=healing.find_readable_copy(self.brick, self.root))
        if self._is_tracking():
            self._compare_again()

    def apply(self) -> None:
        """Make the volume match. The site must be closed."""
        self._wait_for_running_requests()
        if replacement.read_marker(self.comparison.target) != replacement.read_marker(self.root):
            self.comparison = replace(self.comparison, target=self.root)  # the brick is cut off
        self._compare_again()
        copy_to_volume(self.differences, self.comparison.source, self.root)
        if self.folder == TOP:
            _add_skipped_archives(self.comparison.source / RELEASES_DIR, self.root / RELEASES_DIR)

    def _is_tracking(self) -> bool:
        return self.changes.is_tracking and self.comparison.target != self.root

    def _compare_again(self) -> None:
        """Compare the paths that differed or have changed. If the changes are unknown, at least read no file again."""
        changed = self.changes.take_paths() if self._is_tracking() else {TOP}
        comparison, differing = self.comparison, set(self.differences.paths)

        def is_unchanged(path: str, status: os.stat_result) -> bool:
            return path not in differing and status.st_ctime < self.started_at - _CLOCK_SKEW_SECONDS

        if TOP in changed:
            comparison, changed = replace(comparison, is_known_equal=is_unchanged), {self.folder}
        changed = {path for path in changed if self.folder in (TOP, path.partition("/")[0])}
        self.differences = comparison.find_differences(changed | differing)

    def _wait_for_running_requests(self) -> None:
        with suppress(OSError):  # a node that has never served the site has no gate
            if closed_gate := gate.close_gate(_RUNNING_REQUESTS_SECONDS, find_account(self.root).label):
                closed_gate.open()


@contextmanager
def plan_replacement(
    files: Path,
    root: Path,
    brick: healing.LocalBrick,
    uploads_of: apps.App | None = None,
    file_count: int = 0,
    *,
    guard: EmptyUploadGuard | None = None,
    trusts_times: bool = False,
) -> Iterator[FilePlan]:
    """Compare the site's folder ``root`` with its replacement ``files``, and track the site's later changes.

    With ``uploads_of``, only that application's shared directory is replaced, except for its settings files. Raises
    NoSpaceError if the result would not fit on the volume.
    """
    folder = uploads_of.shared if uploads_of else TOP
    if not (files / folder).is_dir():
        raise BackupRefusedError(f"the site's folder {folder or '.'} is missing from the data to restore")
    settings = [f"/{folder}/{glob}" for glob in own_settings.list_shared_globs(uploads_of)] if uploads_of else []
    current = healing.find_readable_copy(brick, root)
    excluded = Exclusions(*EXCLUDED_PATHS, *settings)
    comparison = Comparison(
        files, current, excluded, trusts_times=trusts_times, skips_empty_file=guard.keep_if_filled if guard else None
    )
    unwatched = Exclusions(*EXCLUDED_PATHS, f"/{RELEASES_DIR}")  # the caller holds the lock of the releases
    with watch_brick(Path(brick.brick), current, root, unwatched) as changes:
        started_at = time.time()
        differences = comparison.find_differences([folder], file_count)
        require_free_space({root: differences.growth}, "writing the missing files")
        yield FilePlan(comparison, changes, brick, root, folder, differences, started_at)


def _add_skipped_archives(source: Path, target: Path) -> None:
    """Copy the releases' archives that the comparison took for present. Raises BackupError if one is still missing.

    After another node has deleted a hard link, Gluster's client still finds that name while it caches the file under
    another name. Only a listing of the folder shows the truth.
    """
    for archive in source.glob("*.tar.gz"):
        path = target / archive.name
        if path not in target.iterdir():
            shutil.copy2(archive, partial_path := target / f".{archive.name}.part")
            partial_path.replace(path)
            if path not in target.iterdir():
                raise BackupError(f"{path} did not arrive on the volume: run the restore again")


def restore_lost_settings(files: Path, root: Path, app: apps.App) -> list[str]:
    """Bring back the missing settings files of a site that has lost its main one, and return their names."""
    if os.path.lexists(root / app.settings):
        return []
    names = [str(path.relative_to(files)) for path in own_settings.list_shared_files(files / app.shared, app)]
    missing = [name for name in names if not os.path.lexists(root / name)]
    for name in missing:
        require_restorable_path(files / name, root / name)
        copy_to_volume(Comparison(files, root).find_differences([name]), files, root)
    return missing


def keep_managed_settings(files: Path, root: Path, app: apps.App) -> list[str]:
    """Replace the managed settings files in ``files`` by the site's, which have the current database password.

    Return the names of those that differed.
    """
    differing = []
    for path in own_settings.list_shared_files(files / app.shared, app):
        current = root / path.relative_to(files)
        if own_settings.is_managed_file(path) and own_settings.is_managed_file(current):
            if path.read_bytes() != current.read_bytes():
                differing.append(str(path.relative_to(files)))
            shutil.copy2(current, path)
    return differing


def normalize_docroot_path(path: str) -> str:
    normalized = os.path.normpath(path.lstrip("/"))
    if normalized in (".", "") or normalized.startswith(".."):
        raise BackupRefusedError(
            f"the option path is {path!r}, which cannot be restored: name a file or folder below the docroot, such as "
            "sites/default/files/x.jpg"
        )
    return normalized


def locate_on_volume(path: str, root: Path, app: apps.App) -> str:
    """Return where a path below the docroot is stored in the site's folder. wp-content/uploads, say, is only a link."""
    normalized = Path(normalize_docroot_path(path))
    targets = {link: f"{app.shared}/{target}" for link, target in app.links.items()}
    for folder, kind in writable.read_folders(root).items():
        targets[folder] = writable.get_volume_path(app, folder, kind)
    for link, target in targets.items():
        if normalized.is_relative_to(link):
            return str(target / normalized.relative_to(link))
    return str(normalized)


def require_restorable_path(source: Path, target: Path) -> None:
    if not os.path.lexists(source):
        raise BackupRefusedError(
            f"{target} is not in that restore point. Check the path, or choose another point. Single files of the "
            f"code cannot be restored: use {TaskHint('site')} or {TaskHint('rollback')}"
        )
    if os.path.realpath(target.parent) != str(target.parent) or target.is_symlink():
        raise BackupRefusedError(
            f"{target}: its path has a symbolic link, which a restore does not follow: remove the link first"
        )


def plan_path_restore(
    files: Path, root: Path, path: str, current: Path, guard: EmptyUploadGuard | None = None
) -> Differences:
    """Return what restores a file or a folder without deleting anything. ``current`` is the site's readable copy.

    A damaged or tampered file may have kept its size and time, so all contents are compared. Raises NoSpaceError.
    """
    require_restorable_path(files / path, root / path)
    comparison = Comparison(
        files, current, trusts_times=False, skips_empty_file=guard.keep_if_filled if guard else None
    )
    differences = comparison.find_differences([path])
    if conflicts := [name for name in differences.removed_folders if os.path.lexists(files / name)]:
        raise BackupRefusedError(f"{root / conflicts[0]} is a folder, but a file in the restore point: move it away")
    differences.removed = [name for name in differences.removed if os.path.lexists(files / name)]
    differences.removed_folders = []
    added_bytes = sum(round_to_blocks((files / name).lstat().st_size) for name in differences.created)
    require_free_space({root: max(added_bytes, differences.growth)}, path)
    return differences
