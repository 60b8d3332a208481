"""The copy of the current release in which an editable site's PHP runs, and to which it may write.

Apache never reads it, and serves the saved release instead. Root works in it only with the site's rights, because the
site may have put links anywhere.
"""

import hashlib
import json
import os
import pwd
import re
import shutil
import stat
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from posixpath import basename, dirname, join

from webha_node.bricks.listing import open_file
from webha_node.site import components, file_list, hard_links, layout, writable
from webha_node.site.apps import WORDPRESS
from webha_node.site.editing import record
from webha_node.site.file_list import Entry, FileList
from webha_node.system import files
from webha_node.system.disk_space import require_free_space
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import get_site_path
from webha_node.web.account import find_account

MAX_BYTES, MAX_ENTRIES, _MAX_DEPTH, _MAX_PATH_BYTES = 2 << 30, 200_000, 40, 800
CHECKSUMS_FILE = Path("/run/webha/working-copy.checksums")  # so all files are read again after a power cut
# WordPress unpacks and logs here. These are neither saved nor reset.
_SCRATCH_PATHS = ("wp-content/upgrade", "wp-content/upgrade-temp-backup", "wp-content/debug.log")
# These would configure git on the control machine, or be left out of the next release. PHP may write its log anywhere.
UNSAVED_NAME = re.compile(r"(?i)\.git(attributes|ignore|modules)?|\.lfsconfig|\.ddev|\.webha-.*|error_log")
_FOLDER = Entry(stat.S_IFDIR | 0o755)
_CHUNK_BYTES = 1 << 20


