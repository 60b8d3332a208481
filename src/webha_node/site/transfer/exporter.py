"""Export the site's code, database and uploads as three archives that only root can read."""

import gzip
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from webha_node.bricks import site_check
from webha_node.gluster import healing
from webha_node.site import apps, layout, own_settings, writable
from webha_node.site.state_folders import STATE_DIR
from webha_node.site.transfer.importer import detect_current_app
from webha_node.site.transfer.upload_staging import UPLOADS_STAGING_DIR
from webha_node.sql import dumping
from webha_node.system.commands import ENGLISH_LOCALE_ENV
from webha_node.system.disk_space import require_free_space
from webha_node.system.long_output import run_by_line
from webha_node.system.progress import ProgressMeter
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import FURTHER_SITES_DIR
from webha_node.trees.paths import Exclusions, walk_files

CODE_ARCHIVE, DATABASE_ARCHIVE, UPLOADS_ARCHIVE = "code.tar.gz", "database.sql.gz", "files.tar.gz"
EXPORT_DIR_PREFIX = "webha-export."
_TAR_PATTERN_OPTIONS = ("--anchored", "--no-wildcards-match-slash")  # patterns match whole paths
_NOT_EXPORTED = Exclusions(f"/{FURTHER_SITES_DIR}", f"/{STATE_DIR}")
_TAR_TIMEOUT_SECONDS = 24 * 3600
_CODE_BYTES = 300_000_000  # enough for a large project, before and after its compression
_LIVE_SITE_MESSAGE = re.compile(
    r": (file changed as we read it|File removed before we read it|File shrank by .*"
    r"|Cannot (stat|open): No such file or directory"
    r"|Exiting with failure status due to previous errors)$"
)


def create_export_archives(root: Path, database_name: str, brick: healing.LocalBrick | None = None) -> Path:
    """Write the archives of the code, database and uploads, and return their directory.

    Managed settings files contain secrets and are left out; a deploy creates them again. The dump is a consistent
    snapshot, so a file uploaded just after it is exported without its database row. The uploads are read from
    ``brick`` if that is up to date, and not in doubt. Raises ChangeError.
    """
    if brick:
        site_check.check_site(brick, root, _NOT_EXPORTED).require_no_difference()
    with _create_folder() as folder:
        app, current = detect_current_app(root), healing.find_readable_copy(brick, root) if brick else root
        upload_count, needed_bytes = _measure_files(current, app)
        needed_bytes += dumping.estimate_compressed_dump(database_name) + _CODE_BYTES
        require_free_space({folder.parent: needed_bytes}, "the export")
        dumping.dump_database(database_name, folder / DATABASE_ARCHIVE)
        _pack_uploads(folder / UPLOADS_ARCHIVE, current / app.uploads, app, upload_count)
        if brick and current != root and healing.find_readable_copy(brick, root) != current:  # it has missed writes
            _pack_uploads(folder / UPLOADS_ARCHIVE, root / app.uploads, app, upload_count)
        _pack_code(root, folder / CODE_ARCHIVE, writable.read_folders(root))
    return folder


def create_archives_of_copy(root: Path, dump: Path, writable_folders: Mapping[str, str]) -> Path:
    """Write the same archives for a copy of a site's folder and its dump, and return their directory."""
    with _create_folder() as folder:
        app = detect_current_app(root)
        upload_count, needed_bytes = _measure_files(root, app)
        require_free_space({folder.parent: needed_bytes + dump.stat().st_size + _CODE_BYTES}, "the export")
        with dump.open("rb") as source, gzip.open(folder / DATABASE_ARCHIVE, "wb", compresslevel=1) as archive:
            shutil.copyfileobj(source, archive)
        _pack_uploads(folder / UPLOADS_ARCHIVE, root / app.uploads, app, upload_count)
        _pack_code(root, folder / CODE_ARCHIVE, writable_folders)
    return folder


@contextmanager
def _create_folder() -> Generator[Path]:
    """Yield a new folder, which is removed if the block fails."""
    folder = Path(tempfile.mkdtemp(prefix=EXPORT_DIR_PREFIX, dir="/var/tmp"))
    try:
        yield folder
    except BaseException:
        shutil.rmtree(folder)
        raise


def _measure_files(root: Path, app: apps.App) -> tuple[int, int]:
    """Return the number of uploads to export, and the size of all exported files in the shared directory."""
    count = size = 0
    for path, status in walk_files(root, Exclusions(*(f"/{app.uploads}/{name}" for name in app.made)), app.shared):
        count += path.startswith(f"{app.uploads}/")
        size += status.st_size
    return count, size


