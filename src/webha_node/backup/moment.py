"""Consistent snapshots of the database and the files, taken while page requests are paused.

The node that creates the restore point asks the active node to close the page gate. They communicate through file names
in a directory on the volume. Both list the directory, because the docroot's mount caches lookups by name. The request
is ``ID.shut`` and the answer ``ID.ready`` or ``ID.busy``; then follow ``ID.taken`` and the answer ``ID.intime`` or
``ID.late``.

The active node always reopens the gate after one second. A snapshot that was not finished by then is not consistent and
is taken again.
"""

import threading
import time
import uuid
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path

from webha_node.backup import gate

FOLDER = ".webha-backup"
SHUT = 1.0  # longest time the gate stays closed, including the wait for running requests
ANSWER = 4.0  # time the active node has to answer
ATTEMPTS = 8
AGAIN = 2.0
_STEP = 0.02


def take(folder: Path, is_active_node: Callable[[], bool], take_snapshot: Callable[[], None], discard_snapshot: Callable[[], None]) -> str:
    """Take a snapshot while page requests are paused; return "" or the reason why that failed.

    An attempt that takes too long is repeated. ``discard_snapshot`` cleans up after each failed attempt, while pages
    are served again. If all attempts fail, the snapshot is taken without a pause.
    """
    failure = "no attempt was made"
    for attempt in range(ATTEMPTS):
        if attempt:
            time.sleep(AGAIN)
        failure = _alone(take_snapshot) if is_active_node() else _ask_holder(folder, take_snapshot)
        if not failure:
            return ""
        print(f"database and files could not be saved at the same moment: {failure}", flush=True)
        discard_snapshot()
    take_snapshot()
    return failure


def _alone(take_snapshot: Callable[[], None]) -> str:
    closed_gate = gate.shut(SHUT / 2)
    if closed_gate is None:
        return "a request to the site did not finish in time"
    with _opened_in_time(closed_gate):
        take_snapshot()
        elapsed = time.monotonic() - closed_gate.since
    return "" if elapsed < SHUT else f"it took {elapsed:.1f} s, but pages wait for {SHUT:.0f} s at most"


@contextmanager
def _opened_in_time(closed_gate: gate.Gate) -> Generator[None]:
    """Reopen the gate when the block ends, or after one second at the latest.

    The timer covers the case that this program hangs, for example on a volume that does not respond.
    """
    timer = threading.Timer(max(0.0, closed_gate.since + SHUT - time.monotonic()), closed_gate.open)
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
        closed_gate.open()


def _ask_holder(folder: Path, take_snapshot: Callable[[], None]) -> str:
    request_id = uuid.uuid4().hex[:12]
    try:
        (folder / f"{request_id}.shut").touch()
        answer = _wait_for_answer(folder, request_id, ("ready", "busy"))
        if answer == "busy":
            return "a request to the site did not finish in time"
        if answer is None:
            return "the holder of the virtual IP did not answer"
        started_at = time.monotonic()
        take_snapshot()
        elapsed = time.monotonic() - started_at
        (folder / f"{request_id}.taken").touch()
        answer = _wait_for_answer(folder, request_id, ("late", "intime"))
        return (
            ""
            if answer == "intime"
            else f"it took longer than the {SHUT:.0f} s that pages wait at most, {elapsed:.1f} s of them here"
        )
    finally:
        for path in folder.glob(f"{request_id}.*"):
            path.unlink(missing_ok=True)


def _wait_for_answer(folder: Path, request_id: str, expected_answers: tuple[str, ...]) -> str | None:
    end = time.monotonic() + ANSWER
    while time.monotonic() < end:
        file_names = {entry.name for entry in folder.iterdir()}
        for answer in expected_answers:
            if f"{request_id}.{answer}" in file_names:
                return answer
        time.sleep(_STEP)
    return None


def serve(folder: Path, answered_ids: set[str], is_active_node: Callable[[], bool]) -> None:
    """Pause page requests on the active node whenever the node that makes a backup asks for it.

    ``answered_ids`` holds the requests that were already handled and is updated. A pause counts only if this node still
    has the virtual IP at its end.
    """
    for path in sorted(folder.glob("*.shut")):
        request_id = path.stem
        if request_id in answered_ids:
            continue
        answered_ids.add(request_id)
        closed_gate = gate.shut(SHUT / 2)
        if closed_gate is None:
            (folder / f"{request_id}.busy").touch()
            continue
        taken = False
        with _opened_in_time(closed_gate):
            (folder / f"{request_id}.ready").touch()
            while not taken and time.monotonic() < closed_gate.since + SHUT:
                taken = f"{request_id}.taken" in {entry.name for entry in folder.iterdir()}
                time.sleep(0.0 if taken else _STEP)
            elapsed = time.monotonic() - closed_gate.since
            in_time = taken and elapsed < SHUT and is_active_node()  # requests on another node bypass this gate
        print(
            f"pages waited {min(elapsed, SHUT):.2f} s for a restore point"
            + ("" if in_time else ", which was not finished in that time")
        )
        (folder / f"{request_id}.{'intime' if in_time else 'late'}").touch()
