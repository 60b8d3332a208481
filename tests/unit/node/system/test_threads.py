"""An open file or a stuck process of one thread holds up no other."""

import os
import queue
import subprocess
import threading

from webha_node.system import commands, threads


def test_file_of_an_isolated_thread_is_not_inherited_by_other_threads_commands(tmp_path):
    opened, done, path = queue.Queue(), threading.Event(), tmp_path / "heartbeat"

    def hold_file():
        with path.open("w") as file:
            os.set_inheritable(file.fileno(), True)
            opened.put(file.fileno())
            done.wait(60)

    threads.start_isolated_thread(hold_file)
    opened.get(timeout=60)
    listing = subprocess.run(
        ["ls", "-l", "/proc/self/fd/"], close_fds=False, capture_output=True, text=True, check=True
    )
    done.set()
    assert str(path) not in listing.stdout


def test_command_that_cannot_be_killed_still_times_out(monkeypatch):
    survivors = []
    monkeypatch.setattr(subprocess.Popen, "kill", lambda process: survivors.extend([process]))
    try:
        assert commands.run("sleep", "600", seconds=0.1).returncode == commands.EXIT_TIMED_OUT
        assert survivors[0].poll() is None
    finally:
        survivors[0].terminate()
        survivors[0].wait()
