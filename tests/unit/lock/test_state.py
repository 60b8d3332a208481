"""Parsing the lock file and the journal. Invalid content counts as a foreign lock or is skipped."""

import json
import re
import shutil
import subprocess
from dataclasses import asdict

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pyinfra.api.exceptions import FactProcessError

from webha.ground import probe
from webha.lock import state
from webha.lock.facts import LockAndJournal
from webha.lock.manifest import LOCK_DIR
from webha.lock.state import JournalEntry, Lock
from webha.run.changes import create_run_record
from webha_node.system.lock import LockHolder, sanitize_for_display

from .runs import NOW, encoded, entry, free, held, lock, run

FULL_ENTRY = entry(
    run(1),
    result="failed",
    changed={"Galera: packages": ("nodoha", "nodoha2")},
    unfinished={"Galera: nodes join one by one": ("nodoha3",)},
    took=(lock(run(2)), Lock("0" * 64, None)),
    left=("nodoha3",),
)
TEXT_FIELDS = {"who": st.text(), "folder": st.text(), "task": st.text(), "version": st.text()}
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=8), inner, max_size=4),
    max_leaves=8,
)


@given(st.fixed_dictionaries(TEXT_FIELDS), st.integers(0, 2**22), st.integers(0, 2**35))
def test_lock_file_is_read_back_as_written_whatever_the_user_folder_and_task_names_contain(fields, pid, since):
    holder = run(7, **{key: sanitize_for_display(value) for key, value in fields.items()}, pid=pid, since=since)
    assert state.decode_lock(encoded(holder.file_content)).run == holder
    assert len(holder.file_content.splitlines()) == 1


def test_deploy_history_entry_is_written_as_one_line_and_read_back_unchanged():
    assert state.decode_journal(encoded(FULL_ENTRY.raw)) == (FULL_ENTRY,)
    assert len(FULL_ENTRY.raw.splitlines()) == 1


@given(st.binary(max_size=300))
def test_lock_file_with_random_bytes_is_parsed_as_a_lock_with_unknown_owner(raw):
    parsed = state.decode_lock(encoded(raw))
    assert parsed.run is None
    assert len(parsed.digest) == 64


@given(st.sampled_from(sorted(asdict(run()))), JSON)
def test_description_of_a_deploy_lock_has_no_control_characters_whatever_the_lock_file_contains(key, value):
    parsed = state.decode_lock(encoded(json.dumps(asdict(run()) | {key: value}).encode())).run
    assert parsed is None or parsed.describe_lock(NOW).isprintable()


@pytest.mark.parametrize("changes", [{"pid": "?"}, {"since": 1e300}, {"since": 2**63}, {"nodes": 5}])
def test_lock_file_with_an_impossible_pid_time_or_node_list_has_no_valid_owner(changes):
    assert state.decode_lock(encoded(json.dumps(asdict(run()) | changes).encode())).run is None


def test_lock_file_with_extra_fields_from_a_newer_version_is_parsed():
    assert state.decode_lock(encoded(json.dumps(asdict(run()) | {"more": 1}).encode())).run == run()


def test_lock_file_and_deploy_history_keep_the_fields_that_version_0_2_0_needs():
    """Version 0.2.0 reads these keys, and rejects text that is longer than 200 characters or has several lines."""
    parsed = json.loads(FULL_ENTRY.raw)
    assert {"run", "until", "result", "changed", "unfinished", "took", "left"} <= set(parsed)
    assert {"id", "who", "folder", "task", "version", "pid", "since"} <= set(parsed["run"])
    assert re.fullmatch("[0-9a-f]{32}", create_run_record(["deploy.py"], ()).id)


@given(st.integers(0, len(FULL_ENTRY.raw)))
def test_truncated_line_in_the_deploy_history_does_not_affect_the_next_entry(end):
    text = FULL_ENTRY.raw[:end] + b"\n" + entry(run(3)).raw
    assert state.decode_journal(encoded(text))[-1] == entry(run(3))


@given(st.sampled_from(sorted(FULL_ENTRY.to_json())), JSON)
def test_deploy_history_entry_with_an_invalid_field_value_is_sanitised_or_skipped(key, value):
    for journal_entry in state.decode_journal(encoded(json.dumps(json.loads(FULL_ENTRY.raw) | {key: value}).encode())):
        assert isinstance(journal_entry, JournalEntry)
        assert all(
            text.isprintable()
            for text in (*journal_entry.changed, *journal_entry.unfinished, *journal_entry.left, journal_entry.result)
        )
        assert isinstance(journal_entry.run, LockHolder)


