"""Repair of this node's copy of the current release after files were changed or added by hand."""

import os
import shutil
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from shlex import quote

from webha_node.site import compressed_roots, file_list, hard_links, layout, local_releases, web_server, writable
from webha_node.site.webroot import LINK_DIRS_NAME, get_document_root
from webha_node.system import files
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_site_path

SET_ASIDE_DIR = Path("/var/lib/webha/changed-code")
# A file of the release counts as changed if its ctime is later than that of the release's metadata. Copying the disk
# file by file renews every ctime. The metadata's ctime is then far later than its mtime, so mtimes are compared.
_LIST_CHANGED_FILES_SCRIPT = r"""
release=$(readlink {root}/{current} | sed -n 's#^\({local}/[^/]*\).*#\1#p')
{{
  find {local}/{folders} -mindepth 2 -maxdepth 2 ! -type l -print0
  if [ -e "$release.json" ]; then
    [ $(($(stat -c '%Z - %Y' "$release.json"))) -gt 60 ] && newer=-newer || newer=-cnewer
    find "$release" -mindepth 1 ! -type d ! -type l $newer "$release.json" -print0
  fi
}} 2>/dev/null"""


def build_changed_files_script(root: str) -> str:
    """Return a shell script that prints each changed or added path, followed by a zero byte."""
    return _LIST_CHANGED_FILES_SCRIPT.format(
        root=quote(root), current=layout.CURRENT_LINK, local=layout.get_local_dir(root), folders=LINK_DIRS_NAME
    )


def repair_current_release(root: Path) -> Path | None:
    """Put the release's own files back, and return the folder with what was found instead, if anything was.

    The site keeps running: each file is replaced by a rename. Raises LayoutError, TarError or OSError.
    """
    release, local_dir = layout.get_current_release(root) or "", layout.get_local_dir(root)
    set_aside_dir = get_site_path(SET_ASIDE_DIR / time.strftime("%Y%m%d-%H%M%S"), root)
    with files.hold_local_lock(local_dir / ".lock"):
        script = build_changed_files_script(str(root))
        listing = subprocess.run(("sh", "-c", script), capture_output=True, check=False).stdout
        changed = {Path(os.fsdecode(path)) for path in listing.split(b"\0") if path}
        release_dir, entries = local_dir / release, _read_expected_entries(root, release)
        suspects = {path for path in changed if path.is_relative_to(release_dir)}
        in_release = {
            path for path in suspects if not file_list.is_intact(path, entries.get(str(path.relative_to(release_dir))))
        }
        changed -= suspects - in_release
        known = _restore_files(root, release, in_release, set_aside_dir) if release and in_release else set()
        for path in changed - known:
            shutil.move(path, _prepare_set_aside_path(root, path, set_aside_dir))
            for parent in path.parents if path in in_release else ():
                if parent in known or any(parent.iterdir()):
                    break
                parent.rmdir()
        if release and suspects:
            files.sync_file_system(release_dir)
            (local_dir / f"{release}.json").touch()
        compressed_roots.withdraw_copies(get_document_root(root))
    web_server.reload_with_current_release(root)
    return set_aside_dir if set_aside_dir.exists() else None


def _read_expected_entries(root: Path, release: str) -> file_list.FileList:
    """Return the release's entries. Those that a writable folder has replaced are also listed where they are kept."""
    entries = file_list.read_list(hard_links.get_local_list_path(root, release))
    for folder, original in writable.locate_originals(layout.get_local_dir(root) / release).items() if entries else ():
        entries |= {original + path.removeprefix(folder): entries[path] for path in entries if path.startswith(folder)}
    return entries


def _restore_files(root: Path, release: str, paths: set[Path], set_aside_dir: Path) -> set[Path]:
    """Replace ``paths`` and any missing file from the release's archive, and return all paths of the archive."""
    known = set()
    for path, member, archive in _iter_stored_members(root, release):
        known.add(path)
        if path not in paths and not _is_missing(root, path):
            continue
        if member.isdir() and not path.exists():
            path.mkdir()
            path.chmod(member.mode)
        elif (member.isfile() or member.islnk()) and (content := archive.extractfile(member)):
            original = content.read()
            if path.exists() and path.read_bytes() != original:
                copy = _prepare_set_aside_path(root, path, set_aside_dir)
                shutil.copy2(path, copy)
                files.sync_file(copy)
            _replace_file(path, original, member)
    return known


def _iter_stored_members(root: Path, release: str) -> Iterator[tuple[Path, tarfile.TarInfo, tarfile.TarFile]]:
    """Yield the local path of each of the release's entries, with the member and the archive that store it."""
    *changes, full_archive = local_releases.list_archives(root, release)
    if not full_archive.exists():
        raise layout.LayoutError(f"{full_archive} is missing, so the code cannot be repaired: run {TaskHint('site')}")
    entries = file_list.read_list(local_releases.get_list_path(root, release)) if changes else {}
    for archive_path in (full_archive, *changes):
        with tarfile.open(archive_path, "r:gz") as archive:
            for member in archive:
                path = member.name.partition("/")[2]
                is_current = path in entries and entries[path].is_in_base == (archive_path == full_archive)
                if is_current or not changes or not path:
                    yield layout.get_local_dir(root) / release / path, member, archive


def _is_missing(root: Path, path: Path) -> bool:
    """Return True if the path is gone, unless it is behind a symlink, as in a writable folder on the volume."""
    inner_folders = (folder for folder in path.parents if layout.get_local_dir(root) in folder.parents)
    return not os.path.lexists(path) and not any(folder.is_symlink() for folder in inner_folders)


def _replace_file(path: Path, content: bytes, member: tarfile.TarInfo) -> None:
    descriptor, temporary = tempfile.mkstemp(prefix=".webha-", dir=path.parent)
    with os.fdopen(descriptor, "wb") as file:
        file.write(content)
        file.flush()
        os.fchmod(descriptor, member.mode)
        os.utime(descriptor, (member.mtime, member.mtime))
        os.fsync(descriptor)
    Path(temporary).replace(path)


def _prepare_set_aside_path(root: Path, path: Path, set_aside_dir: Path) -> Path:
    SET_ASIDE_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    target = set_aside_dir / path.relative_to(layout.get_local_dir(root))
    target.parent.mkdir(parents=True, exist_ok=True)
    return target
