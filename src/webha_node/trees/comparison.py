"""Find what must change in one tree so that it matches another. Symbolic links are never followed."""

import filecmp
import os
import stat
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from webha_node.system.disk_space import round_to_blocks
from webha_node.system.progress import ProgressMeter
from webha_node.trees.paths import NO_EXCLUSIONS, TOP, Exclusions, get_parent, join_path, read_status, scan_folder

_BRICK_TIME_TOLERANCE_SECONDS = 2  # each brick dates a write by its own clock


@dataclass
class Differences:
    """The paths that must change in the target, by the kind of change."""

    removed: list[str] = field(default_factory=list)
    removed_folders: list[str] = field(default_factory=list)  # each one after its subfolders
    folders: list[str] = field(default_factory=list)  # those that are missing or have other permissions
    created: list[str] = field(default_factory=list)  # missing regular files
    replaced: list[str] = field(default_factory=list)  # changed files, and links
    hard_linked: list[str] = field(default_factory=list)  # missing or changed files that have several names
    adjusted: list[str] = field(default_factory=list)  # only their permissions or times differ
    growth: int = 0  # the bytes by which the target grows

    @property
    def paths(self) -> list[str]:
        return [
            *(*self.removed, *self.removed_folders, *self.folders),
            *(*self.created, *self.replaced, *self.hard_linked, *self.adjusted),
        ]


@dataclass
class Comparison:
    """Two trees on this node. Files with the same size and the same time, to the nanosecond, count as equal.

    With ``is_source_live``, the source is a brick, and the target is an earlier copy of that very brick. Otherwise the
    times may come from different bricks, so files whose times differ are compared by their content.
    """

    source: Path
    target: Path
    excluded: Exclusions = NO_EXCLUSIONS
    is_source_live: bool = False
    trusts_times: bool = True  # False: compare the content of all files
    # Tells from a file's path and its status in the target that an earlier comparison of its content still holds.
    is_known_equal: Callable[[str, os.stat_result], bool] = lambda _path, _status: False
    # Tells from the same two values that a file which is empty in the source must stay as it is in the target.
    skips_empty_file: Callable[[str, os.stat_result | None], bool] | None = None
    _meter: ProgressMeter = field(init=False)

    def find_differences(self, paths: Iterable[str] = (TOP,), expected_files: int = 0) -> Differences:
        """Compare ``paths`` and everything below them. ``expected_files`` is for the progress. Raises OSError."""
        differences = Differences()
        with ProgressMeter("comparing", expected_files, "files") as self._meter:
            for path in self._find_starting_points(set(paths)):
                if path not in self.excluded:
                    self._compare(path, read_status(self.source, path), read_status(self.target, path), differences)
        return differences

    def _find_starting_points(self, paths: set[str]) -> list[str]:
        """Return paths that cover ``paths`` once, and whose parents are real folders in both trees."""

        @cache
        def find_covering_folder(folder: str) -> str | None:
            outer = None if folder == TOP else find_covering_folder(get_parent(folder))
            if outer is not None:
                return outer
            is_in_both = all(_is_folder(read_status(tree, folder)) for tree in (self.source, self.target))
            return None if is_in_both and folder not in paths else folder

        starting_points = set()
        for path in paths:
            folder = find_covering_folder(get_parent(path))
            starting_points.add(path if folder is None else folder)
        return sorted(starting_points)

    def _compare(
        self, path: str, source: os.stat_result | None, target: os.stat_result | None, differences: Differences
    ) -> None:
        if source and stat.S_IFMT(source.st_mode) not in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK):
            source = None  # pipes and sockets hold no data
        if target and (source is None or stat.S_IFMT(source.st_mode) != stat.S_IFMT(target.st_mode)):
            if _is_folder(target):
                self._compare_children(path, False, True, differences)
            (differences.removed_folders if _is_folder(target) else differences.removed).append(path)
            differences.growth -= round_to_blocks(target.st_size)
            target = None
        if source is None:
            return
        if _is_folder(source):
            if target is None or _get_permissions(source) != _get_permissions(target):
                differences.folders.append(path)
                differences.growth += 0 if target else round_to_blocks(source.st_size)
            self._compare_children(path, True, target is not None, differences)
        else:
            self._compare_files(path, source, target, differences)

    def _compare_children(self, folder: str, is_in_source: bool, is_in_target: bool, differences: Differences) -> None:
        source_names = _list_inodes(self.source, folder) if is_in_source else {}
        target_names = _list_inodes(self.target, folder) if is_in_target else {}
        inodes = target_names | source_names
        for name in sorted(inodes, key=inodes.__getitem__):  # in the order of the disk
            path = join_path(folder, name)
            if path not in self.excluded:
                source = read_status(self.source, path) if name in source_names else None
                target = read_status(self.target, path) if name in target_names else None
                self._compare(path, source, target, differences)

    def _compare_files(
        self, path: str, source: os.stat_result, target: os.stat_result | None, differences: Differences
    ) -> None:
        self._meter.advance(1)
        is_regular = stat.S_ISREG(source.st_mode)
        if is_regular and not source.st_size and self.skips_empty_file and self.skips_empty_file(path, target):
            return
        if target and self._has_same_content(path, source, target):
            has_other_time = is_regular and abs(source.st_mtime - target.st_mtime) > _BRICK_TIME_TOLERANCE_SECONDS
            if has_other_time or _get_permissions(source) != _get_permissions(target):
                differences.adjusted.append(path)
            return
        differences.growth += round_to_blocks(source.st_size) - round_to_blocks(target.st_size if target else 0)
        own_links = 2 if self.is_source_live else 1  # a brick has a link to each file in .glusterfs
        if is_regular and source.st_nlink > own_links:
            differences.hard_linked.append(path)
        elif is_regular and target is None:
            differences.created.append(path)
        else:
            differences.replaced.append(path)

    def _has_same_content(self, path: str, source: os.stat_result, target: os.stat_result) -> bool:
        if source.st_size != target.st_size:
            return False
        try:
            if stat.S_ISLNK(source.st_mode):
                return (self.source / path).readlink() == (self.target / path).readlink()
            if self.is_known_equal(path, target) or (self.trusts_times and source.st_mtime_ns == target.st_mtime_ns):
                return True
            if self.is_source_live:
                return False
            filecmp.clear_cache()
            return filecmp.cmp(f"{self.source}/{path}", f"{self.target}/{path}", shallow=False)
        except FileNotFoundError:  # the site has just deleted it
            return False


def _list_inodes(tree: Path, folder: str) -> dict[str, int]:
    return {entry.name: entry.inode() for entry in scan_folder(tree, folder)}


def _is_folder(status: os.stat_result | None) -> bool:
    return status is not None and stat.S_ISDIR(status.st_mode)


def _get_permissions(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_mode, status.st_uid, status.st_gid