@given(st.binary(max_size=300))
def test_deploy_history_parser_skips_random_bytes(raw):
    assert state.decode_journal(encoded(raw)) == ()


def test_deploy_history_entry_limits_the_number_and_length_of_operation_names():
    operations = {f"Operation {number} {'x' * 300}": ("nodoha",) for number in range(100)}
    (read,) = state.decode_journal(encoded(entry(run(), changed=operations).raw))
    assert len(read.changed) == state.MAX_OPERATIONS_PER_ENTRY + 1
    assert list(read.changed)[-1] == "and 60 more"
    assert len(entry(run(), changed=operations).raw) < 16_000


@pytest.mark.parametrize("text", ["no base64", "cat: /var/lib/webha/lock: Permission denied", "eA=", "é"])
def test_lock_parser_raises_an_error_for_output_that_is_not_base64(text):
    with pytest.raises(ValueError, match=r"."):
        state.decode_lock(text)


def read_lock_fact(tmp_path, **arguments):
    """Run the lock fact in a real shell on the files under ``tmp_path``."""
    command = LockAndJournal().command(**arguments).replace(LOCK_DIR, str(tmp_path / "webha"))
    process = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True)
    return LockAndJournal().process(process.stdout.splitlines())


def test_node_without_a_lock_directory_counts_as_unlocked(tmp_path):
    assert read_lock_fact(tmp_path, last=3, ids=("0" * 32,)) == free()


def test_reading_the_deploy_lock_also_returns_the_requested_deploy_history_entries(tmp_path):
    (tmp_path / "webha").mkdir()
    (tmp_path / "webha/lock").write_bytes(run(9).file_content)
    lines = [entry(run(number)) for number in range(8)]
    (tmp_path / "webha/journal").write_bytes(b"".join(journal_entry.raw for journal_entry in lines))
    assert read_lock_fact(tmp_path) == held(run(9))
    assert read_lock_fact(tmp_path, last=2) == held(run(9), *lines[-2:])
    assert read_lock_fact(tmp_path, ids=(run(1).id, run(3).id)) == held(run(9), lines[1], lines[3])
    assert read_lock_fact(tmp_path, last=1, ids=(run(7).id, run(2).id)) == held(run(9), lines[7], lines[7], lines[2])


def test_reading_the_deploy_lock_fails_if_it_is_a_directory_or_a_broken_symlink(tmp_path):
    (tmp_path / "webha/lock").mkdir(parents=True)
    with pytest.raises(FactProcessError):
        read_lock_fact(tmp_path)
    (tmp_path / "webha/lock").rmdir()
    (tmp_path / "webha/lock").symlink_to(tmp_path / "nowhere")
    with pytest.raises(FactProcessError):
        read_lock_fact(tmp_path)


@pytest.mark.parametrize(
    "output",
    [
        [],
        ["nonsense"],
        [f"{probe.BEGIN_MARKER} lock", "", f"{probe.END_MARKER} lock 0"],
        [f"{probe.BEGIN_MARKER} lock"],
    ],
)
def test_reading_the_deploy_lock_fails_if_the_nodes_output_is_truncated(output):
    with pytest.raises(FactProcessError):
        LockAndJournal().process(output)


def test_deploy_lock_is_still_reported_if_the_deploy_history_is_unreadable():
    frames = (("lock", encoded(run().file_content), 0), ("journal", "Permission denied", 1))
    output = [
        line
        for name, text, code in frames
        for line in (f"{probe.BEGIN_MARKER} {name}", text, f"{probe.END_MARKER} {name} {code}")
    ]
    lock_state = LockAndJournal().process(output)
    assert (lock_state.lock, lock_state.journal) == (lock(run()), None)


@pytest.mark.parametrize("program", ["grep", "head", "flock"])
@pytest.mark.parametrize("is_from_node_program", [False, True])
def test_lock_that_is_released_while_it_is_read_causes_no_error(tmp_path, monkeypatch, program, is_from_node_program):
    lock_file = tmp_path / "webha/lock"
    lock_file.parent.mkdir()
    lock_file.write_bytes(b'{"flock": true}' if is_from_node_program else run(9).file_content)
    wrapper = tmp_path / program
    wrapper.write_text(f'#!/bin/sh\nrm -f {lock_file}\nexec {shutil.which(program)} "$@"\n')
    wrapper.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    assert read_lock_fact(tmp_path) in (free(), held(run(9)))
    assert not lock_file.exists() or lock_file.read_bytes(), "reading the lock must not create one"
