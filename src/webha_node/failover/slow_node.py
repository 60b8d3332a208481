"""Detection of a node that answers so slowly that every write to the volume waits for it.

Gluster's client times each of its requests to each brick. While this node's own writes are slow, those times show which
node they wait for, whether that lacks CPU time or has a slow disk or network (decision 0037).
"""

import re
import time
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

SLOW_WRITE_SECONDS = 0.5  # thirty times a usual synced write
SLOW_RESPONSE_SECONDS, SLOW_RESPONSE_FACTOR = 0.04, 5  # the factor compares with the next slowest node
HEALTHY_RESPONSE_SECONDS = 0.25  # the limit for all other nodes
ROUND_SECONDS, AVERAGED_ROUNDS = 2.0, 10
SECONDS_TO_CLEAR = 7.0
# Every brick gets these requests. Locks are left out, because they wait for other clients.
_LATENCY_PATTERN = re.compile(r"latency\.(LOOKUP|OPEN|WRITE|FSYNC|FXATTROP|FTRUNCATE) = \S+ CNT:(\d+) TOTAL:(\d+)")


def read_profiles(root: str) -> dict[str, str]:
    """Return the client's statistics since the last call, by the node of each brick. Raises OSError."""
    meta = Path(root, ".meta")
    profiles = {}
    for client in (meta / "graphs/active").glob("*-client-*"):
        profiles[(client / "options/remote-host").read_text().strip()] = (client / "profile").read_text()
    if not any(map(_LATENCY_PATTERN.search, profiles.values())):
        (meta / "measure_latency").write_text("1\n")  # a change of the volume's options turns it off
    return profiles


def compute_response_time(profiles: Iterable[str]) -> float | None:
    """Return the mean seconds of a brick's slowest kind of request, or None if it has answered none."""
    counts, nanoseconds = Counter[str](), Counter[str]()
    for kind, count, total in _LATENCY_PATTERN.findall("\n".join(profiles)):
        counts[kind] += int(count)
        nanoseconds[kind] += int(total)
    return max((nanoseconds[kind] / count / 1e9 for kind, count in counts.items() if count), default=None)


def find_outlier(responses: Mapping[str, float | None]) -> str | None:
    """Return the one node that answered far slower than all others, or None."""
    ranked = sorted(((seconds, name) for name, seconds in responses.items() if seconds is not None), reverse=True)
    if len(ranked) <= 1:
        return None
    (slowest, name), (next_slowest, _) = ranked[:2]
    is_alone = next_slowest <= HEALTHY_RESPONSE_SECONDS and slowest >= SLOW_RESPONSE_FACTOR * next_slowest
    return name if is_alone and slowest >= SLOW_RESPONSE_SECONDS else None


class SlowNodeTracker:
    """The node that has been the outlier, with at most brief interruptions."""

    def __init__(self) -> None:
        self.outliers: dict[str, float] = {}  # at most one node, with the time at which it became the outlier
        self._last_seen = 0.0

    def record_round(self, outlier: str | None, now: float) -> None:
        if outlier in self.outliers:
            self._last_seen = now
        elif outlier or (self.outliers and now - self._last_seen > SECONDS_TO_CLEAR):
            self.outliers, self._last_seen = {outlier: now} if outlier else {}, now
            print(f"writes wait for {outlier}" if outlier else "writes no longer wait for one node", flush=True)

    def watch_forever(self, root: str, nodes: Collection[str], is_volume_slow: Callable[[], bool]) -> None:
        rounds = deque[dict[str, str]](maxlen=AVERAGED_ROUNDS)
        while True:
            profiles = {}
            if is_volume_slow():
                with suppress(OSError):
                    profiles = read_profiles(root)
            # The first statistics also cover all the time in which writes were fast.
            rounds.append(profiles if any(rounds) else dict.fromkeys(profiles, ""))
            responses = {name: compute_response_time(earlier.get(name, "") for earlier in rounds) for name in nodes}
            self.record_round(find_outlier(responses) if profiles else None, time.monotonic())
            time.sleep(ROUND_SECONDS)
