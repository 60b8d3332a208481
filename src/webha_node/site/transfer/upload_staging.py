"""Unpack imported uploads beside the site's own, and move them there once all have arrived.

The staging folder is named after the archive's checksum, so an interrupted import of the same archive continues.
"""

import errno
import hashlib
import os
import shutil
import stat
from collections.abc import Sequence
from functools import lru_cache
from itertools import groupby
from pathlib import Path

from webha_node.site.layout import LayoutError
from webha_node.site.unpacking import unpack_archive
from webha_node.system.progress import ProgressMeter
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.trees.copying import run_in_separate_folders
from webha_node.trees.paths import TOP, get_parent, has_content, join_path, open_folder, read_status, scan_folder

UPLOADS_STAGING_DIR = ".webha-files"  # next to the uploads


def get_staging_name(checksum: str) -> str:
    return f"{UPLOADS_STAGING_DIR}/{hashlib.sha256(checksum.encode()).hexdigest()[:16]}"


class _PresentFiles:
    """The archive's files that need not be written: the site has them, or an earlier attempt has written them."""

    def __init__(self, uploads_dir: Path, staging_dir: Path, only_repairs: bool) -> None:
        self._uploads_dir, self._staging_dir = uploads_dir, staging_dir
        self._only_repairs = only_repairs
        self._is_resumed = staging_dir.is_dir()
        # One listing of a folder is far quicker than a lookup of each name.
        self._list_names = lru_cache(maxsize=1024)(_list_names)
        self.skipped_count = self.resumed_count = 0

    def is_present(self, path: str, size: int) -> bool:
        folder, _, name = path.rpartition("/")
        if self._is_resumed and name in self._list_names(self._staging_dir, folder):
            status = read_status(self._staging_dir, path)
            is_complete = status is not None and status.st_size == size
            self.resumed_count += is_complete
            return is_complete
        if name in self._list_names(self._uploads_dir, folder):
            is_skipped = not (size and _is_empty_file(read_status(self._uploads_dir, path)))
        else:
            is_skipped = self._only_repairs
        self.skipped_count += is_skipped
        return is_skipped


def _is_empty_file(status: os.stat_result | None) -> bool:
    return status is not None and stat.S_ISREG(status.st_mode) and status.st_size == 0


def _list_names(tree: Path, folder: str) -> set[str]:
    return {entry.name for entry in scan_folder(tree, folder)}


def import_archive(
    archive: Path, checksum: str, uploads_dir: Path, owner: str, file_count: int | None, *, only_repairs: bool = False
) -> str:
    """Add the files that ``uploads_dir`` lacks, fill those that are empty there, and return a summary.

    With ``only_repairs``, nothing is added, because the site may have deleted files since it got this archive. Raises
    ChangeError, LayoutError or OSError.
    """
    staging_dir = uploads_dir.parent / get_staging_name(checksum)
    _reject_site_links(uploads_dir.parent, uploads_dir, staging_dir.parent, staging_dir)
    present = _PresentFiles(uploads_dir, staging_dir, only_repairs)
    if not staging_dir.is_dir():
        shutil.rmtree(staging_dir.parent, ignore_errors=True)
        staging_dir.mkdir(parents=True)
        staging_dir.parent.chmod(0o755)
    try:
        unpack_archive(
            archive, staging_dir, owner, links=False, file_count=file_count or 0, is_present=present.is_present
        )
        count = present.skipped_count + sum(len(names) for _, _, names in os.walk(staging_dir))
        _require_all_files(count, file_count)
        unmoved_count, repaired_count = _move_into_place(staging_dir, uploads_dir, only_repairs)
    except (ChangeError, LayoutError, OSError) as error:
        if not isinstance(error, OSError) or error.errno in (errno.ENOSPC, errno.EDQUOT):
            shutil.rmtree(staging_dir.parent, ignore_errors=True)
        raise
    shutil.rmtree(staging_dir.parent, ignore_errors=True)
    repairs = f"{repaired_count} uploads were empty on the site and were repaired"
    if only_repairs:
        return f"the files were already imported; {repairs}"
    skipped_count = present.skipped_count + unmoved_count
    summary = f"{count - skipped_count - repaired_count} uploads were imported"
    if present.resumed_count:
        summary += f" ({present.resumed_count} of them by the interrupted run)"
    if skipped_count:
        summary += f", {skipped_count} already existed and were not changed"
    return f"{summary}; {repairs}" if repaired_count else summary


def _reject_site_links(*folders: Path) -> None:
    for folder in folders:
        if folder.is_symlink() and folder.lstat().st_uid != 0:
            raise ChangeRefusedError(f"{folder} is a symbolic link, which an import does not follow: remove it first")


def _require_all_files(count: int, expected: int | None) -> None:
    if expected is not None and count != expected:
        raise ChangeError(
            f"only {count} of {expected} uploads arrived on the volume, so none was imported: run this again"
        )


def _move_into_place(source_dir: Path, target_dir: Path, only_repairs: bool) -> tuple[int, int]:
    """Move the entries that are missing or empty in the target. Return the numbers of skipped and repaired ones.

    A missing directory is moved as a whole. The site can write to both directories, so no link in them is followed.
    """
    paths, skipped, repaired, folders = [], [], [], [TOP]
    while folders:
        folder = folders.pop()
        for entry in scan_folder(source_dir, folder):
            if entry.is_symlink():  # an archive of uploads has none
                continue
            path = join_path(folder, entry.name)
            is_merged = entry.is_dir() and (target_dir / path).is_dir() and not (target_dir / path).is_symlink()
            if is_merged:
                folders.append(path)
            else:
                paths.append(path)

    def move_batch(batch: Sequence[str]) -> None:
        for parent, children in groupby(batch, get_parent):
            with open_folder(source_dir, parent) as source, open_folder(target_dir, parent) as target:
                for path in children:
                    name, existing = path.rpartition("/")[2], read_status(target_dir, path)
                    if _is_empty_file(existing) and has_content(read_status(source_dir, path)):
                        repaired.append(path)
                    elif existing or only_repairs:
                        skipped.append(path)
                        continue
                    os.rename(name, name, src_dir_fd=source, dst_dir_fd=target)

    with ProgressMeter("moving into place", len(paths), "files and folders") as meter:
        run_in_separate_folders(move_batch, paths, meter)
    return len(skipped), len(repaired)
