"""Uploads that are empty in a restore point, but not on the site.

After a power cut, a brick can have a file without its content. A point that was saved from such a brick has the empty
file too, unless the bricks were compared first.
"""

import os
from collections.abc import Collection
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from webha_node.backup.record import VERIFIED, BackupRecord
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.bricks.record import read_record
from webha_node.system.hints import OptionHint
from webha_node.system.sites import get_volume_mount
from webha_node.trees.paths import get_parent, has_content, open_folder

_MAX_PATHS_SHOWN = 5


def is_verified(backup_record: BackupRecord) -> bool:
    """Return True if all bricks were compared before the point was made. Up to version 0.6.0, they never were."""
    return backup_record.bricks == VERIFIED


@dataclass
class EmptyUploadGuard:
    """The decision on each empty file of an unverified point. ``kept`` collects those that have content on the site."""

    root: Path  # the site's folder below the volume's mount
    shared: str  # the application's shared directory, which has the uploads and the private files
    kept: set[str] = field(default_factory=set)

    def keep_if_filled(self, path: str, brick_status: os.stat_result | None = None) -> bool:
        """Record and return whether the upload has content, or may have it on another node's brick."""
        if path.startswith(f"{self.shared}/") and (
            self.root / path in self._differing_paths
            or has_content(brick_status)
            or has_content(self._read_status(path))
        ):
            self.kept.add(path)
        else:
            self.kept.discard(path)
        return path in self.kept

    def describe_kept(self) -> list[str]:
        """Return the note for the end of a restore, if one is needed."""
        note = (
            f"{describe_uploads(self.kept)}. The site's files were kept, because a power cut may have damaged the "
            f"point's. To empty them too, repeat this restore with {OptionHint('empty_files', True)}"
        )
        return [note] if self.kept else []

    @cached_property
    def _differing_paths(self) -> set[Path]:
        volume = get_volume_mount(self.root)
        return {volume / path for path in read_record(volume / EXCHANGE_DIR_NAME).differences}

    def _read_status(self, path: str) -> os.stat_result | None:
        try:
            with open_folder(self.root, get_parent(path)) as folder:
                return os.lstat(path.rpartition("/")[2], dir_fd=folder)
        except (FileNotFoundError, NotADirectoryError):
            return None


def describe_uploads(paths: Collection[str]) -> str:
    subject = "1 upload is" if len(paths) == 1 else f"{len(paths)} uploads are"
    names = ", ".join(map(repr, sorted(paths)[:_MAX_PATHS_SHOWN]))
    more = " and others" if len(paths) > _MAX_PATHS_SHOWN else ""
    return f"{subject} empty in the restore point, but not on the site: {names}{more}"
