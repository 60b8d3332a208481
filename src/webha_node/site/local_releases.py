"""Releases stored on each node's local disk.

The volume holds such a release in archives, which every node unpacks for itself. A node that was down or has a new disk
therefore gets the current release without the control machine, and all nodes have identical files.

- ``ID.tar.gz`` has all files. This is the only archive in storage format 2.
- ``ID.files.gz`` lists the files with their checksums (:mod:`webha_node.site.file_list`).
- ``ID.changes.tar.gz`` exists if the release is stored as a difference. ``ID.tar.gz`` is then a hard link to an earlier
  release's archive, and this one has everything that differs from it. No release depends on another one's files.
"""

import hashlib
import json
import os
import re
import shutil
import stat
import subprocess
import tempfile
import time
from collections.abc import Generator, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, cast

from webha_node.site import file_list, former_releases, hard_links, layout
from webha_node.site.file_list import FileList
from webha_node.site.layout import LOCAL_SUFFIX, RELEASES_DIR, LayoutError
from webha_node.system import files
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.hints import TaskHint

PACK_COMMAND = ("tar", "--use-compress-program", "gzip -1", "-c", "-f")
PROGRESS_FILE = Path("/run/webha/release.percent")  # exists while a release is being unpacked here
_PROGRESS_INTERVAL_SECONDS = 2.0
_CHUNK_BYTES = 1 << 20
CHANGES_SUFFIX = ".changes.tar.gz"
CHECKSUM_KEY = "tar"  # in the metadata on the volume and the disk: the checksum of the archive, or a difference's list


def get_archive_path(root: Path, release: str) -> Path:
    """Return the path of a release's archive on the volume."""
    return root / RELEASES_DIR / f"{release}.tar.gz"


def list_archives(root: Path, release: str) -> list[Path]:
    """Return the release's archive of changes if it has one, and then its full archive."""
    changes = root / RELEASES_DIR / f"{release}{CHANGES_SUFFIX}"
    return [*([changes] if changes.exists() else []), get_archive_path(root, release)]


def get_list_path(root: Path, release: str) -> Path:
    """Return the path of a release's list of files on the volume."""
    return root / RELEASES_DIR / f"{release}{file_list.SUFFIX}"


def read_entries(root: Path, release: str | None) -> FileList:
    """Return the entries of a release that this node can read. One from before format 3 is read in full."""
    entries = file_list.read_list(get_list_path(root, release or ""))
    return entries or file_list.scan_directory(layout.get_code_dir(root, release), {})


def is_on_local_disk(root: Path, release: str) -> bool:
    """Return True if the release is complete on the local disk and matches the one on the volume."""
    try:
        local_metadata = json.loads((layout.get_local_dir(root) / f"{release}.json").read_text())
    except (FileNotFoundError, ValueError):
        return False
    try:
        return bool(local_metadata.get(CHECKSUM_KEY) == layout.read_release_metadata(root, release).get(CHECKSUM_KEY))
    except FileNotFoundError:
        return True


def publish_to_volume(root: Path, release: str, known: FileList, base: str, max_share: float) -> str:
    """Store a release from the local disk on the volume, and return the checksum that identifies it.

    It is stored as a difference from the release ``base`` if the changes are at most ``max_share`` of its archive.
    ``known`` has checksums that need not be computed again. The local copy is marked as complete.
    """
    release_dir, archive = layout.get_local_dir(root) / release, get_archive_path(root, release)
    flusher = ThreadPoolExecutor(1)  # flushes the release's files while they are packed
    flush = flusher.submit(files.sync_file_system, layout.get_local_dir(root))
    flusher.shutdown(wait=False)
    entries = file_list.scan_directory(release_dir, known)
    base_entries = file_list.read_list(hard_links.get_local_list_path(root, base)) if base else {}
    changed = {
        path: entry._replace(is_in_base=False)
        for path, entry in entries.items()
        if not (entry.matches(base_entries.get(path)) and base_entries[path].is_in_base)
    }
    is_difference = bool(base_entries) and (
        sum(os.lstat(f"{release_dir}/{path}").st_size for path, entry in changed.items() if stat.S_ISREG(entry.mode))
        <= max_share * get_archive_path(root, base).stat().st_size
    )
    for leftover in list_archives(root, release):
        leftover.unlink(missing_ok=True)
    if is_difference:
        entries |= changed
        _pack(root, release, changed, root / RELEASES_DIR / f"{release}{CHANGES_SUFFIX}")
        archive.hardlink_to(get_archive_path(root, base))
    else:
        if base and shutil.disk_usage(root).free < 2 * get_archive_path(root, base).stat().st_size:
            raise NoSpaceError(
                f"{root} has too little free space for a new archive of the release: free some, and run this again"
            )
        _pack(root, release, entries, archive)
    encoded = file_list.encode_list(entries)
    for path in (get_list_path(root, release), hard_links.get_local_list_path(root, release)):
        path.touch(mode=0o600)
        path.write_bytes(encoded)
        files.sync_file(path)
    digest = hashlib.sha256(encoded).hexdigest() if is_difference else files.compute_sha256(archive)
    flush.result()
    _mark_complete(root, release, digest)
    return digest


