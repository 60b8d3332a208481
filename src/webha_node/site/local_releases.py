"""Releases stored on each node's local disk.

The volume holds such a release as a single archive, which every node unpacks for itself. A node that was down or has a
new disk therefore gets the current release without the control machine, and all nodes have identical files.
"""

import fcntl
import hashlib
import json
import os
import shutil
import subprocess
import tempfile
import threading
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import IO, cast

from webha_node.site import layout, progress
from webha_node.site.layout import LOCAL_SUFFIX, RELEASES_DIR, LayoutError
from webha_node.system import files

PACK_COMMAND = ("tar", "--use-compress-program", "gzip -1", "-c", "-f")
PROGRESS_FILE = Path("/run/webha/release.percent")  # exists while a release is being unpacked here
_CHUNK_BYTES = 1 << 20
CHECKSUM_KEY = "tar"  # JSON key of the archive's checksum, in the metadata on the volume and on the local disk


def get_archive_path(root: Path, release: str) -> Path:
    """Return the path of a release's archive on the volume."""
    return root / RELEASES_DIR / f"{release}.tar.gz"


def is_on_local_disk(root: Path, release: str) -> bool:
    """Return True if the release is complete on the local disk and matches the one on the volume."""
    try:
        local_metadata = json.loads((layout.LOCAL_RELEASES_DIR / f"{release}.json").read_text())
    except (FileNotFoundError, ValueError):
        return False
    try:
        return bool(local_metadata.get(CHECKSUM_KEY) == layout.read_release_metadata(root, release).get(CHECKSUM_KEY))
    except FileNotFoundError:
        return True


def publish_to_volume(root: Path, release: str) -> str:
    """Pack a release from the local disk onto the volume, and return the archive's checksum.

    The local copy is marked as complete.
    """
    archive = get_archive_path(root, release)
    partial_path = archive.with_name(f".{release}.part")
    partial_path.unlink(missing_ok=True)
    partial_path.touch(mode=0o600)
    try:
        threading.Thread(target=os.sync).start()  # flush the release's files early, to shorten the sync below
        _run_checked(*PACK_COMMAND, str(partial_path), "-C", str(layout.LOCAL_RELEASES_DIR), release)
        digest = files.compute_sha256(partial_path)
        partial_path.rename(archive)
    finally:
        partial_path.unlink(missing_ok=True)
    os.sync()
    _mark_complete(release, digest)
    return digest


def needs_local_copy(root: Path, release: str | None) -> bool:
    """Return True if the release belongs on the local disk and is on the volume, but not yet here."""
    return bool(
        release
        and release.endswith(LOCAL_SUFFIX)
        and not is_on_local_disk(root, release)
        and get_archive_path(root, release).exists()
    )


def ensure_local_copy(root: Path, release: str) -> None:
    """Unpack a release from the volume onto the local disk, unless it is already there.

    A lock admits one process at a time. Raises LayoutError.
    """
    os.umask(0o022)  # a daemon may have a stricter umask, but the web server must read these files
    layout.LOCAL_RELEASES_DIR.mkdir(parents=True, exist_ok=True)
    with (layout.LOCAL_RELEASES_DIR / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not is_on_local_disk(root, release):
            _install_from_archive(get_archive_path(root, release), release)


def _install_from_archive(archive: Path, release: str) -> None:
    if not archive.exists():
        raise LayoutError(
            f"{archive} is missing, and the site's release {release} is not on this node's disk: run tasks/site.py "
            "with its archive"
        )
    partial_dir, release_dir = layout.LOCAL_RELEASES_DIR / f".{release}.part", layout.LOCAL_RELEASES_DIR / release
    shutil.rmtree(partial_dir, ignore_errors=True)
    partial_dir.mkdir()
    try:
        digest = _extract_and_hash(archive, partial_dir)
        os.sync()  # a power failure must not leave empty files in a release that is marked as complete
        (layout.LOCAL_RELEASES_DIR / f"{release}.json").unlink(missing_ok=True)
        shutil.rmtree(release_dir, ignore_errors=True)
        (partial_dir / release).rename(release_dir)
    finally:
        shutil.rmtree(partial_dir, ignore_errors=True)
    _mark_complete(release, digest)


def _extract_and_hash(file: Path, folder: Path) -> str:
    """Unpack the archive and return its SHA-256, reading it only once and recording the progress."""
    digest = hashlib.sha256()
    command = ("tar", "-x", "-z", "-f", "-", "-C", str(folder), "--no-same-owner", "-p")
    with file.open("rb") as archive, tempfile.TemporaryFile("w+", errors="replace") as errors:
        # If tar stops reading, its exit status says why.
        with suppress(BrokenPipeError), subprocess.Popen(command, stdin=subprocess.PIPE, stderr=errors) as tar:
            for chunk in progress.track_read_progress(
                iter(partial(archive.read, _CHUNK_BYTES), b""), archive, file, PROGRESS_FILE
            ):
                digest.update(chunk)
                cast("IO[bytes]", tar.stdin).write(chunk)
        if tar.returncode != 0:
            errors.seek(0)
            raise LayoutError(f"tar could not unpack a release of the site: {errors.read().strip()}")
    return digest.hexdigest()


def _mark_complete(release: str, digest: str) -> None:
    files.write_atomically(layout.LOCAL_RELEASES_DIR / f"{release}.json", json.dumps({CHECKSUM_KEY: digest}))


def _run_checked(*command: str) -> None:
    process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
    if process.returncode != 0:
        raise LayoutError(f"{command[0]} failed on a release of the site: {process.stderr.strip()}")
