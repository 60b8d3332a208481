"""Background threads whose open files cannot hold up other threads."""

import ctypes
import threading
from collections.abc import Callable

_LIBC = ctypes.CDLL(None)
_FIRST_DESCRIPTOR, _LAST_DESCRIPTOR = 3, ctypes.c_uint(-1)
_CLOSE_RANGE_UNSHARE = 2  # close_range(2)


def start_isolated_thread(task: Callable[[], object]) -> None:
    """Run ``task`` with a table of file descriptors of its own. It must not use any that another thread has opened.

    A new process closes the descriptors that it inherits, and closing a file of the volume waits for all bricks. One
    thread's open file would therefore block every other thread that starts a command while the volume stalls.
    """

    def run_task() -> None:
        _LIBC.close_range(_FIRST_DESCRIPTOR, _LAST_DESCRIPTOR, _CLOSE_RANGE_UNSHARE)
        task()

    threading.Thread(target=run_task, daemon=True).start()
