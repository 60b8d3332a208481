"""An isolated node keeps serving at its own address, although Apache is a process of pacemaker.service."""

import os
import subprocess

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import self_isolation

# systemctl(1), kill: --kill-whom= "If omitted, defaults to all".
SYSTEMCTL = """case "$*" in
  is-active*) printf 'deactivating\\ndeactivating\\n';;
  kill*--kill-whom=main*pacemaker.service) kill -KILL {main};;
  kill*pacemaker.service) kill -KILL {main} {apache};;
esac"""


@pytest.fixture
def processes():
    """Pacemaker's main process, and an Apache that it started."""
    both = [subprocess.Popen(["sleep", "60"]) for _ in range(2)]
    yield both
    for process in both:
        process.kill()
        process.wait()


def test_apache_keeps_running_when_a_node_kills_its_hung_pacemaker_to_leave_the_cluster(
    tmp_path, monkeypatch, processes
):
    main, apache = processes
    fake_program(tmp_path, "systemctl", SYSTEMCTL.format(main=main.pid, apache=apache.pid))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(self_isolation, "POLL_SECONDS", 0.01)
    self_isolation.stop_cluster_daemons()
    assert main.wait(timeout=5) != 0
    assert apache.poll() is None
