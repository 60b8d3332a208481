"""Acquiring and releasing the lock in a real shell, with a directory as the node."""

import fcntl
import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from pyinfra.api.command import StringCommand

from webha.lock import commands, state
from webha.lock.commands import REPLY_ACQUIRED, REPLY_RELEASED
from webha.lock.manifest import MAX_JOURNAL_LINES
from webha.lock.state import Lock

from ..stubs import execute
from .runs import encoded, entry, lock, run

STRANGE = "0" * 64


@pytest.fixture
def node(tmp_path):
    """Return a function that runs a command on the node and returns its output."""

    def run_command(command):
        text = command.get_raw_value().replace("/var/lib", str(tmp_path))
        if os.geteuid() != 0:
            text = text.replace('[ "$(id -u)" = 0 ]', "true")
        process = execute(StringCommand(text, _stdin=command.connector_arguments.get("_stdin")))
        assert process.returncode == 0, process.stderr
        return process.stdout.strip()

    run_command.folder = tmp_path / "webha"
    run_command.lock, run_command.journal = run_command.folder / "lock", run_command.folder / "journal"
    run_command.acquire = lambda *arguments: run_command(commands.build_acquire_command(*arguments))
    run_command.release = lambda *arguments: run_command(commands.build_release_command(*arguments))
    return run_command


def test_first_run_acquires_the_deploy_lock_on_a_node_and_a_second_run_is_told_who_holds_it(node):
    assert node.acquire(run(1)) == REPLY_ACQUIRED
    assert node.acquire(run(2)) == encoded(run(1).file_content)
    assert node.acquire(run(2), Lock("0" * 64, None)) == encoded(run(1).file_content)
    assert node.lock.read_bytes() == run(1).file_content
    assert node.lock.stat().st_mode & 0o777 == 0o644
    assert [path.name for path in node.folder.iterdir()] == ["lock"]


def test_forced_lock_takeover_fails_if_another_run_has_replaced_the_lock_in_the_meantime(node):
    node.acquire(run(1))
    assert node.acquire(run(2), lock(run(1))) == REPLY_ACQUIRED
    assert node.acquire(run(3), lock(run(1))) == encoded(run(2).file_content)
    node.lock.unlink()
    assert node.acquire(run(3), lock(run(1))) == REPLY_ACQUIRED, "the lock was released in the meantime"


@pytest.mark.parametrize("raw", [b"", b"\xff\x00", b"x" * 100_000])
def test_lock_file_with_invalid_content_can_be_taken_over(node, raw):
    node.folder.mkdir()
    node.lock.write_bytes(raw)
    seen = state.decode_lock(node.acquire(run(1)))
    assert seen.run is None
    assert node.acquire(run(1), seen) == REPLY_ACQUIRED


@pytest.mark.parametrize("old_run", [None, run(0)])
def test_exactly_one_of_many_simultaneous_runs_acquires_the_node_lock(node, old_run):
    if old_run:
        node.acquire(old_run)
    seen = old_run and lock(old_run)
    with ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(lambda number: node.acquire(run(number), seen), range(1, 7)))
    assert answers.count(REPLY_ACQUIRED) == 1
    (winner,) = {state.decode_lock(answer).run.id for answer in answers if answer != REPLY_ACQUIRED}
    assert answers[int(winner, 16) - 1] == REPLY_ACQUIRED


def test_deploy_lock_taken_by_a_service_on_a_node_is_held_only_while_that_process_lives(node):
    """A node program holds a flock on the file. A deploy's lock has none."""
    node.folder.mkdir()
    program = run(1, flock=True)
    node.lock.write_bytes(program.file_content)
    with subprocess.Popen(["flock", "-o", node.lock, "cat"], stdin=subprocess.PIPE) as process:
        while subprocess.run(["flock", "-n", "-s", node.lock, "true"], check=False).returncode == 0:
            time.sleep(0.05)
        assert node.acquire(run(2)) == encoded(program.file_content)
        process.kill()
        subprocess.run(["flock", node.lock, "true"], check=True)
    assert node.acquire(run(2)) == REPLY_ACQUIRED


def test_acquiring_the_lock_cleans_up_the_temporary_file_of_a_killed_run(node):
    node.folder.mkdir()
    (node.folder / ".lock").touch()
    node.acquire(run(1))
    assert [path.name for path in node.folder.iterdir()] == ["lock"]


def test_releasing_the_lock_removes_the_lock_file_and_its_empty_directory(node):
    node.acquire(run(1))
    assert node.release(run(1), None) == REPLY_RELEASED
    assert not node.folder.exists()
    assert node.release(run(1), None) == REPLY_RELEASED, "releasing a missing lock succeeds"


def test_releasing_the_lock_does_not_remove_another_runs_lock(node):
    node.acquire(run(1))
    assert node.release(run(2), entry(run(2))) == REPLY_RELEASED
    assert node.lock.read_bytes() == run(1).file_content
    assert node.journal.read_bytes() == entry(run(2)).raw


def test_releasing_the_lock_keeps_other_files_in_its_directory(node):
    node.acquire(run(1))
    (node.folder / "packages").write_text("mariadb-server\n")
    assert node.release(run(1), None) == REPLY_RELEASED
    assert [path.name for path in node.folder.iterdir()] == ["packages"]


def test_releasing_the_deploy_lock_appends_to_the_deploy_history_or_deletes_the_history_on_request(node):
    node.acquire(run(1))
    node.release(run(1), entry(run(1), changed={"it's $(reboot) `x`": ("nodoha",)}))
    with node.journal.open("ab") as file:
        file.write(b'{"run": cut off')
    node.release(run(2), entry(run(2)))
    read = state.decode_journal(encoded(node.journal.read_bytes()))
    assert [journal_entry.run for journal_entry in read] == [run(1), run(2)]
    assert node.journal.stat().st_mode & 0o777 == 0o640
    node.acquire(run(3))
    assert node.release(run(3), entry(run(3)), True) == REPLY_RELEASED
    assert not node.folder.exists()


def test_deploy_history_file_is_limited_to_a_maximum_number_of_lines(node):
    node.folder.mkdir()
    node.journal.write_text("x\n" * MAX_JOURNAL_LINES)
    node.journal.chmod(0o640)
    node.release(run(1), entry(run(1)))
    lines = node.journal.read_bytes().splitlines()
    assert len(lines) == MAX_JOURNAL_LINES
    assert lines[-1] + b"\n" == entry(run(1)).raw
    assert node.journal.stat().st_mode & 0o777 == 0o640
    assert [path.name for path in node.folder.iterdir()] == ["journal"]


def test_deploy_lock_commands_keep_the_lock_owners_details_off_the_shell_command_line():
    holder = run(folder="/srv/'; reboot; '")
    for command in (commands.build_acquire_command(holder), commands.build_release_command(holder, entry(holder))):
        assert "reboot" not in command.get_raw_value()
        subprocess.run(["sh", "-n"], input=command.get_raw_value(), text=True, check=True)


def test_account_that_holds_a_flock_on_var_lib_does_not_block_a_run(node, tmp_path):
    descriptor = os.open(tmp_path, os.O_RDONLY)
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    assert node.acquire(run(1)) == REPLY_ACQUIRED
    os.close(descriptor)
