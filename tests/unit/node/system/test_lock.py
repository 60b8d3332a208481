"""A program on a node holds the cluster's lock there, in a process of its own, and what others see of it."""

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

HOLDS = """
import sys
from pathlib import Path
from webha_node.system import lock
lock.LOCK_PATH = Path(sys.argv[1])
with lock.hold_node_lock("upgrades", "security updates"):
    sys.stdin.readline()
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setattr(lock, "LOCK_PATH", tmp_path / "webha/lock")
    monkeypatch.setattr(os, "close", get_original("os", "close"))  # gevent's, which no node has, closes later
    return tmp_path / "webha"


@pytest.fixture
def other():
    """Another program that holds the lock, until it is killed or its input ends."""
    words = [sys.executable, "-c", HOLDS, str(lock.LOCK_PATH)]
    one = subprocess.Popen(words, stdin=subprocess.PIPE, env={"PYTHONPATH": f"{ROOT}/src"})
    end = time.monotonic() + 60
    while not lock.LOCK_PATH.exists():
        assert one.poll() is None
        assert time.monotonic() < end
        time.sleep(0.05)
    yield one
    one.kill()
    one.wait()


def test_a_free_lock_is_held_and_given_back_with_its_folder(folder):
    assert lock.describe_current_holder() is None
    with lock.hold_node_lock("upgrades", "security updates"):
        assert lock.describe_current_holder().startswith("upgrades from ")
        assert [one.name for one in folder.iterdir()] == ["lock"]
        assert lock.LOCK_PATH.stat().st_mode & 0o777 == 0o644
    assert lock.describe_current_holder() is None
    assert not folder.exists()


def test_of_two_programs_the_second_one_learns_who_the_first_one_is(other):
    with pytest.raises(
        lock.LockedError,
        match=rf"upgrades from .* \(security updates, pid {other.pid}, a program on the node\) holds the",
    ):
        lock.hold_node_lock("backup", "drill").__enter__()
    other.stdin.close()
    assert other.wait() == 0
    with lock.hold_node_lock("backup", "drill"):
        pass


def test_a_killed_program_holds_nothing(other):
    other.kill()
    other.wait()
    assert lock.LOCK_PATH.exists()
    assert lock.describe_current_holder() is None
    with lock.hold_node_lock("backup", "drill"):
        assert "backup" in lock.describe_current_holder()


def test_a_deploy_sees_a_program_as_one_of_its_own_kind(other):
    seen = state.decode_lock(b64encode(lock.LOCK_PATH.read_bytes()).decode())
    assert (seen.run.who, seen.run.task, seen.run.pid) == ("upgrades", "security updates", other.pid)


def test_a_deploys_lock_counts_until_it_is_removed(folder):
    folder.mkdir()
    run = lock.LockHolder("0" * 32, "ana@control", "/srv/ha", "deploy.py", "0.2.0", 4711, 0)
    lock.LOCK_PATH.write_bytes(run.file_content)
    with pytest.raises(
        lock.LockedError,
        match=r"ana@control from /srv/ha \(deploy.py, pid 4711, 0.2.0\) holds the cluster's lock since",
    ):
        lock.hold_node_lock("backup", "drill").__enter__()
    assert lock.LOCK_PATH.read_bytes() == run.file_content


def test_a_lock_that_a_person_gave_to_somebody_else_stays(folder):
    with lock.hold_node_lock("upgrades", "security updates"):
        new = folder / "new"
        new.write_text("a deploy with takeover=True")
        new.replace(lock.LOCK_PATH)
    assert lock.LOCK_PATH.exists()


@pytest.mark.parametrize("text", ["", "nonsense", "[]", '{"flock": false}', '{"since": 1e300}'])
def test_an_invalid_file_is_held(folder, text):
    folder.mkdir()
    lock.LOCK_PATH.write_text(text)
    assert "is not a valid lock file" in lock.describe_current_holder()


def test_what_cannot_be_read_is_not_free(folder):
    folder.mkdir()
    lock.LOCK_PATH.symlink_to("nowhere")
    with pytest.raises(OSError, match="symbolic links"):
        lock.describe_current_holder()
    with pytest.raises(OSError, match="symbolic links"):
        lock.hold_node_lock("backup", "drill").__enter__()


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Make this machine the node of that name, in a cluster whose configuration is a file; crm_node alone is no real
    one.
    """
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


def test_one_node_has_its_turn_and_the_next_one_after_it(node):
    with lock.hold_cluster_turn("upgrades", "security updates"):
        assert 'value="nodoha"' in node.cib.read_text()
        lock.LOCK_PATH.unlink()  # nodoha2 has its own
        node("nodoha2")
        with pytest.raises(
            lock.LockedError, match=r"it is the turn of nodoha\. If that node is permanently gone: cibadmin --delete"
        ):
            lock.hold_cluster_turn("upgrades", "security updates").__enter__()
        assert lock.describe_current_holder() is None, "refused as a whole"
    assert lock.TURN_PROPERTY not in node.cib.read_text()
    with lock.hold_cluster_turn("upgrades", "security updates"):
        assert 'value="nodoha2"' in node.cib.read_text()


def test_a_node_that_died_in_its_turn_goes_on_with_it(node):
    turn = lock.hold_cluster_turn("upgrades", "security updates")
    turn.__enter__()
    Path(lock.LOCK_PATH).unlink()
    with lock.hold_cluster_turn("upgrades", "security updates"):
        pass
    assert lock.TURN_PROPERTY not in node.cib.read_text()


def test_a_node_without_a_majority_has_no_turn(node):
    node("nodoha", quorum="0")
    with pytest.raises(lock.LockedError, match="does not belong to a majority"):
        lock.hold_cluster_turn("upgrades", "security updates").__enter__()
    assert lock.TURN_PROPERTY not in node.cib.read_text()
    assert lock.describe_current_holder() is None
