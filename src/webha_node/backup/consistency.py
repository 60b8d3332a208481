"""Consistent snapshots of the database and the files, taken while page requests are paused.

The node that creates the restore point asks the active node to close the page gate. They communicate through file names
in a directory on the volume. Both list the directory, because the docroot's mount caches lookups by name. The request
is ``ID.shut`` and the answer ``ID.ready`` or ``ID.busy``; then follow ``ID.taken`` and the answer ``ID.intime`` or
``ID.late``.

The active node always reopens the gate after one second, or three for a site that all nodes render. A snapshot that was
not finished by then is not consistent and is taken again.
"""

import threading
import time
import uuid
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path

from webha_node.backup import gate
from webha_node.system.sites import FIRST_SITE, add_label
from webha_node.web import proxy

CONTROL_DIR_NAME = ".webha-backup"
MAX_PAUSE_SECONDS = 1.0  # longest time the gate stays closed, including the wait for running requests
# Added for a site that all nodes render. Its pages are slow and many, so one is nearly always running.
SHARED_SITE_EXTRA_SECONDS = 2.0
ANSWER_TIMEOUT_SECONDS = 4.0  # time the active node has to answer
MAX_SNAPSHOT_ATTEMPTS = 8
RETRY_DELAY_SECONDS = 2.0
_PAUSE_ATTEMPT_PREFIX = "database and files could not be saved at the same moment"
_POLL_SECONDS = 0.02


def list_final_messages(output: str) -> list[str]:
    """Return the lines of a program's output, without those about snapshot attempts that were repeated."""
    return [line for line in output.splitlines() if line and not line.startswith(_PAUSE_ATTEMPT_PREFIX)]


def take_consistent_snapshot(
    folder: Path,
    is_active_node: Callable[[], bool],
    take_snapshot: Callable[[], None],
    prepare: Callable[[], None],
    label: str = "",
    *,
    can_retry: bool = True,
) -> str:
    """Take a snapshot while page requests are paused; return "" or the reason why that failed.

    With ``can_retry``, an attempt that takes too long is repeated. ``prepare`` runs before each attempt, while pages
    are still served. If all attempts fail, the snapshot is taken without a pause. ``label`` selects the gate.
    """
    failure = "no attempt was made"
    for attempt in range(MAX_SNAPSHOT_ATTEMPTS if can_retry else 1):
        if attempt:
            time.sleep(RETRY_DELAY_SECONDS)
        prepare()
        failure = (
            _snapshot_with_local_pause(take_snapshot, label)
            if is_active_node()
            else _snapshot_with_remote_pause(folder, take_snapshot, _get_pause_limit(label))
        )
        if not failure:
            return ""
        print(f"{_PAUSE_ATTEMPT_PREFIX}: {failure}", flush=True)
    prepare()
    take_snapshot()
    return failure


def _get_pause_limit(label: str) -> float:
    is_shared = add_label(Path(proxy.CHECK_PAGE), label or FIRST_SITE).exists()
    return MAX_PAUSE_SECONDS + (SHARED_SITE_EXTRA_SECONDS if is_shared else 0)


def _close_gate(limit: float, label: str) -> gate.ClosedGate | None:
    """Close the gate, unless the running requests would leave too little of ``limit`` for the snapshot."""
    return gate.close_gate(limit - MAX_PAUSE_SECONDS / 2, label)


def _snapshot_with_local_pause(take_snapshot: Callable[[], None], label: str) -> str:
    limit = _get_pause_limit(label)
    closed_gate = _close_gate(limit, label)
    if closed_gate is None:
        return "a request to the site did not finish in time"
    with _reopen_gate_in_time(closed_gate, limit):
        take_snapshot()
        elapsed = time.monotonic() - closed_gate.closed_at
    if elapsed < limit:
        return ""
    return f"the snapshot took {elapsed:.1f} s, but requests are paused for at most {limit:.0f} s"


@contextmanager
def _reopen_gate_in_time(closed_gate: gate.ClosedGate, limit: float) -> Generator[None]:
    """Reopen the gate when the block ends, or after ``limit`` seconds at the latest.

    The timer covers the case that this program hangs, for example on a volume that does not respond.
    """
    timer = threading.Timer(max(0.0, closed_gate.closed_at + limit - time.monotonic()), closed_gate.open)
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
        closed_gate.open()


def _snapshot_with_remote_pause(folder: Path, take_snapshot: Callable[[], None], limit: float) -> str:
    request_id = uuid.uuid4().hex[:12]
    try:
        (folder / f"{request_id}.shut").touch()
        drain_seconds = proxy.DRAIN_TIMEOUT_SECONDS + limit if Path(proxy.ADMIN_SOCKET).exists() else 0
        answer = _wait_for_answer(folder, request_id, ("ready", "busy"), drain_seconds)
        if answer == "busy":
            return "a request to the site did not finish in time"
        if answer is None:
            return "the active node did not answer when asked to pause the site"
        started_at = time.monotonic()
        take_snapshot()
        elapsed = time.monotonic() - started_at
        (folder / f"{request_id}.taken").touch()
        if _wait_for_answer(folder, request_id, ("late", "intime")) == "intime":
            return ""
        return (
            f"the snapshot took longer than the {limit:.0f} s for which requests may be paused, "
            f"{elapsed:.1f} s of it on this node"
        )
    finally:
        for path in folder.glob(f"{request_id}.*"):
            path.unlink(missing_ok=True)


def _wait_for_answer(
    folder: Path, request_id: str, expected_answers: tuple[str, ...], extra_seconds: float = 0
) -> str | None:
    end = time.monotonic() + ANSWER_TIMEOUT_SECONDS + extra_seconds
    while time.monotonic() < end:
        file_names = {entry.name for entry in folder.iterdir()}
        for answer in expected_answers:
            if f"{request_id}.{answer}" in file_names:
                return answer
        time.sleep(_POLL_SECONDS)
    return None


def answer_pause_requests(
    folder: Path, answered_ids: set[str], is_active_node: Callable[[], bool], label: str = ""
) -> None:
    """Pause page requests on the active node whenever the node that makes a backup asks for it.

    ``answered_ids`` holds the requests that were already handled and is updated. A pause counts only if this node still
    has the virtual IP at its end.
    """
    for path in sorted(folder.glob("*.shut")):
        request_id = path.stem
        if request_id in answered_ids:
            continue
        answered_ids.add(request_id)
        limit = _get_pause_limit(label)
        closed_gate = _close_gate(limit, label)
        if closed_gate is None:
            (folder / f"{request_id}.busy").touch()
            continue
        taken = False
        with _reopen_gate_in_time(closed_gate, limit):
            (folder / f"{request_id}.ready").touch()
            while not taken and time.monotonic() < closed_gate.closed_at + limit:
                taken = f"{request_id}.taken" in {entry.name for entry in folder.iterdir()}
                time.sleep(0.0 if taken else _POLL_SECONDS)
            elapsed = time.monotonic() - closed_gate.closed_at
            # Requests on another node bypass this gate
            in_time = taken and elapsed < limit and is_active_node()
        print(
            f"pages waited {min(elapsed, limit):.2f} s for a restore point"
            + ("" if in_time else ", which was not finished in that time")
        )
        (folder / f"{request_id}.{'intime' if in_time else 'late'}").touch()