def _pack(root: Path, release: str, paths: Iterable[str], archive: Path) -> None:
    """Pack a local release's directory with only these of its entries."""
    members = [release, *(f"{release}/{path}" for path in paths)]
    partial_path = archive.with_name(f".{archive.name}.part")
    partial_path.unlink(missing_ok=True)
    partial_path.touch(mode=0o600)
    command = (*PACK_COMMAND, partial_path, "-C", layout.get_local_dir(root), "--no-recursion", "--null", "-T", "-")
    try:
        process = subprocess.run(command, input=os.fsencode("\0".join(members)), capture_output=True, check=False)
        if process.returncode != 0:
            raise LayoutError(f"tar of a release failed: {process.stderr.decode(errors='replace').strip()}")
        files.rename_durably(partial_path, archive)
    finally:
        partial_path.unlink(missing_ok=True)


def needs_local_copy(root: Path, release: str | None) -> bool:
    """Return True if the release belongs on the local disk and is on the volume, but not yet here."""
    return bool(
        release
        and release.endswith(LOCAL_SUFFIX)
        and not is_on_local_disk(root, release)
        and get_archive_path(root, release).exists()
    )


def fetch_if_missing(root: Path, release: str | None) -> None:
    """Unpack a release onto the local disk if :func:`needs_local_copy` says so. Otherwise, this takes no lock."""
    if release and needs_local_copy(root, release):
        ensure_local_copy(root, release)


def ensure_local_copy(root: Path, release: str) -> None:
    """Unpack a release from the volume onto the local disk, unless it is already there.

    A lock admits one process at a time. Raises LayoutError.
    """
    with lock_local_disk(root):
        if not is_on_local_disk(root, release):
            _install_from_volume(root, release)


@contextmanager
def lock_local_disk(root: Path) -> Generator[None]:
    """Hold the lock for adding a release to the local disk. What this or earlier work leaves incomplete is removed."""
    os.umask(0o022)  # a daemon may have a stricter umask, but the web server must read these files
    layout.get_local_dir(root).mkdir(parents=True, exist_ok=True)
    with files.hold_local_lock(layout.get_local_dir(root) / ".lock"):
        _remove_incomplete_directories(root)
        try:
            yield
        finally:
            _remove_incomplete_directories(root)


def _remove_incomplete_directories(root: Path) -> None:
    served = (layout.get_local_dir(root) / "www").resolve().name
    unmarked = [
        path
        for path in layout.get_local_dir(root).glob(f"*{LOCAL_SUFFIX}")
        if path.name != served and not path.is_symlink() and not Path(f"{path}.json").exists()
    ]
    if leftovers := [*layout.get_local_dir(root).glob(".*.part"), *unmarked]:
        with hard_links.preserve_change_detection(root):
            for path in leftovers:
                Path(f"{path}{file_list.SUFFIX}").unlink(missing_ok=True)
                shutil.rmtree(path, ignore_errors=True)


def remove_local_copies(root: Path, releases: Iterable[str]) -> None:
    """Remove releases from this node's disk, except the current one."""
    with lock_local_disk(root):
        for release in set(releases) - {layout.get_current_release(root)}:
            if release.endswith(LOCAL_SUFFIX):
                Path(f"{layout.get_release_dir(root, release)}.json").unlink(missing_ok=True)
        _remove_incomplete_directories(root)
        former_releases.link_names(root)


def remove_unlisted_copies(root: Path) -> None:
    """Remove the releases from this node's disk that the volume no longer has."""
    with lock_local_disk(root):  # a release that is being added is on the volume before this lock is free
        names = [path.stem for path in layout.get_local_dir(root).glob(f"*{LOCAL_SUFFIX}.json")]
        unlisted = set(names) & former_releases.read_names(root)
        unlisted = {name for name in unlisted if not layout.get_metadata_path(root, name).exists()}
    if unlisted:
        remove_local_copies(root, unlisted)


