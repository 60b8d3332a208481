"""Put the files of an extracted restore point, or of another site, onto the volume."""

import heapq
import os
import shutil
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from webha_node.backup.repository import BackupError, BackupRefusedError
from webha_node.backup.staging import CLUSTER_LOCAL_PATHS, run_rsync
from webha_node.site import apps, own_settings, writable
from webha_node.site.layout import RELEASES_DIR

PARALLEL_WRITERS = 8  # creating one file on the volume takes a dozen round trips
MAX_COMPARED_FILES, MAX_COMPARED_FILE_BYTES = 200, 1 << 20  # reading all files through the mount takes too long
_rsync = partial(run_rsync, "the files could not be restored")


def restore_directory(source: Path, target: Path, kept: Collection[str] = ()) -> None:
    """Make ``target`` on the volume match ``source``: copy in parallel, then sync once more in full.

    ``kept`` are rsync patterns for further paths of ``target`` that stay as they are.
    """
    exclude_options = [f"--exclude={pattern}" for pattern in (*CLUSTER_LOCAL_PATHS, *kept)]
    _rsync(*exclude_options, "-f", "+ */", "-f", "- *", f"{source}/", f"{target}/")
    names = sorted(
        str(path.relative_to(source)) for path in source.rglob("*") if path.is_file() and not path.is_symlink()
    )

    # Releases share archives through hard links, so writing one in place could change another.
    names = [name for name in names if not (name.startswith(f"{RELEASES_DIR}/") and name.endswith(".tar.gz"))]

    def copy_batch(batch: list[str], *extra_options: str) -> None:
        if batch:
            options = ("--force", "--inplace", "--whole-file", "--from0", "--files-from=-", *exclude_options)
            _rsync(*options, *extra_options, f"{source}/", f"{target}/", stdin=os.fsencode("\0".join(batch)))

    with ThreadPoolExecutor(PARALLEL_WRITERS) as pool:
        list(pool.map(copy_batch, (names[index::PARALLEL_WRITERS] for index in range(PARALLEL_WRITERS))))
    copy_batch(_select_newest_files(source, names), "--checksum")
    _rsync("-H", "--delete", *exclude_options, f"{source}/", f"{target}/")
    _add_skipped_archives(source / RELEASES_DIR, target / RELEASES_DIR)


def _add_skipped_archives(source: Path, target: Path) -> None:
    """Copy the releases' archives that rsync took for present. Raises BackupError if one is still missing.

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


def _select_newest_files(folder: Path, names: list[str]) -> list[str]:
    """Return the files whose content is compared, because the site may have rewritten them right after the snapshot.

    rsync skips a file that has the same size and was written in the same second. Fractions of a second are no help,
    because each brick has its own.
    """
    small_files = (name for name in names if (folder / name).stat().st_size <= MAX_COMPARED_FILE_BYTES)
    return heapq.nlargest(MAX_COMPARED_FILES, small_files, key=lambda name: (folder / name).stat().st_mtime)


def restore_uploads(files: Path, root: Path, app: apps.App) -> None:
    """Make the site's shared directory match the one in ``files``, except for its settings files."""
    settings_patterns = [f"/{glob}{below}" for glob in own_settings.list_shared_globs(app) for below in ("", "/**")]
    restore_directory(files / app.shared, root / app.shared, settings_patterns)


def restore_lost_settings(files: Path, root: Path, app: apps.App) -> list[str]:
    """Bring back the missing settings files of a site that has lost its main one, and return their names."""
    if os.path.lexists(root / app.settings):
        return []
    names = [str(path.relative_to(files)) for path in own_settings.list_shared_files(files / app.shared, app)]
    missing = [name for name in names if not os.path.lexists(root / name)]
    for name in missing:
        restore_path(files / name, root / name)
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
            f"{target} is not in that restore point. Check the path, or choose another point. Single files of the code "
            "cannot be restored: use tasks/site.py or tasks/rollback.py"
        )
    if os.path.realpath(target.parent) != str(target.parent) or target.is_symlink():
        raise BackupRefusedError(
            f"{target}: its path has a symbolic link, which a restore does not follow: remove the link first"
        )


def restore_path(source: Path, target: Path) -> None:
    """Copy a file or a folder, without deleting anything. Missing parents get the owners of those of ``source``."""
    require_restorable_path(source, target)
    depth = next(index for index, parent in enumerate(target.parents) if parent.is_dir())
    source_base = source.parents[depth]
    # A damaged or tampered file may have kept its size and time, which are all that rsync compares by default.
    _rsync(
        "--checksum", "--relative", f"{source_base}/./{source.relative_to(source_base)}", f"{target.parents[depth]}/"
    )
