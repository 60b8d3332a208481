"""Notice that the brick has gone back in time, as after a revert to a snapshot, and keep it offline.

Each brick stores a counter that grows every few seconds, and the highest counters that it has seen of the other bricks.
A counter is on disk before the heartbeat announces it. So if another node knows a higher value than the brick itself,
the brick has lost data that was on its disk. Gluster would trust such a brick, and bring its deleted files back.
"""

import json
import time
from collections.abc import Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from webha_node.gluster import peers, verification
from webha_node.system import files
from webha_node.system.commands import capture_stdout, run
from webha_node.system.hints import TaskHint

OUTDATED_MARKER_PATH = Path("/var/lib/webha/gluster-outdated")  # glusterd does not start while this exists
RELEASED_MARKER_PATH = Path("/var/lib/webha/gluster-released")  # the outdated brick runs, and a repair is unfinished
COUNTERS_NAME = f"{verification.BRICK_STATE_DIR}/counters.json"
# A link to that file. glusterd hands it to the other nodes as the volfile "gluster/webha", even without quorum
# (glusterd-handshake.c, build_volfile_path).
PUBLISHED_PATH, _VOLFILE_ID = Path("/var/lib/glusterd/webha/webha-server.vol"), "gluster/webha"
_GLUSTER_PROCESSES = ("-U0", "--ns", "1", "--nslist", "pid", "-x", "glusterfsd?")  # not those of containers


def read_counters(brick: Path) -> dict[str, int]:
    with suppress(OSError):
        return _parse_counters((brick / COUNTERS_NAME).read_text(encoding="utf-8", errors="replace"))
    return {}


def is_outdated(name: str, own: Mapping[str, int], reported: Iterable[Mapping[str, int]]) -> bool:
    """Return True if another node has seen a later state of the brick. A brick without a counter is new."""
    return name in own and any(counters.get(name, 0) > own[name] for counters in reported)


def advance_counters(name: str, own: Mapping[str, int], reported: Iterable[Mapping[str, int]]) -> dict[str, int]:
    """Return the next counters. A new brick starts at the current time, which is ahead of its predecessor's counter."""
    highest = {name: int(time.time()), **own}
    for counters in reported:
        highest |= {node: max(value, highest.get(node, 0)) for node, value in counters.items()}
    return highest | {name: highest[name] + 1}


class CounterKeeper:
    """Advances the counter whenever a new heartbeat arrives, so that a brick that is cut off cannot catch up."""

    def __init__(self, name: str, brick: Path, root: str) -> None:
        self.name, self.brick, self.root = name, brick, root
        # This brick's own counter is announced only once it is known to be on disk.
        self.announced = {node: value for node, value in read_counters(brick).items() if node != name}
        self._last_reports: dict[str, float] | None = None

    def check_and_advance(self) -> None:
        """Stop Gluster if the heartbeats show that the brick is outdated, and otherwise count on. Raises OSError."""
        if OUTDATED_MARKER_PATH.exists():
            if capture_stdout("pgrep", *_GLUSTER_PROCESSES) and OUTDATED_MARKER_PATH.exists():
                stop_gluster(self.root)
            return
        heartbeats = [beat for beat in verification.read_heartbeats(self.brick) if beat.node != self.name]
        own, reported = read_counters(self.brick), [beat.counters for beat in heartbeats]
        if is_outdated(self.name, own, reported):
            try:
                _mark_outdated()
            finally:  # the disk may be full
                stop_gluster(self.root)
            return
        earlier, self._last_reports = self._last_reports, {beat.node: beat.counted_at for beat in heartbeats}
        if earlier is not None and any(at not in (0, earlier.get(node)) for node, at in self._last_reports.items()):
            self._store(advance_counters(self.name, own, reported))

    def _store(self, counters: Mapping[str, int]) -> None:
        path = self.brick / COUNTERS_NAME
        path.parent.mkdir(mode=0o700, exist_ok=True)
        files.write_atomically(path, json.dumps(counters))
        self.announced = dict(counters)
        if not PUBLISHED_PATH.exists():
            PUBLISHED_PATH.parent.mkdir(exist_ok=True)
            PUBLISHED_PATH.unlink(missing_ok=True)
            PUBLISHED_PATH.symlink_to(path)


def check_with_peers(name: str, brick: Path, nodes: Collection[str]) -> None:
    """Ask the running nodes about this brick before glusterd starts it. The heartbeats cover those that start later."""
    if name not in read_counters(brick):
        return
    with ThreadPoolExecutor() as pool:
        reported = list(pool.map(_fetch_counters, set(nodes) - {name}))
    # Read the own counter last: the brick outlives a restart of glusterd, and counts on while the others answer.
    if is_outdated(name, read_counters(brick), reported):
        _mark_outdated()


def stop_gluster(root: str) -> None:
    """Take the brick offline, and unmount the volume, whose client may have cached the old files."""
    kill_command = ("pkill", "-KILL", *_GLUSTER_PROCESSES)
    run(*kill_command)
    run("systemctl", "stop", "glusterd.service", seconds=120)
    run(*kill_command)  # glusterd may have started one again
    while run("umount", "--lazy", "--no-canonicalize", root).returncode == 0:
        pass


def release_brick(brick: Path) -> None:
    """Let glusterd start again. The brick then gets a new counter."""
    (brick / COUNTERS_NAME).unlink(missing_ok=True)
    files.sync_file_system(brick)
    OUTDATED_MARKER_PATH.unlink(missing_ok=True)
    files.sync_folder(OUTDATED_MARKER_PATH.parent)


def _mark_outdated() -> None:
    verification.COMPLETE_MARKER_PATH.unlink(missing_ok=True)
    files.write_atomically(OUTDATED_MARKER_PATH, "")
    print(f"this node's brick has gone back in time, so Gluster stays off: run {TaskHint('repair')}", flush=True)


def _fetch_counters(node: str) -> dict[str, int]:
    return _parse_counters(peers.query_glusterd(node, "system::", "getspec", _VOLFILE_ID))


def _parse_counters(text: str) -> dict[str, int]:
    try:
        return {node: int(value) for node, value in json.loads(text).items()}
    except (ValueError, TypeError, AttributeError):
        return {}
