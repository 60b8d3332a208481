"""Tell Apache whether it may read the local brick (decision 0049). This runs in webha-ready.

The brick must run, receive all nodes' writes, and lack nothing according to the other nodes. A heartbeat that stops is
no sign of a fault here, because its node may be down. A heartbeat that reaches the volume but not this brick is one.
"""

import os
import select
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from webha_node.gluster import counters, former_port, verification

POLL_SECONDS = 1.0
RECONNECT_SECONDS = 4.0  # a Gluster client tries to reconnect every three seconds
_WRITE_DELAY_SECONDS = 0.2  # a write does not reach all bricks at the same instant


@dataclass
class BrickWatcher:
    """The two loops that maintain the marker. Only :meth:`probe_forever` uses the mount, which may hang."""

    name: str
    nodes: Iterable[str]
    volume: str
    brick: Path
    mount: Path
    heartbeat_seconds: float  # the usual time between two heartbeats of a node
    interrupted_at: float = 0.0  # when the brick was last seen to be down or cut off
    # The heartbeats from before that. Their times prove nothing, because the node may boot with its clock behind.
    outdated_heartbeats: Sequence[verification.Heartbeat] = ()

    def record_interruption(self, at: float) -> None:
        self.interrupted_at = at
        remove_marker()
        with suppress(OSError):
            self.outdated_heartbeats = verification.read_heartbeats(self.brick)

    def is_complete(self) -> bool:
        """Return True if another node has confirmed since the last interruption that the brick lacks nothing."""
        doubts = (verification.DOUBT_MARKER_PATH, verification.UNFILLED_MARKER_PATH, counters.OUTDATED_MARKER_PATH)
        if any(path.exists() for path in doubts):
            return False
        heartbeats = [beat for beat in verification.read_heartbeats(self.brick) if beat not in self.outdated_heartbeats]
        recently = time.time() - verification.MAX_REPORT_AGE_SECONDS
        since = max(recently, self.interrupted_at + RECONNECT_SECONDS)
        return not verification.describe_copy_problem(self.name, heartbeats, since)

    def update_marker(self) -> None:
        if not self.is_complete():
            remove_marker()
        elif not verification.COMPLETE_MARKER_PATH.exists():
            verification.COMPLETE_MARKER_PATH.touch()
            print("uploads are read from the local brick", flush=True)

    def follow_brick_process(self, pid: int) -> None:
        """Keep the marker current, and remove it the moment that the process ends. Raises OSError."""
        process = os.pidfd_open(pid)
        try:
            while not select.select([process], [], [], POLL_SECONDS)[0]:
                self.update_marker()
        finally:
            os.close(process)
            remove_marker()

    def mark_forever(self) -> None:
        while True:
            with suppress(OSError):
                if process := former_port.find_brick_process(self.volume):
                    self.record_interruption(max(self.interrupted_at, process.started_at))
                    self.follow_brick_process(process.pid)
            remove_marker()
            time.sleep(POLL_SECONDS)

    def has_missed_heartbeat(self, node: str) -> bool:
        """Return True if the volume has a newer heartbeat of ``node`` than the brick, or has lost its quorum."""
        name = f"{verification.HEARTBEAT_PREFIX}{node}"
        try:
            if 0 <= time.time() - (self.brick / name).stat().st_mtime < self.heartbeat_seconds:
                return False
            on_brick = (self.brick / name).read_bytes()
            if (self.mount / name).read_bytes() == on_brick:
                return False
            time.sleep(_WRITE_DELAY_SECONDS)
            return (self.brick / name).read_bytes() == on_brick
        except OSError:
            return os.path.lexists(self.brick / name)

    def probe_forever(self) -> None:
        while True:
            if any(map(self.has_missed_heartbeat, self.nodes)):
                self.record_interruption(time.time())
            time.sleep(POLL_SECONDS)


def remove_marker() -> None:
    with suppress(FileNotFoundError):
        verification.COMPLETE_MARKER_PATH.unlink()
        print("uploads are read through the mount, because the local brick may be out of date", flush=True)