class WorkingCopy:
    """A site's working copy on this node. Its methods raise ChangeError, LayoutError or OSError."""

    def __init__(self, root: Path) -> None:
        self._root, self._folder = root, layout.get_working_copy(root)
        self._account = pwd.getpwnam(find_account(root).user)
        self._checksums_file = get_site_path(CHECKSUMS_FILE, root)
        self._checksums: dict[str, str] = json.loads(files.read_text_or_empty(self._checksums_file) or "{}")

    def reset(self, release: str) -> None:
        """Make the working copy match a release on this node's disk."""
        release_dir, docroot = layout.get_release_dir(self._root, release), record.find_docroot(self._root, release)
        scratch = {join(docroot, path) for path in _SCRATCH_PATHS}
        known = file_list.read_list(hard_links.get_local_list_path(self._root, release))
        desired = {
            path: entry
            for path, entry in file_list.scan_directory(release_dir, known).items()
            if path not in scratch and not path.startswith(layout.BUNDLED_SHARED_DIR)
        }
        desired.setdefault(
            join(docroot, "wp-content/languages"), _FOLDER
        )  # WordPress creates it before a change begins
        self._folder.mkdir(exist_ok=True)
        shutil.chown(self._folder, self._account.pw_uid, self._account.pw_gid)
        with self._use_site_rights():
            intact = self._remove_differences(desired, scratch, release_dir)
            for path, entry in desired.items():
                if path not in intact:
                    intact[path] = self._create_entry(path, entry, release_dir)
        self._checksums = {signature: desired[path].content for path, signature in intact.items()}
        files.write_atomically(self._checksums_file, json.dumps(self._checksums), 0o600)

    def take_snapshot(self, release: str, base: FileList, into: Path) -> tuple[FileList, set[str]]:
        """Return the list of the release ``base`` with the working copy's core, plugins, themes and translations.

        The files that may differ from the release's are copied to root's folder ``into``. Their paths are returned too.
        """
        docroot = record.find_docroot(self._root, release)
        links = {
            join(docroot, name) for name in writable.list_linked_folders(layout.get_release_dir(self._root, release))
        }
        parents = {join(docroot, name) for name in ("wp-content", *WORDPRESS.added)} | {docroot}

        def is_editable(path: str) -> bool:
            return bool(components.find_component(path, WORDPRESS, docroot))

        def is_saved(path: str) -> bool:
            is_unsaved = path not in base and UNSAVED_NAME.fullmatch(basename(path))
            return path in parents or (is_editable(path) and not is_unsaved and path not in links)

        with self._use_site_rights():
            found = {path: status for path, status in self._walk(is_saved) if is_saved(path)}
        unknown = {
            path: status.st_size
            for path, status in found.items()
            if stat.S_ISREG(status.st_mode)
            and self._checksums.get(_sign(status)) != base.get(path, _FOLDER).content
            and not UNSAVED_NAME.fullmatch(basename(path))
        }
        if sum(unknown.values()) > MAX_BYTES:
            raise ChangeError(f"the changed files have more than {MAX_BYTES >> 30} GB")
        require_free_space({into: sum(unknown.values())}, "the changed files")
        linked = tuple(f"{link}/" for link in links)
        entries = {
            path: entry for path, entry in base.items() if not is_editable(path) or f"{path}/".startswith(linked)
        }
        for path, status in found.items():
            if path not in base:
                _require_portable_name(path)
            if UNSAVED_NAME.fullmatch(basename(path)):
                entries[path] = base[path]
            elif stat.S_ISDIR(status.st_mode):
                entries[path] = _FOLDER
            elif stat.S_ISREG(status.st_mode):
                entries[path] = self._copy_out(path, status, into, base.get(path)) if path in unknown else base[path]
            elif path in base and stat.S_ISLNK(base[path].mode):
                entries[path] = base[path]
        return _sort_without_orphans(entries), set(unknown)

    def _use_site_rights(self) -> AbstractContextManager[None]:
        return files.use_file_ids(self._account.pw_uid, self._account.pw_gid)

    def _walk(self, enters: Callable[[str], bool]) -> Iterator[tuple[str, os.stat_result]]:
        """Yield the path and status of each entry, a folder before its content."""
        folders, count = [""], 0
        while folders:
            folder = folders.pop()
            if ~Path(self._folder, folder).stat().st_mode & stat.S_IRWXU:
                Path(self._folder, folder).chmod(0o755)
            with os.scandir(f"{self._folder}/{folder}") as children:
                for child in children:
                    path, status, count = join(folder, child.name), child.stat(follow_symlinks=False), count + 1
                    if count > MAX_ENTRIES:
                        raise ChangeError(f"the site's code has more than {MAX_ENTRIES} files")
                    yield path, status
                    if stat.S_ISDIR(status.st_mode) and enters(path):
                        if path.count("/") > _MAX_DEPTH:
                            raise ChangeError(f"{path[:200]!a} is more than {_MAX_DEPTH} folders deep")
                        folders.append(path)

    def _remove_differences(self, desired: FileList, scratch: set[str], release_dir: Path) -> dict[str, str]:
        """Remove the entries that differ from ``desired``, and return the signature of each that stays."""
        intact: dict[str, str] = {}
        differing = []
        try:
            for path, status in self._walk(intact.__contains__):
                if path in desired and self._is_intact(path, status, desired[path], release_dir):
                    intact[path] = _sign(status)
                elif path not in scratch:
                    differing.append(path)
        except ChangeError:  # too many to compare
            intact, differing = {}, os.listdir(self._folder)  # noqa: PTH208 (only names)
        if differing:  # rmtree fails on a very deep tree
            subprocess.run(
                ("xargs", "-0", "sh", "-c", 'rm -rf -- "$@" || { chmod -R u+rwX -- "$@"; rm -rf -- "$@"; }', "sh"),
                input=os.fsencode("\0".join(differing)),
                cwd=self._folder,
                user=self._account.pw_uid,
                group=self._account.pw_gid,
                capture_output=True,
                check=False,
            )
        return intact

    def _is_intact(self, path: str, status: os.stat_result, entry: Entry, release_dir: Path) -> bool:
        if stat.S_IFMT(status.st_mode) != stat.S_IFMT(entry.mode):
            return False
        if stat.S_ISLNK(entry.mode):
            return os.readlink(f"{self._folder}/{path}") == entry.content  # noqa: PTH115 (Path would normalize it)
        if stat.S_ISDIR(entry.mode) or self._checksums.get(_sign(status)) == entry.content:
            return True
        if not status.st_mode & stat.S_IRUSR or status.st_size != (release_dir / path).stat().st_size:
            return False
        with open_file(f"{self._folder}/{path}") as file:
            return hashlib.sha256(file.read(status.st_size)).hexdigest() == entry.content

    def _create_entry(self, path: str, entry: Entry, release_dir: Path) -> str:
        """Create an entry as the release has it, and return its signature."""
        target = Path(f"{self._folder}/{path}")
        if stat.S_ISDIR(entry.mode):
            target.mkdir()
        elif stat.S_ISLNK(entry.mode):
            target.symlink_to(entry.content)
        else:
            with open_file(f"{release_dir}/{path}") as source, target.open("xb") as copy:
                shutil.copyfileobj(source, copy, _CHUNK_BYTES)
                os.fchmod(copy.fileno(), stat.S_IMODE(entry.mode))
        return _sign(target.lstat())

    def _copy_out(self, path: str, status: os.stat_result, into: Path, former: Entry | None) -> Entry:
        """Copy at most the size in ``status`` of a file to the folder ``into``, and return its entry."""
        digest, size = hashlib.sha256(), status.st_size
        os.makedirs(f"{into}/{dirname(path)}", exist_ok=True)  # noqa: PTH103 (Path is slow for thousands of files)
        with self._use_site_rights():
            source = open_file(f"{self._folder}/{path}")
        with source, open(f"{into}/{path}", "xb") as copy:  # noqa: PTH123
            while chunk := source.read(min(_CHUNK_BYTES, size - copy.tell())):
                digest.update(chunk)
                copy.write(chunk)
            checksum = self._checksums[_sign(status)] = digest.hexdigest()
            is_unchanged = former and stat.S_ISREG(former.mode) and former.content == checksum
            entry = former if former and is_unchanged else Entry(stat.S_IFREG | 0o644, checksum)
            os.fchmod(copy.fileno(), stat.S_IMODE(entry.mode))
        return entry


def _sign(status: os.stat_result) -> str:
    """Return a text that changes with a file's content."""
    return f"{status.st_ino} {status.st_size} {status.st_ctime_ns}"


def _require_portable_name(path: str) -> None:
    if not path.isprintable() or "\\" in path or len(path.encode()) > _MAX_PATH_BYTES:
        raise ChangeError(f"the name {path[:200]!a} is too long, or has a backslash or an invisible character")


def _sort_without_orphans(entries: FileList) -> FileList:
    """Return the entries with each folder before its content, and without those whose folder is gone."""
    kept: FileList = {}
    for path in sorted(entries):
        if not (parent := dirname(path)) or (parent in kept and stat.S_ISDIR(kept[parent].mode)):
            kept[path] = entries[path]
    return kept
