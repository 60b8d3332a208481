"""Learn which paths change on the local brick, without a scan of all files (decision 0044). This only reads the brick.

New, renamed and deleted names are events in their folders. Writes are not, because Gluster opens a file through its
link in ``.glusterfs``. Before it writes, however, Gluster lists the file's ID in the index ``dirty``, and a heal lists
it in ``xattrop``. The ID leads to the file's inode, and a table leads from there to its paths.
"""

import os
import sqlite3
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from stat import S_ISDIR

from webha_node.gluster.handles import format_handle_path
from webha_node.gluster.verification import PROBE_PREFIX
from webha_node.system.inotify import NameWatcher
from webha_node.trees.paths import TOP, Exclusions, join_path, read_status, scan_folder

_DIRTY_INDEX, _HEAL_INDEX = ".glusterfs/indices/dirty", ".glusterfs/indices/xattrop"
_RECHECK_SECONDS = 10.0  # the chmod that follows an upload causes no event


class BrickChanges:
    """The changes below the folder ``tree`` of a brick. Create it with :func:`watch_brick`."""

    def __init__(self, brick: Path, tree: Path, excluded: Exclusions) -> None:
        self._brick, self._tree, self._excluded = brick, tree, excluded
        self._watcher = NameWatcher()
        self._index_watches = {self._watcher.add_folder(brick / index) for index in (_DIRTY_INDEX, _HEAL_INDEX)}
        self._folder_by_watch: dict[int, str] = {}
        self._unwatched: dict[str, int | None] = {}  # the change time of each folder beyond the limit of watches
        self._recent_files: dict[str, float] = {}
        self._paths = sqlite3.connect("")  # a temporary file, so that the memory does not grow with the site
        self._paths.execute("CREATE TABLE paths (inode INT, path BLOB, PRIMARY KEY (inode, path)) WITHOUT ROWID")
        self.is_tracking = False

    def close(self) -> None:
        self._watcher.close()
        self._paths.close()

    def start(self, mounted_tree: Path) -> None:
        """Start tracking, if a trial shows that this volume's writes are noticed. Those of a single brick are not."""
        if None in self._index_watches:
            return
        try:
            with tempfile.NamedTemporaryFile(prefix=PROBE_PREFIX, dir=mounted_tree, buffering=0) as probe:
                self._watcher.take_names()
                probe.write(b"probe")
                os.fsync(probe.fileno())
                inodes = self._find_written_inodes(self._watcher.take_names() or set())
                name = Path(probe.name).name
                self.is_tracking = any(
                    entry.name == name and entry.inode() in inodes for entry in scan_folder(self._tree, TOP)
                )
        except OSError:  # a volume that is full or read-only can still be read
            self.is_tracking = False
        if self.is_tracking:
            self._add_folder(TOP)

    def take_paths(self) -> set[str]:
        """Return the paths that may have changed since the last call. A folder stands for everything below it."""
        if not self.is_tracking:
            return {TOP}
        # A file that is written without a break stays in the index, and causes an event only when it leaves.
        being_written = {entry.name for entry in scan_folder(self._brick, _DIRTY_INDEX)}
        events = self._watcher.take_names()
        if events is None:
            self._add_folder(TOP)
            return {TOP}
        paths = {
            join_path(self._folder_by_watch[watch], name) for watch, name in events if watch in self._folder_by_watch
        }
        paths |= {folder for folder, ctime in self._unwatched.items() if self._read_ctime(folder) != ctime}
        paths = {path for path in paths if path not in self._excluded}
        recent_files, now = set(self._recent_files), time.monotonic()
        self._recent_files = {path: at for path, at in self._recent_files.items() if at > now - _RECHECK_SECONDS}
        for path in paths:
            self._add_path(path)
        for inode in self._find_written_inodes(events, being_written):
            rows = self._paths.execute("SELECT path FROM paths WHERE inode = ?", (_to_key(inode),))
            paths.update(os.fsdecode(path) for (path,) in rows)
        return paths | recent_files

    def _find_written_inodes(self, events: set[tuple[int, str]], further_gfids: Iterable[str] = ()) -> set[int]:
        gfids = {name for watch, name in events if watch in self._index_watches}.union(further_gfids)
        statuses = (read_status(self._brick, format_handle_path(gfid)) for gfid in gfids)
        return {status.st_ino for status in statuses if status}

    def _add_path(self, path: str) -> None:
        self._unwatched.pop(path, None)
        status = read_status(self._tree, path)
        if status and S_ISDIR(status.st_mode):
            self._add_folder(path)
        elif status:
            self._add_file(path, status.st_ino)
            if status.st_ctime > time.time() - _RECHECK_SECONDS:
                self._recent_files[path] = time.monotonic()

    def _add_folder(self, folder: str) -> None:
        """Watch a folder and its subfolders. Each is listed only once it is watched, so that no name is missed."""
        watch = self._watcher.add_folder(f"{self._tree}/{folder}")
        if watch is None:
            self._unwatched[folder] = self._read_ctime(folder)
        else:
            self._folder_by_watch[watch] = folder
        for entry in scan_folder(self._tree, folder):
            path = join_path(folder, entry.name)
            if path in self._excluded:
                continue
            if entry.is_dir(follow_symlinks=False):
                self._add_folder(path)
            else:
                self._add_file(path, entry.inode())

    def _add_file(self, path: str, inode: int) -> None:
        self._paths.execute("INSERT OR IGNORE INTO paths VALUES (?, ?)", (_to_key(inode), os.fsencode(path)))

    def _read_ctime(self, folder: str) -> int | None:
        status = read_status(self._tree, folder)
        return status.st_ctime_ns if status else None


def _to_key(inode: int) -> int:
    return inode % (1 << 63)  # SQLite's integers are signed


@contextmanager
def watch_brick(brick: Path, tree: Path, mounted_tree: Path, excluded: Exclusions) -> Iterator[BrickChanges]:
    """Track the changes below ``tree`` during the block. ``mounted_tree`` is the same folder on the volume."""
    with closing(BrickChanges(brick, tree, excluded)) as changes:
        changes.start(mounted_tree)
        yield changes
