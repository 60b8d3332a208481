"""pyinfra's command line, each time in a process of its own that has imported everything already: that is most of a
short run's time.

Over the socket whose number is the first argument comes what a run needs: its folder, its words, its standard streams,
and a pipe that is told the run's pid and, in the end, its exit status. ``control.Run`` is the other end.
"""

import json
import os
import signal
import socket
import sys
from contextlib import suppress

from gevent.monkey import get_original
from pyinfra_cli.main import main

import webha.run.context
import webha.run.deploy_lock  # noqa: F401
from tests.unit.fast_pyinfra import quick

fork, waitpid = get_original("os", "fork"), get_original("os", "waitpid")


def serve(number: int, is_concurrent: bool = True) -> dict[str, str]:
    """Return in each run's own process what was asked for; end where nobody asks any more.

    Concurrent runs cost a second fork each, for the process that waits for the run.
    """
    with get_original("socket", "socket")(fileno=number) as asked:
        asked.setblocking(True)  # gevent's at the other end are not
        while True:
            text, streams, _, _ = socket.recv_fds(asked, 65536, 4)
            with suppress(ChildProcessError):  # those that wait for the runs
                while waitpid(-1, 0 if not text else os.WNOHANG)[0]:
                    pass
            if not text:
                sys.exit()
            if not is_concurrent or fork() == 0:
                if (run := fork()) == 0:
                    break
                os.write(streams[-1], f"{run}\n".encode())
                os.write(streams[-1], f"{os.waitstatus_to_exitcode(waitpid(run, 0)[1])}\n".encode())
                if is_concurrent:
                    os._exit(0)
            for one in streams:
                os.close(one)
    os.close(streams.pop())
    for standard, one in enumerate(streams):
        os.dup2(one, standard)
        os.close(one)
    return json.loads(text)


if __name__ == "__main__":
    wanted = serve(int(sys.argv[1]))
    # Whoever runs these tests may ignore signals (nohup), and a child inherits that.
    for ends in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(ends, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.chdir(wanted["folder"])
    os.environ["NODES"] = wanted["nodes"]
    sys.argv = ["pyinfra", *wanted["words"]]
    with quick():
        sys.exit(main())
