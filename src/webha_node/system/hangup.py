"""Notice that the SSH session which started this program has ended. Without a terminal, sshd sends no signal."""

import select
import sys
import threading
from collections.abc import Callable


def call_on_hangup(action: Callable[[], None]) -> None:
    """Call ``action`` in a thread as soon as nobody reads this process's standard error any more."""

    def wait() -> None:
        poller = select.poll()
        poller.register(sys.stderr, 0)  # errors and hangups are always reported
        poller.poll()
        action()

    threading.Thread(target=wait, daemon=True).start()
