"""A fork server for pyinfra's command line, which saves each run the time for imports.

The first argument is the file descriptor of a socket. A request on it carries the run's folder, arguments and standard
streams, and a pipe that receives the run's pid and later its exit status. ``control.Run`` is the client.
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
from tests.unit.fast_pyinfra import speed_up_pyinfra

fork, waitpid = get_original("os", "fork"), get_original("os", "waitpid")


def serve(number: int, is_concurrent: bool = True) -> dict[str, str]:
    """Fork for each request and return the request in the child. Exit when the client closes the socket.

    Concurrent runs cost a second fork each, for the process that waits for the run.
    """
    with get_original("socket", "socket")(fileno=number) as connection:
        connection.setblocking(True)  # gevent's sockets are non-blocking
        while True:
            text, streams, _, _ = socket.recv_fds(connection, 65536, 4)
            with suppress(ChildProcessError):  # reap the processes that waited for runs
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
            for stream in streams:
                os.close(stream)
    os.close(streams.pop())
    for standard, stream in enumerate(streams):
        os.dup2(stream, standard)
        os.close(stream)
    return json.loads(text)


if __name__ == "__main__":
    request = serve(int(sys.argv[1]))
    # The process that runs these tests may ignore signals (nohup), and a child inherits that.
    for signal_number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(signal_number, signal.SIG_DFL)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.chdir(request["folder"])
    os.environ["NODES"] = request["nodes"]
    sys.argv = ["pyinfra", *request["words"]]
    with speed_up_pyinfra():
        sys.exit(main())
