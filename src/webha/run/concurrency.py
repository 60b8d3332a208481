"""Background jobs, pauses and time limits on the control machine.

pyinfra works on its hosts in gevent's greenlets. Only this package knows that; the layers use these functions.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any, cast

import gevent
from gevent.lock import RLock

type Job = gevent.Greenlet  # get() waits for the result; value is None until there is one


def sleep(seconds: float) -> None:
    """Pause, while the work on other hosts continues."""
    gevent.sleep(seconds)


def limit_time(seconds: float) -> AbstractContextManager[Any]:
    """Return a context that raises TimeoutError in its block after ``seconds``."""
    return cast("AbstractContextManager[Any]", gevent.Timeout(seconds, TimeoutError(f"not within {seconds:.0f} s")))


def create_mutex() -> AbstractContextManager[Any]:
    """Return a reentrant lock between the hosts' work."""
    return cast("AbstractContextManager[Any]", RLock())


def start_job(call: Callable[[], object], delay_seconds: float = 0) -> Job:
    return gevent.spawn_later(delay_seconds, call) if delay_seconds else gevent.spawn(call)


def wait_for_jobs(jobs: Iterable[Job], seconds: float, count: int | None = None) -> None:
    """Wait at most ``seconds`` until all jobs, or ``count`` of them, have ended."""
    gevent.wait(list(jobs), seconds, count)


def cancel_jobs(jobs: Iterable[Job]) -> None:
    gevent.killall(list(jobs), block=False)


def call_in_parallel[T](calls: Mapping[str, Callable[[], T]]) -> dict[str, T]:
    """Run ``calls`` at the same time, and return their results by name."""
    jobs = {name: start_job(call) for name, call in calls.items()}
    gevent.joinall(list(jobs.values()))  # so that no call is still running when another one's error is raised
    return {name: job.get() for name, job in jobs.items()}