def _pack_code(root: Path, path: Path, writable_folders: Mapping[str, str]) -> None:
    """Pack the current release, the owner's files in the docroot, and the shared directory.

    The shared directory (Drupal's ``sites``) is packed without the uploads. The writable folders that backups include
    are packed in the place of their symlinks.
    """
    release, app = layout.get_current_release(root), detect_current_app(root)
    release_dir = layout.get_code_dir(root, release)
    _, served_dir = layout.detect_app_and_served_dir(release_dir)
    tar_path, served_prefix = path.with_suffix(""), str(Path("site", served_dir.relative_to(release_dir)))
    links = (*app.links, *writable.list_linked_folders(release_dir))
    link_paths = [os.path.relpath(served_dir / link, release_dir) for link in links]
    is_live = not str(release).endswith(layout.LOCAL_SUFFIX)
    _append_to_tar(tar_path, release_dir, "site", _list_exportable_names(release_dir, app), link_paths, is_live=is_live)
    owner_names = [name for name in _list_exportable_names(root, app) if not (root / name).is_symlink()]
    if release is not None and owner_names:
        _append_to_tar(tar_path, root, served_prefix, owner_names)
    if app is apps.DRUPAL:  # Drupal's settings.php may be the owner's own file
        managed_settings = () if _is_foreign_settings_file(root / app.settings) else ("default/settings.php",)
        left_out = ("*/files", f"*/{UPLOADS_STAGING_DIR}", "*/settings.webha.php", writable.BACKED_UP_DIR)
        _append_to_tar(tar_path, root / "sites", f"{served_prefix}/sites", excluded=(*left_out, *managed_settings))
    for link in app.own:
        if (source := root / app.shared / app.links[link]).exists():
            _append_to_tar(tar_path, source, os.path.normpath(f"{served_prefix}/{link}"))
    for folder, kind in writable_folders.items():
        source = root / writable.get_volume_path(app, folder, kind)
        if kind in writable.BACKED_UP_KINDS and source.is_dir() and any(source.iterdir()):
            _append_to_tar(tar_path, source, os.path.normpath(f"{served_prefix}/{folder}"))
    process = subprocess.run(("gzip", "-1", str(tar_path)), capture_output=True, check=False, text=True)
    if process.returncode != 0:
        raise ChangeError(f"the site's code could not be packed: {process.stderr.strip()}")


def _append_to_tar(
    tar_path: Path,
    folder: Path,
    new_name: str,
    names: Sequence[str] = (),
    excluded: Sequence[str] = (),
    *,
    is_live: bool = True,
) -> None:
    """Add ``folder``, which may be a file, or only its entries ``names``, to the archive under ``new_name``.

    The archive is created if it does not exist.
    """
    options = [_build_tar_rename_option(folder.name, new_name)]
    options += [f"--exclude={folder.name}/{path}" for path in excluded]
    members = [f"{folder.name}/{name}" for name in names] or [folder.name]
    _run_tar("-r", "-f", str(tar_path), *options, "-C", str(folder.parent), *members, is_live=is_live)


def _list_exportable_names(folder: Path, app: apps.App) -> list[str]:
    names = {entry.name for entry in folder.iterdir()} - {layout.BUNDLED_SHARED_DIR, app.shared}
    return sorted(name for name in names if not name.startswith(".webha-"))


def _is_foreign_settings_file(settings: Path) -> bool:
    return settings.is_file() and not own_settings.is_managed_file(settings)


def _pack_uploads(path: Path, folder: Path, app: apps.App, count: int) -> None:
    """Pack the uploads, except those that the application regenerates."""
    names = sorted(entry.name for entry in folder.iterdir() if entry.name not in app.made)
    with tempfile.NamedTemporaryFile(dir=path.parent) as members, ProgressMeter("packing", count, "files") as meter:
        members.writelines(os.fsencode(f"{folder.name}/{name}\0") for name in names)
        members.flush()
        _run_tar(
            *("-c", "-v", "-I", "gzip -1", "-f", str(path), "--hard-dereference"),
            *(_build_tar_rename_option(folder.name, "files"), "-C", str(folder.parent), "--null", "-T", members.name),
            on_line=lambda name: meter.advance(0 if name.endswith("/\n") else 1),
        )


def _build_tar_rename_option(folder: str, new_name: str) -> str:
    """Return the tar option that renames the top-level directory without changing symlink targets."""
    return f"--transform=flags=r;s,^{folder}\\(/\\|$\\),{new_name}\\1,"


def _run_tar(*arguments: str, is_live: bool = True, on_line: Callable[[str], None] | None = None) -> None:
    """Run tar, and raise ChangeError if it fails.

    On a live site, files change and vanish meanwhile. The archive then has a file as it was read, or not at all.
    """
    command = ("tar", *_TAR_PATTERN_OPTIONS, *arguments)
    process = run_by_line(command, {**os.environ, **ENGLISH_LOCALE_ENV}, _TAR_TIMEOUT_SECONDS, on_line)
    errors = [line for line in process.stderr.splitlines() if not (is_live and _LIVE_SITE_MESSAGE.search(line))]
    if process.returncode < 0 or (process.returncode and (errors or not process.stderr)):
        raise ChangeError(f"tar failed: {' '.join(errors[:5]) or process.returncode}")
