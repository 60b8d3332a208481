"""Questions to the other nodes, which travel as files on the volume, because nodes cannot log in to each other.

The asking node writes ``ID.NODE.question``. The docroot keeper of NODE sees it on its brick, and starts a worker. The
worker renames it to ``ID.NODE.taken``, keeps that file locked while it lives, and writes ``ID.NODE.answer``. No name is
used twice, and readers list the folder, because the mount caches lookups by name.
"""

import fcntl
import json
import math
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from webha_node.system.refusal import ChangeError

START_TIMEOUT_SECONDS = 30.0  # the docroot keeper pauses for ten seconds between two of its processes
_POLL_SECONDS, _MAX_POLL_SECONDS = 0.1, 5.0
_ABANDONED_SECONDS = 3 * 86400


class Answers(NamedTuple):
    """The result of each node that has answered, and the reason of each node that has not."""

    results: dict[str, Any]
    failures: dict[str, str]


def ask_nodes(
    folder: Path, job: str, arguments_by_node: Mapping[str, Mapping[str, Any]], timeout: float = math.inf
) -> Answers:
    """Have nodes run a job of :mod:`webha_node.bricks.worker`, and wait while they work. Raises OSError."""
    answers, started_at = Answers({}, {}), time.monotonic()
    with reserve_prefix(folder) as prefix:
        for node, arguments in arguments_by_node.items():
            write_message(folder / f"{prefix}.{node}.question", {"job": job, "arguments": arguments})
        while waiting := arguments_by_node.keys() - answers.results.keys() - answers.failures.keys():
            elapsed = time.monotonic() - started_at
            time.sleep(min(max(_POLL_SECONDS, elapsed / 20), _MAX_POLL_SECONDS))
            is_late = elapsed > START_TIMEOUT_SECONDS
            lost = [node for node in waiting if is_late and not _is_locked(folder / f"{prefix}.{node}.taken")]
            paths = set(folder.iterdir())
            for node in waiting:
                if (path := folder / f"{prefix}.{node}.answer") in paths:
                    has_succeeded, value = json.loads(path.read_bytes())
                    (answers.results if has_succeeded else answers.failures)[node] = value
                elif node in lost or elapsed > timeout:
                    answers.failures[node] = "it did not answer"
    return answers


def answer_question(question: Path, run_job: Callable[[str, dict[str, Any]], object]) -> None:
    """Run the job in the file ``question``, and write its result or its error. Raises OSError."""
    with question.open("r+b") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        message = json.load(file)
        question.rename(question.with_suffix(".taken"))
        try:
            answer = True, run_job(message["job"], message["arguments"])
        except (OSError, ChangeError) as error:
            answer = False, str(error)
        write_message(question.with_suffix(".answer"), answer)


def write_message(path: Path, content: object) -> None:
    """Write JSON to a new file, which appears only when it is complete."""
    partial = path.with_name(f"{path.name}.part")
    partial.write_text(json.dumps(content), encoding="utf-8")
    partial.rename(path)


@contextmanager
def reserve_prefix(folder: Path) -> Iterator[str]:
    """Yield a new prefix for files in ``folder``, and remove those files afterwards."""
    folder.mkdir(mode=0o700, exist_ok=True)
    prefix = f"job-{uuid.uuid4().hex[:12]}"
    try:
        yield prefix
    finally:
        with suppress(OSError):
            for path in folder.glob(f"{prefix}.*"):
                _remove_entry(path)


def remove_abandoned_files(folder: Path) -> None:
    for path in folder.glob("job-*"):
        with suppress(OSError):
            if path.stat().st_mtime < time.time() - _ABANDONED_SECONDS:
                _remove_entry(path)


@contextmanager
def hold_lock(folder: Path, name: str, options: int = 0) -> Iterator[None]:
    """Hold a lock that all nodes share. With LOCK_NB, raise BlockingIOError if another process holds it."""
    folder.mkdir(mode=0o700, exist_ok=True)
    with (folder / f"{name}.lock").open("a") as file:
        fcntl.lockf(file, fcntl.LOCK_EX | options)
        yield


def _remove_entry(path: Path) -> None:
    if path.is_dir():
        path.rmdir()
    else:
        path.unlink(missing_ok=True)


def _is_locked(path: Path) -> bool:
    try:
        with path.open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError | PermissionError)
    return False
