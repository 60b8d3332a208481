"""Apply the differences between two trees, on the local disk or through the volume's mount."""

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import groupby
from pathlib import Path

from webha_node.system.progress import ProgressMeter
from webha_node.trees.comparison import Differences
from webha_node.trees.entries import Copier
from webha_node.trees.paths import get_parent, open_folder, split_into_batches, spread_over_folders

# Creating a file on the volume takes a dozen round trips, so several are written at once
# (docs/decisions/0005-docroot.md).
PARALLEL_WRITERS = 8
_VOLUME_BATCH_FILES, _LOCAL_BATCH_FILES = 50, 5000


def copy_from_brick(differences: Differences, source: Path, target: Path) -> None:
    """Update a copy on the local disk, while the site may change the source. Raises OSError."""
    _remove_files(target, differences.removed)
    _remove_folders(target, differences.removed_folders)
    paths = [*differences.folders, *differences.created, *differences.replaced]
    target.mkdir(exist_ok=True)
    with ProgressMeter("staging", len(paths), "files") as meter:
        for batch in split_into_batches(paths, _LOCAL_BATCH_FILES):
            Copier(source, target, is_source_live=True, are_files_new=True).copy_paths(batch)
            meter.advance(len(batch))
    Copier(source, target, is_source_live=True, keeps_contents=True).copy_paths(differences.adjusted)
    Copier(source, target, is_source_live=True, keeps_hard_links=True).copy_paths(differences.hard_linked)


def copy_to_volume(differences: Differences, source: Path, target: Path) -> None:
    """Make ``target``, which is below the volume's mount, match ``source``. Raises OSError."""
    create = Copier(source, target, are_files_new=True).copy_paths
    replace = Copier(source, target).copy_paths
    adjust = Copier(source, target, keeps_contents=True).copy_paths
    target.mkdir(exist_ok=True)
    former_umask = os.umask(0)  # saves a chmod of each new file
    try:
        with ProgressMeter("writing", len(differences.paths) - len(differences.removed_folders), "files") as meter:
            run_in_separate_folders(partial(_remove_files, target), differences.removed, meter)
            _remove_folders(target, differences.removed_folders)
            for batch in split_into_batches(differences.folders, 10 * _VOLUME_BATCH_FILES):
                adjust(batch)
                meter.advance(len(batch))
            run_in_separate_folders(create, differences.created, meter)
            run_in_separate_folders(replace, differences.replaced, meter)
            run_in_separate_folders(adjust, differences.adjusted, meter)
            Copier(source, target, keeps_hard_links=True).copy_paths(differences.hard_linked)
    finally:
        os.umask(former_umask)


def run_in_separate_folders(work: Callable[[Sequence[str]], None], paths: Sequence[str], meter: ProgressMeter) -> None:
    """Call ``work`` with batches of ``paths`` on several threads, and stop at the first error."""
    batches = spread_over_folders(paths, min(_VOLUME_BATCH_FILES, len(paths) // PARALLEL_WRITERS + 1))
    with ThreadPoolExecutor(PARALLEL_WRITERS) as pool:
        for batch, _ in zip(batches, pool.map(work, batches), strict=True):
            meter.advance(len(batch))


def _open_parents(tree: Path, paths: Sequence[str]) -> Iterator[tuple[str, int, str]]:
    """Yield each path with a descriptor of its folder, and its name. Skip it if that is no real folder any more."""
    for parent, children in groupby(paths, get_parent):
        try:
            with open_folder(tree, parent) as descriptor:
                yield from ((path, descriptor, path.rpartition("/")[2]) for path in children)
        except (FileNotFoundError, NotADirectoryError):
            if not tree.is_dir():
                raise


def _remove_files(target: Path, paths: Sequence[str]) -> None:
    for _, folder, name in _open_parents(target, paths):
        with suppress(FileNotFoundError):
            os.unlink(name, dir_fd=folder)


def _remove_folders(target: Path, paths: Sequence[str]) -> None:
    for _, folder, name in _open_parents(target, paths):
        try:
            os.rmdir(name, dir_fd=folder)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ENOTEMPTY):  # it may hold excluded files
                raise
