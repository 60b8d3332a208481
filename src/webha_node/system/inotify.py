"""The names that appear or disappear in folders, from inotify(7)."""

import ctypes
import os
import struct
import threading
from contextlib import suppress
from pathlib import Path

_LIBC = ctypes.CDLL(None, use_errno=True)
_MAX_WATCHES_FILE = Path("/proc/sys/fs/inotify/max_user_watches")
_NAME_EVENTS = 0x40 | 0x80 | 0x100 | 0x200  # IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE, IN_DELETE
_WATCH_OPTIONS = 0x1000000 | 0x2000000  # IN_ONLYDIR, IN_DONT_FOLLOW
_QUEUE_OVERFLOW = 0x4000
_EVENT_HEADER = struct.Struct("iIII")  # the watch, the kind of event, a cookie, and the length of the name
_READ_INTERVAL_SECONDS = 0.5  # the kernel's queue holds 16,384 events
_MAX_NAMES = 100_000


class NameWatcher:
    """An inotify instance, and a thread that collects its events until :meth:`close`."""

    def __init__(self) -> None:
        self._descriptor: int = _LIBC.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._max_watches = int(_MAX_WATCHES_FILE.read_text()) * 3 // 4  # root's other programs need some too
        self._names: set[tuple[int, str]] = set()
        self._has_lost_events = False
        self._lock, self._closed = threading.Lock(), threading.Event()
        self._thread = threading.Thread(target=self._collect_until_closed, daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._closed.set()
        self._thread.join()
        if self._descriptor >= 0:
            os.close(self._descriptor)

    def add_folder(self, folder: str | Path) -> int | None:
        """Watch a folder, and return the number of its watch. Return None if that is not possible."""
        watch: int = _LIBC.inotify_add_watch(self._descriptor, os.fsencode(folder), _NAME_EVENTS | _WATCH_OPTIONS)
        if watch > self._max_watches:  # they are numbered in sequence, and a watched folder keeps its number
            _LIBC.inotify_rm_watch(self._descriptor, watch)
            self._read_pending_events()
            return None
        return watch if watch >= 0 else None

    def take_names(self) -> set[tuple[int, str]] | None:
        """Return the watch and the name of each event since the last call, or None if there were too many."""
        with self._lock:
            self._read_events()
            names = None if self._has_lost_events else self._names
            self._names, self._has_lost_events = set(), False
        return names

    def _collect_until_closed(self) -> None:
        while not self._closed.wait(_READ_INTERVAL_SECONDS):
            self._read_pending_events()

    def _read_pending_events(self) -> None:
        with self._lock:
            self._read_events()

    def _read_events(self) -> None:
        with suppress(BlockingIOError):
            while self._descriptor >= 0:
                events, offset = os.read(self._descriptor, 1 << 16), 0
                while offset < len(events):
                    watch, kind, _, length = _EVENT_HEADER.unpack_from(events, offset)
                    offset += _EVENT_HEADER.size + length
                    if kind & _QUEUE_OVERFLOW or len(self._names) >= _MAX_NAMES:
                        self._has_lost_events = True
                    elif length:
                        self._names.add((watch, os.fsdecode(events[offset - length : offset].rstrip(b"\0"))))
