"""Add a release next to the current one, and remove old ones. Only old releases are unpacked on the volume."""

import os
import re
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from stat import S_ISREG
from tempfile import TemporaryDirectory
from typing import Any

from webha_node.site import file_list, former_releases, hard_links, layout, local_releases, native_tar
from webha_node.site.apps import APPS, App
from webha_node.site.layout import BUNDLED_SHARED_DIR, RELEASES_DIR, LayoutError
from webha_node.trees.copying import PARALLEL_WRITERS

KEEP_DISCARDED_DAYS, _DISCARDED_PREFIX = 30, "discarded-"  # for the dump of the data that a rollback discards
UNDONE_SUFFIX = ".undone"  # of an empty file that exists if the last update to a release has failed
UNDONE_DUMP_SUFFIX = ".undone.sql.gz"  # of the dump from before a failed update to a release
EDITS_SUFFIX = ".edits"  # see webha_node.site.editing.record
MAX_CHANGED_SHARE = 0.2  # of the full archive's size; beyond it, a release gets a full archive of its own
COPY_KEY = "copy_of"  # in the metadata of a release that is an exact copy of another site's: that site's name

Filler = Callable[[Path], file_list.FileList]  # returns the checksums that it knows


def add_release(root: Path, archive: Path, release: str, metadata: dict[str, Any], base: str = "") -> None:
    """Unpack ``archive`` as a new release, and copy over the current modules and themes that it lacks.

    With ``base``, the archive has only a list of all files, and those that differ from that release's.

    Does nothing if the release exists. A release whose unpacking was interrupted is written again, and one that does
    not fit leaves nothing behind. Raises LayoutError or OSError.
    """
    unpack = partial(_unpack_difference, root, archive, base) if base else partial(_unpack_release, archive)
    build_release(root, release, metadata, base, unpack)


def build_release(
    root: Path, release: str, metadata: dict[str, Any], base: str, fill: Filler, *, max_share: float = MAX_CHANGED_SHARE
) -> None:
    """Add a release whose directory ``fill`` fills, unless it exists.

    It is stored as a difference from the release ``base``, if that is at most ``max_share`` of its archive's size.
    """
    if is_release_on_volume(root, release):
        return
    local_releases.remove_incomplete_archives(root)
    if base:
        local_releases.ensure_local_copy(root, base)
    with local_releases.lock_local_disk(root):
        known = _fill_directory(root, fill, release, metadata)
        digest = local_releases.publish_to_volume(root, release, known, base, max_share)
        metadata = metadata | {local_releases.CHECKSUM_KEY: digest, "format": file_list.FORMAT}
        metadata = metadata | {file_list.PROGRAM_DIGEST_KEY: read_program_digest(root, release)}
        layout.write_release_metadata(root, release, metadata)


def _fill_directory(root: Path, fill: Filler, release: str, metadata: dict[str, Any]) -> file_list.FileList:
    release_dir = layout.get_release_dir(root, release)
    partial_dir = release_dir.with_name(f".{release}.part")
    partial_dir.mkdir()  # the lock has removed an earlier one, and removes this one after a failure
    try:
        known = fill(partial_dir)
    except OSError as error:
        raise LayoutError(
            f"the site's release could not be unpacked in {release_dir.parent}: {error.strerror}"
        ) from error
    if (named_app := APPS.get(metadata.get("app", ""))) is not None and named_app.marker:
        (partial_dir / named_app.marker).touch()
    _move_bundled_shared_files_aside(partial_dir)
    Path(f"{release_dir}.json").unlink(missing_ok=True)
    local_releases.set_aside(release_dir)
    partial_dir.rename(release_dir)
    layout.link_shared_paths(root, release)
    if COPY_KEY not in metadata:
        copy_current_extensions(root, release_dir, str(metadata.get("archive", "")))
    return known


def _unpack_release(archive: Path, partial_dir: Path) -> file_list.FileList:
    for path, target in native_tar.unpack_archive(archive, partial_dir):
        native_tar.require_symlink_inside(partial_dir, path, target)
    partial_dir.chmod(0o755)
    return {}


def _unpack_difference(root: Path, archive: Path, base: str, partial_dir: Path) -> file_list.FileList:
    """Build the release from the uploaded files and those of the release ``base``, and return its list of files."""
    donor = hard_links.Donor(root, base)
    with TemporaryDirectory(".part", ".uploaded-", partial_dir.parent) as uploaded:
        native_tar.unpack_archive(archive, Path(uploaded))
        entries = file_list.decode_list(Path(uploaded, file_list.UPLOADED_NAME).read_bytes())
        # The list leaves out the checksums that the base has.
        entries |= {
            path: donor.entries[path] for path, entry in entries.items() if S_ISREG(entry.mode) and not entry.content
        }
        build_from_base(root, entries, base, partial_dir, Path(uploaded))
    return entries


def build_from_base(root: Path, entries: file_list.FileList, base: str, into: Path, *changed: Path) -> None:
    """Create ``entries`` from the files of the release ``base``, and by moving those in the folders ``changed``."""
    sources = [*changed, *local_releases.list_archives(root, base)]
    native_tar.create_symlinks(into, hard_links.build_tree(entries, into, hard_links.Donor(root, base), sources))