def remove_incomplete_archives(root: Path) -> None:
    """Remove what an interrupted :func:`publish_to_volume` left. Call it with the cluster-wide lock for releases."""
    paths = list((root / RELEASES_DIR).glob("*.gz*"))
    kept = {layout.get_current_release(root), *(path.stem for path in (root / RELEASES_DIR).glob("*.json"))}
    for path in paths:
        match = re.fullmatch(rf"\.?(.+{LOCAL_SUFFIX})\.(tar|changes\.tar|files)\.gz(\.part)?", path.name)
        if match and match[1] not in kept:
            path.unlink()


def _install_from_volume(root: Path, release: str) -> None:
    *changes, archive = list_archives(root, release)
    if not archive.exists():
        raise LayoutError(
            f"{archive} is missing, and the site's release {release} is not on this node's disk: run "
            f"{TaskHint('site')} with its archive"
        )
    partial_dir, release_dir = layout.get_local_dir(root) / f".{release}.part", layout.get_local_dir(root) / release
    partial_dir.mkdir()
    digest = _build_from_difference(root, release, partial_dir) if changes else _extract_and_hash(archive, partial_dir)
    (layout.get_local_dir(root) / f"{release}.json").unlink(missing_ok=True)
    hard_links.get_local_list_path(root, release).unlink(missing_ok=True)
    if get_list_path(root, release).exists():
        shutil.copy(get_list_path(root, release), hard_links.get_local_list_path(root, release))
    files.sync_file_system(partial_dir)  # a power cut must not leave empty files in a release marked as complete
    set_aside(release_dir)
    (partial_dir / release).rename(release_dir)
    partial_dir.rmdir()
    _mark_complete(root, release, digest)


def set_aside(release_dir: Path) -> None:
    """Move an earlier copy of a release out of the way. It is removed at the end of :func:`lock_local_disk`."""
    if release_dir.is_symlink():  # see former_releases
        release_dir.unlink()
    with suppress(FileNotFoundError):
        release_dir.rename(release_dir.with_name(f".{release_dir.name}.old.part"))


def _build_from_difference(root: Path, release: str, folder: Path) -> str:
    """Build the release in ``folder``, with links to the newest one on this disk. Return its list's SHA-256."""
    encoded = get_list_path(root, release).read_bytes()
    complete = [
        path.stem
        for path in layout.get_local_dir(root).glob("*.json")
        if path.with_suffix("").is_dir() and not files.is_blank(path.read_text(errors="replace"))
    ]
    lists = {name: path for name in complete if (path := hard_links.get_local_list_path(root, name)).exists()}
    donor = hard_links.Donor(root, max(lists, key=lambda name: lists[name].stat().st_mtime, default=None))
    (folder / release).mkdir()
    entries, archives = file_list.decode_list(encoded), list_archives(root, release)
    for path, target in hard_links.build_tree(entries, folder / release, donor, archives):
        path.symlink_to(target)
    return hashlib.sha256(encoded).hexdigest()


def _extract_and_hash(file: Path, folder: Path) -> str:
    """Unpack the archive and return its SHA-256, reading it only once and recording the progress."""
    digest = hashlib.sha256()
    command = ("tar", "-x", "-z", "-f", "-", "-C", str(folder), "--no-same-owner", "-p")
    with file.open("rb") as archive, tempfile.TemporaryFile("w+", errors="replace") as errors:
        # If tar stops reading, its exit status says why.
        with suppress(BrokenPipeError), subprocess.Popen(command, stdin=subprocess.PIPE, stderr=errors) as tar:
            for chunk in _read_with_progress(archive, file.stat().st_size):
                digest.update(chunk)
                cast("IO[bytes]", tar.stdin).write(chunk)
        if tar.returncode != 0:
            errors.seek(0)
            raise LayoutError(f"tar could not unpack a release of the site: {errors.read().strip()}")
    return digest.hexdigest()


def _read_with_progress(archive: IO[bytes], size: int) -> Iterator[bytes]:
    """Yield the archive's content, and record what percentage has been read, for the control machine to display."""
    next_write = 0.0
    try:
        while chunk := archive.read(_CHUNK_BYTES):
            if time.monotonic() > next_write:
                next_write = time.monotonic() + _PROGRESS_INTERVAL_SECONDS
                with suppress(OSError):  # only for display
                    PROGRESS_FILE.write_text(f"{archive.tell() * 100 // max(size, 1)}")
            yield chunk
    finally:
        PROGRESS_FILE.unlink(missing_ok=True)


def _mark_complete(root: Path, release: str, digest: str) -> None:
    files.write_atomically(layout.get_local_dir(root) / f"{release}.json", json.dumps({CHECKSUM_KEY: digest}))
