"""Taking and giving back in a real shell, on a node that is a folder."""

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
    """Say something to a node; return its answer."""

    def say(command):
        text = command.get_raw_value().replace("/var/lib", str(tmp_path))
        if os.geteuid() != 0:
            text = text.replace('[ "$(id -u)" = 0 ]', "true")
        done = execute(StringCommand(text, _stdin=command.connector_arguments.get("_stdin")))
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    say.folder = tmp_path / "webha"
    say.lock, say.journal = say.folder / "lock", say.folder / "journal"
    say.take = lambda *words: say(commands.build_acquire_command(*words))
    say.give_back = lambda *words: say(commands.build_release_command(*words))
    return say


def test_first_run_acquires_the_node_lock_and_the_second_is_shown_its_owner(node):
    assert node.take(run(1)) == REPLY_ACQUIRED
    assert node.take(run(2)) == encoded(run(1).file_content)
    assert node.take(run(2), Lock("0" * 64, None)) == encoded(run(1).file_content)
    assert node.lock.read_bytes() == run(1).file_content
    assert node.lock.stat().st_mode & 0o777 == 0o644
    assert [one.name for one in node.folder.iterdir()] == ["lock"]


def test_lock_takeover_replaces_only_the_exact_lock_that_was_seen(node):
    node.take(run(1))
    assert node.take(run(2), lock(run(1))) == REPLY_ACQUIRED
    assert node.take(run(3), lock(run(1))) == encoded(run(2).file_content)
    node.lock.unlink()
    assert node.take(run(3), lock(run(1))) == REPLY_ACQUIRED, "given back meanwhile"


@pytest.mark.parametrize("raw", [b"", b"\xff\x00", b"x" * 100_000])
def test_lock_file_with_invalid_content_can_be_taken_over(node, raw):
    node.folder.mkdir()
    node.lock.write_bytes(raw)
    seen = state.decode_lock(node.take(run(1)))
    assert seen.run is None
    assert node.take(run(1), seen) == REPLY_ACQUIRED


@pytest.mark.parametrize("instead", [None, run(0)])
def test_exactly_one_of_many_simultaneous_runs_acquires_the_node_lock(node, instead):
    if instead:
        node.take(instead)
    seen = instead and lock(instead)
    with ThreadPoolExecutor(6) as pool:
        answers = list(pool.map(lambda number: node.take(run(number), seen), range(1, 7)))
    assert answers.count(REPLY_ACQUIRED) == 1
    (winner,) = {state.decode_lock(one).run.id for one in answers if one != REPLY_ACQUIRED}
    assert answers[int(winner, 16) - 1] == REPLY_ACQUIRED


def test_lock_of_a_node_program_is_held_only_while_its_process_lives(node):
    """It keeps the file locked (flock); what a deploy leaves is no such thing."""
    node.folder.mkdir()
    program = run(1, flock=True)
    node.lock.write_bytes(program.file_content)
    with subprocess.Popen(["flock", "-o", node.lock, "cat"], stdin=subprocess.PIPE) as alive:
        while subprocess.run(["flock", "-n", "-s", node.lock, "true"], check=False).returncode == 0:
            time.sleep(0.05)
        assert node.take(run(2)) == encoded(program.file_content)
        alive.kill()
        subprocess.run(["flock", node.lock, "true"], check=True)
    assert node.take(run(2)) == REPLY_ACQUIRED


def test_acquiring_the_lock_cleans_up_the_temporary_file_of_a_killed_run(node):
    node.folder.mkdir()
    (node.folder / ".lock").touch()
    node.take(run(1))
    assert [one.name for one in node.folder.iterdir()] == ["lock"]


def test_releasing_the_lock_removes_the_lock_file_and_its_empty_directory(node):
    node.take(run(1))
    assert node.give_back(run(1), None) == REPLY_RELEASED
    assert not node.folder.exists()
    assert node.give_back(run(1), None) == REPLY_RELEASED, "gone is given back"


def test_releasing_the_lock_does_not_remove_another_runs_lock(node):
    node.take(run(1))
    assert node.give_back(run(2), entry(run(2))) == REPLY_RELEASED
    assert node.lock.read_bytes() == run(1).file_content
    assert node.journal.read_bytes() == entry(run(2)).raw


def test_releasing_the_lock_keeps_other_files_in_its_directory(node):
    node.take(run(1))
    (node.folder / "packages").write_text("mariadb-server\n")
    assert node.give_back(run(1), None) == REPLY_RELEASED
    assert [one.name for one in node.folder.iterdir()] == ["packages"]


def test_lock_release_appends_to_the_run_journal_or_deletes_it_on_request(node):
    node.take(run(1))
    node.give_back(run(1), entry(run(1), changed={"it's $(reboot) `x`": ("nodoha",)}))
    with node.journal.open("ab") as file:
        file.write(b'{"run": cut off')
    node.give_back(run(2), entry(run(2)))
    read = state.decode_journal(encoded(node.journal.read_bytes()))
    assert [one.run for one in read] == [run(1), run(2)]
    assert node.journal.stat().st_mode & 0o777 == 0o640
    node.take(run(3))
    assert node.give_back(run(3), entry(run(3)), True) == REPLY_RELEASED
    assert not node.folder.exists()


def test_run_journal_is_limited_to_a_maximum_number_of_lines(node):
    node.folder.mkdir()
    node.journal.write_text("x\n" * MAX_JOURNAL_LINES)
    node.journal.chmod(0o640)
    node.give_back(run(1), entry(run(1)))
    lines = node.journal.read_bytes().splitlines()
    assert len(lines) == MAX_JOURNAL_LINES
    assert lines[-1] + b"\n" == entry(run(1)).raw
    assert node.journal.stat().st_mode & 0o777 == 0o640
    assert [one.name for one in node.folder.iterdir()] == ["journal"]


def test_lock_commands_keep_run_details_off_the_command_line():
    one = run(folder="/srv/'; reboot; '")
    for command in (commands.build_acquire_command(one), commands.build_release_command(one, entry(one))):
        assert "reboot" not in command.get_raw_value()
        subprocess.run(["sh", "-n"], input=command.get_raw_value(), text=True, check=True)