def _move_bundled_shared_files_aside(partial_dir: Path) -> None:
    """Move the release's own version of the shared files aside, to make room for the symlinks.

    The shared directory is created from these files if this is the first release.
    """
    app, served_dir = layout.detect_app_and_served_dir(partial_dir)
    for name in app.left:
        (served_dir / name).unlink(missing_ok=True)
    for name, shared_name in app.links.items():
        if os.path.lexists(served_dir / name) and not (served_dir / name).is_symlink():
            destination = partial_dir / BUNDLED_SHARED_DIR / shared_name
            destination.parent.mkdir(parents=True, exist_ok=True)
            (served_dir / name).rename(destination)
    with suppress(FileNotFoundError):
        (partial_dir / BUNDLED_SHARED_DIR).chmod(0o700)  # holds the settings of the site's previous host


def read_program_digest(root: Path, release: str) -> str:
    """Return the checksum of a release without its static files. Only code on the nodes' disks has one."""
    return file_list.compute_program_digest(file_list.read_list(local_releases.get_list_path(root, release)))


def differs_in_static_files_only(root: Path, release: str, other: str) -> bool:
    digest = read_program_digest(root, release)
    return bool(digest) and digest == read_program_digest(root, other)


def is_release_on_volume(root: Path, release: str) -> bool:
    """Return True if the volume has the complete release, or its archive for a local-disk release."""
    has_metadata = (root / RELEASES_DIR / f"{release}.json").exists()
    return has_metadata and (
        not release.endswith(layout.LOCAL_SUFFIX) or local_releases.get_archive_path(root, release).exists()
    )


def copy_current_extensions(root: Path, release_dir: Path, archive: str = "") -> None:
    """Copy the current code's modules, themes and libraries into a core-only release that lacks them.

    A project that has modules of its own is considered complete.
    """
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    release = layout.get_current_release(root)
    if layout.has_flat_layout(root):
        current_dir = root
    elif release is not None:
        _, current_dir = layout.detect_app_and_served_dir(layout.get_release_dir(root, release))
    else:
        return
    if is_core_only(served_dir, app, archive):
        for kind, name in list_extensions(current_dir, app):
            if not (served_dir / kind / name).exists():
                (served_dir / kind).mkdir(parents=True, exist_ok=True)
                if (current_dir / kind / name).is_dir():
                    shutil.copytree(current_dir / kind / name, served_dir / kind / name, symlinks=True)
                else:
                    shutil.copy(current_dir / kind / name, served_dir / kind / name)
                native_tar.normalize_modes([served_dir / kind / name])


def remove_release(root: Path, release: str) -> None:
    """Remove a release and its database dump; raise LayoutError if it is the current release.

    The metadata is removed first, so that a partly removed release no longer counts as present.
    """
    if release == layout.get_current_release(root):
        raise LayoutError(f"the release {release} runs")
    release_dir = layout.get_release_dir(root, release)
    if release.endswith(layout.LOCAL_SUFFIX):
        with suppress(OSError):  # a full volume must not keep the release from making room
            former_releases.add_name(root, release)
    code_suffixes = (".tar.gz", local_releases.CHANGES_SUFFIX, file_list.SUFFIX)
    for suffix in (".json", ".sql.gz", UNDONE_SUFFIX, UNDONE_DUMP_SUFFIX, EDITS_SUFFIX, *code_suffixes):
        (root / RELEASES_DIR / f"{release}{suffix}").unlink(missing_ok=True)
    if release.endswith(layout.LOCAL_SUFFIX):
        local_releases.remove_local_copies(root, [release])
        return
    with ThreadPoolExecutor(PARALLEL_WRITERS) as removers:
        list(removers.map(_remove_files_in_directory, [Path(directory) for directory, _, _ in os.walk(release_dir)]))
    shutil.rmtree(release_dir, ignore_errors=True)


def keep_dump(root: Path, release: str) -> Path:
    """Give a release's dump a second name, under which it outlasts the release and the release's next dump."""
    kept = root / RELEASES_DIR / time.strftime(f"{_DISCARDED_PREFIX}%Y%m%d-%H%M%S.sql.gz")
    kept.unlink(missing_ok=True)
    kept.hardlink_to(root / RELEASES_DIR / f"{release}.sql.gz")
    return kept


def is_kept_dump(path: Path) -> bool:
    return path.name.startswith(_DISCARDED_PREFIX)


def remove_expired_dumps(root: Path) -> None:
    for path in (root / RELEASES_DIR).glob(f"{_DISCARDED_PREFIX}*.sql.gz"):
        if path.stat().st_mtime < time.time() - KEEP_DISCARDED_DAYS * 86400:
            path.unlink()


def _remove_files_in_directory(folder: Path) -> None:
    for path in list(folder.iterdir()):
        if path.is_symlink() or not path.is_dir():
            path.unlink()


def is_core_only(served_dir: Path, app: App, archive: str) -> bool:
    """Return True if a release contains only the application's core, without extensions.

    If the application's core ships with extensions of its own, the name of the ``archive`` decides.
    """
    return re.fullmatch(app.bare, archive) is not None if app.bare else not list(list_extensions(served_dir, app))


def list_extensions(served_dir: Path, app: App) -> Iterator[tuple[str, str]]:
    """Yield the directory and name of each module, theme or other extension that is not part of core."""
    for kind in app.added:
        if (served_dir / kind).is_dir():
            for entry in sorted((served_dir / kind).iterdir()):
                if (entry.is_dir() or app.core) and not re.fullmatch(app.core, entry.name):
                    yield kind, entry.name
