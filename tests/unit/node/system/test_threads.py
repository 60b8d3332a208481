"""An open file or a stuck process of one thread holds up no other."""

import subprocess
import sys

# In a process of its own, because gevent turns this one's threads into greenlets.
LIST_INHERITED_FILES = """
import os, sys, threading
from webha_node.system.threads import start_isolated_thread

opened = threading.Event()

def hold_file():
    os.set_inheritable(os.open(sys.argv[1], os.O_CREAT), True)
    opened.set()
    threading.Event().wait()

start_isolated_thread(hold_file)
opened.wait()
os.system("ls -l /proc/self/fd/")
"""
RUN_UNKILLABLE_COMMAND = """
import subprocess
from webha_node.system.commands import run

survivors = []
subprocess.Popen.kill = lambda process: survivors.append(process)
print(run("sleep", "600", seconds=0.1).returncode, survivors[0].poll())
survivors[0].terminate()
"""


def test_file_of_an_isolated_thread_is_not_inherited_by_other_threads_commands(tmp_path):
    listing = subprocess.check_output([sys.executable, "-c", LIST_INHERITED_FILES, tmp_path / "heartbeat"], text=True)
    assert (tmp_path / "heartbeat").exists()
    assert "/fd" in listing
    assert "heartbeat" not in listing


def test_command_that_cannot_be_killed_still_times_out():
    assert subprocess.check_output([sys.executable, "-c", RUN_UNKILLABLE_COMMAND], text=True) == "124 None\n"
