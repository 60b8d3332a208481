"""Apply the differences between two trees, on the local disk or through the volume's mount."""

import errno
import os
import shutil
import stat
import subprocess
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from itertools import groupby
from pathlib import Path

from webha_node.system.files import use_file_ids
from webha_node.system.progress import ProgressMeter
from webha_node.trees.comparison import Differences
from webha_node.trees.paths import get_parent, open_folder, split_into_batches, spread_over_folders

# Creating a file on the volume takes a dozen round trips, so several are written at once
# (docs/decisions/0005-docroot.md).
PARALLEL_WRITERS = 8
_VOLUME_BATCH_FILES, _LOCAL_BATCH_FILES = 50, 5000
_RSYNC_FILES_VANISHED = 24


class CopyError(OSError):
    """A failure of rsync."""


def run_rsync(error_prefix: str, *args: str, stdin: bytes = b"", live: bool = False) -> None:
    """Copy files with rsync, preserving owners, modes and times.

    ``live`` tolerates source files that vanish during the copy. On failure, raise CopyError with ``error_prefix`` and
    the end of rsync's standard error.
    """
    result = subprocess.run(("rsync", "-a", "--numeric-ids", *args), input=stdin, capture_output=True, check=False)
    if result.returncode not in ((0, _RSYNC_FILES_VANISHED) if live else (0,)):
        raise CopyError(f"{error_prefix}: {result.stderr.decode('utf-8', 'replace').strip()[-400:]}")


def copy_from_brick(differences: Differences, source: Path, target: Path) -> None:
    """Update a copy on the local disk, while the site may change the source. Raises OSError."""
    _remove_files(target, differences.removed)
    _remove_folders(target, differences.removed_folders)
    paths = [*differences.folders, *differences.created, *differences.replaced, *differences.adjusted]
    # By default, rsync skips a file that was rewritten with the same size in the same second.
    copy = partial(_copy_paths, source, target, ("--modify-window=-1", "--ignore-missing-args"), live=True)
    with ProgressMeter("staging", len(paths), "files") as meter:
        for batch in split_into_batches(paths, _LOCAL_BATCH_FILES):
            copy(batch)
            meter.advance(len(batch))
    copy(differences.hard_linked)


def copy_to_volume(differences: Differences, source: Path, target: Path) -> None:
    """Make ``target``, which is below the volume's mount, match ``source``. Raises OSError."""
    replace = partial(_copy_paths, source, target, ("--ignore-times",))
    adjust = partial(_copy_paths, source, target, ("--size-only",))

    def create(paths: Sequence[str]) -> None:
        entries = _open_parents(target, paths)
        created = {path for path, folder, name in entries if _try_create_file(source / path, folder, name)}
        replace([path for path in paths if path not in created])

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
            replace(differences.hard_linked)
    finally:
        os.umask(former_umask)


def run_in_separate_folders(
    work: Callable[[Sequence[str]], None], paths: Sequence[str], meter: ProgressMeter | None = None
) -> None:
    """Call ``work`` with batches of ``paths`` on several threads, and stop at the first error."""
    batches = spread_over_folders(paths, min(_VOLUME_BATCH_FILES, len(paths) // PARALLEL_WRITERS + 1))
    with ThreadPoolExecutor(PARALLEL_WRITERS) as pool:
        for batch, _ in zip(batches, pool.map(work, batches), strict=True):
            if meter:
                meter.advance(len(batch))


def _copy_paths(source: Path, target: Path, options: Sequence[str], paths: Sequence[str], live: bool = False) -> None:
    if paths:
        run_rsync(
            f"files could not be copied to {target}",
            *(*options, "--hard-links", "--force", "--omit-dir-times", "--from0", "--files-from=-"),
            *(f"{source}/", f"{target}/"),
            # The prefix keeps a name that starts with "#" or ";" from being read as a comment.
            stdin=os.fsencode("\0".join(f"./{path}" for path in paths if path)),
            live=live,
        )
    if "" in paths:  # rsync would also copy the files in the top folder
        status = source.stat()
        target.mkdir(exist_ok=True)
        os.chown(target, status.st_uid, status.st_gid)
        target.chmod(stat.S_IMODE(status.st_mode))


def _open_parents(tree: Path, paths: Sequence[str]) -> Iterator[tuple[str, int, str]]:
    """Yield each path with a descriptor of its folder, and its name. Skip it if that is no real folder any more."""
    for parent, children in groupby(paths, get_parent):
        try:
            with open_folder(tree, parent) as descriptor:
                yield from ((path, descriptor, path.rpartition("/")[2]) for path in children)
        except (FileNotFoundError, NotADirectoryError):
            if not tree.is_dir():
                raise


def _try_create_file(source: Path, folder: int, name: str) -> bool:
    """Create a file with its final owner and mode, and return False if rsync must do it.

    rsync sets each attribute afterwards, which on the volume takes as long as writing the file.
    """
    with source.open("rb") as content:
        status = os.fstat(content.fileno())
        owner, mode = (status.st_uid, status.st_gid), stat.S_IMODE(status.st_mode)
        try:
            with use_file_ids(*owner):
                descriptor = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode, dir_fd=folder)
        except (PermissionError, FileExistsError):
            return False
        with os.fdopen(descriptor, "wb") as file:
            created = os.fstat(descriptor)
            shutil.copyfileobj(content, file, 1 << 20)
            file.flush()
            if (created.st_uid, created.st_gid, created.st_mode) != (*owner, status.st_mode):
                os.fchown(descriptor, *owner)
                os.fchmod(descriptor, mode)
            os.utime(descriptor, ns=(status.st_atime_ns, status.st_mtime_ns))
    return True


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
