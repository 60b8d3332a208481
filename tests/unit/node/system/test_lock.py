"""The cluster's lock as a program on a node holds it, and as other processes see it."""

import os
import subprocess
import sys
import time
from base64 import b64encode
from pathlib import Path
from shutil import which

import pytest
from gevent.monkey import get_original

from tests.unit.stubs import ROOT, fake_program
from webha.lock import state
from webha_node.system import lock

HOLD_LOCK_SCRIPT = """
import sys
from pathlib import Path
from webha_node.system import lock
lock.LOCK_PATH = Path(sys.argv[1])
with lock.hold_node_lock("upgrades", "security updates"):
    sys.stdin.readline()
"""


@pytest.fixture(autouse=True)
def lock_dir(tmp_path, monkeypatch):
    monkeypatch.setattr(lock, "LOCK_PATH", tmp_path / "webha/lock")
    monkeypatch.setattr(os, "close", get_original("os", "close"))  # gevent's, which no node has, closes later
    return tmp_path / "webha"


@pytest.fixture
def locking_process():
    """Another program that holds the lock, until it is killed or its input ends."""
    command = [sys.executable, "-c", HOLD_LOCK_SCRIPT, str(lock.LOCK_PATH)]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, env={"PYTHONPATH": f"{ROOT}/src"})
    deadline = time.monotonic() + 60
    while not lock.LOCK_PATH.exists():
        assert process.poll() is None
        assert time.monotonic() < deadline
        time.sleep(0.05)
    yield process
    process.kill()
    process.wait()


def test_node_lock_can_be_taken_when_free_and_unlocking_removes_its_directory(lock_dir):
    assert lock.describe_current_holder() is None
    with lock.hold_node_lock("upgrades", "security updates"):
        assert lock.describe_current_holder().startswith("upgrades from ")
        assert [path.name for path in lock_dir.iterdir()] == ["lock"]
        assert lock.LOCK_PATH.stat().st_mode & 0o777 == 0o600
    assert lock.describe_current_holder() is None
    assert not lock_dir.exists()


def test_second_process_is_refused_the_node_lock_with_an_error_that_names_the_holder(locking_process):
    with pytest.raises(
        lock.LockedError,
        match=rf"upgrades from .* \(security updates, pid {locking_process.pid}, a program on the node\) holds the",
    ):
        lock.hold_node_lock("backup", "drill").__enter__()
    locking_process.stdin.close()
    assert locking_process.wait() == 0
    with lock.hold_node_lock("backup", "drill"):
        pass


def test_node_lock_becomes_free_when_the_process_that_holds_it_is_killed(locking_process):
    locking_process.kill()
    locking_process.wait()
    assert lock.LOCK_PATH.exists()
    assert lock.describe_current_holder() is None
    with lock.hold_node_lock("backup", "drill"):
        assert "backup" in lock.describe_current_holder()


def test_deploy_can_read_who_holds_the_lock_from_a_lock_file_written_by_a_job_on_the_node(locking_process):
    decoded = state.decode_lock(b64encode(lock.LOCK_PATH.read_bytes()).decode())
    assert (decoded.run.who, decoded.run.task, decoded.run.pid) == ("upgrades", "security updates", locking_process.pid)


def test_lock_held_by_a_deploy_blocks_jobs_on_the_node_such_as_backups(lock_dir):
    lock_dir.mkdir()
    run = lock.LockHolder("0" * 32, "ana@control", "/srv/ha", "deploy.py", "0.2.0", 4711, 0)
    lock.LOCK_PATH.write_bytes(run.file_content)
    with pytest.raises(
        lock.LockedError,
        match=r"ana@control from /srv/ha \(deploy.py, pid 4711, 0.2.0\) holds the cluster's lock since",
    ):
        lock.hold_node_lock("backup", "drill").__enter__()
    assert lock.LOCK_PATH.read_bytes() == run.file_content


def test_job_on_the_node_does_not_delete_the_lock_file_if_a_deploy_has_taken_over_the_lock(lock_dir):
    with lock.hold_node_lock("upgrades", "security updates"):
        new = lock_dir / "new"
        new.write_text("a deploy with takeover=True")
        new.replace(lock.LOCK_PATH)
    assert lock.LOCK_PATH.exists()


@pytest.mark.parametrize("text", ["", "nonsense", "[]", '{"flock": false}', '{"since": 1e300}'])
def test_node_counts_as_locked_if_its_lock_file_is_invalid(lock_dir, text):
    lock_dir.mkdir()
    lock.LOCK_PATH.write_text(text)
    assert "is not a valid lock file" in lock.describe_current_holder()


def test_unreadable_lock_file_raises_an_error_instead_of_counting_as_free(lock_dir):
    lock_dir.mkdir()
    lock.LOCK_PATH.symlink_to("nowhere")
    with pytest.raises(OSError, match="symbolic links"):
        lock.describe_current_holder()
    with pytest.raises(OSError, match="symbolic links"):
        lock.hold_node_lock("backup", "drill").__enter__()


@pytest.fixture
def become_node(tmp_path, monkeypatch):
    """Return a function that makes this machine the named node. The CIB is a file, and only crm_node is fake."""
    if which("cibadmin") is None:
        pytest.skip("needs Debian's package pacemaker-cli-utils")
    programs, cib = tmp_path / "bin", tmp_path / "cib.xml"
    programs.mkdir()
    cib.write_text(subprocess.run(["cibadmin", "--empty"], capture_output=True, text=True, check=True).stdout)
    monkeypatch.setenv("CIB_file", str(cib))
    monkeypatch.setenv("PATH", str(programs), prepend=os.pathsep)

    def become(name, quorum="1"):
        fake_program(programs, "crm_node", f"case $1 in -n) echo {name};; -q) echo {quorum};; esac")

    become("nodoha")
    become.cib = cib
    return become


def test_only_one_node_at_a_time_holds_the_cluster_wide_maintenance_lock(become_node):
    with lock.hold_cluster_turn("upgrades", "security updates"):
        assert 'value="nodoha"' in become_node.cib.read_text()
        lock.LOCK_PATH.unlink()  # nodoha2 has its own
        become_node("nodoha2")
        with pytest.raises(
            lock.LockedError, match=r"it is the turn of nodoha\. If that node is permanently gone: cibadmin --delete"
        ):
            lock.hold_cluster_turn("upgrades", "security updates").__enter__()
        assert lock.describe_current_holder() is None, "the node lock is released too"
    assert lock.TURN_PROPERTY not in become_node.cib.read_text()
    with lock.hold_cluster_turn("upgrades", "security updates"):
        assert 'value="nodoha2"' in become_node.cib.read_text()


def test_node_that_died_holding_the_cluster_wide_maintenance_lock_can_take_it_again(become_node):
    turn = lock.hold_cluster_turn("upgrades", "security updates")
    turn.__enter__()
    Path(lock.LOCK_PATH).unlink()
    with lock.hold_cluster_turn("upgrades", "security updates"):
        pass
    assert lock.TURN_PROPERTY not in become_node.cib.read_text()


def test_node_without_quorum_is_refused_the_cluster_wide_maintenance_lock(become_node):
    become_node("nodoha", quorum="0")
    with pytest.raises(lock.LockedError, match="does not belong to a majority"):
        lock.hold_cluster_turn("upgrades", "security updates").__enter__()
    assert lock.TURN_PROPERTY not in become_node.cib.read_text()
    assert lock.describe_current_holder() is None
