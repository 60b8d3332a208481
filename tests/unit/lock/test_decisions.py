"""The rules for acquiring the cluster lock, and their messages."""

from dataclasses import replace

import pytest

from webha.lock import decisions
from webha.lock.state import Lock

from ..stubs import NAMES
from .runs import NOW, entry, free, held, lock, run

A, B, C = NAMES
FREE = dict.fromkeys(NAMES, free())
INVALID_LOCK = Lock("0" * 64, None)
HOLDER_MESSAGE = (
    "a run of ana@control from /srv/ha (deploy.py, pid 4711, 0.2.0) holds the cluster's lock since 2025-11-27 "
    "12:31:04 (0:03:10 ago), on "
)
ADVICE = ": wait for it (--data wait=SECONDS); if it is dead: --data takeover=True"


@pytest.mark.parametrize("takeover", [True, False])
def test_free_cluster_lock_can_be_acquired(takeover):
    assert decisions.find_lock_conflicts(FREE, takeover, NOW) == []


def test_held_cluster_lock_is_reported_with_user_folder_start_time_and_takeover_option():
    nodes = dict.fromkeys(NAMES, held(run()))
    assert decisions.find_lock_conflicts(nodes, False, NOW) == [f"{HOLDER_MESSAGE}{A}, {B}, {C}{ADVICE}"]
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


@pytest.mark.parametrize("locked_nodes", [(A,), (C,), (A, C)])
@pytest.mark.parametrize("names", [(), NAMES], ids=["of version 0.2.0", "that says where it lies"])
def test_deploy_lock_left_on_only_some_of_the_nodes_it_should_cover_does_not_block_a_new_run(locked_nodes, names):
    """The lock's run has ended, or is still acquiring the lock and has changed nothing."""
    assert (
        decisions.find_lock_conflicts(FREE | {name: held(run(nodes=names)) for name in locked_nodes}, False, NOW) == []
    )


def test_deploy_lock_of_a_run_limited_to_two_nodes_blocks_a_new_run_although_the_third_is_unlocked():
    nodes = {A: held(run(nodes=(A, B))), B: held(run(nodes=(A, B))), C: free()}
    assert decisions.find_lock_conflicts(nodes, False, NOW) == [f"{HOLDER_MESSAGE}{A}, {B}{ADVICE}"]


def test_new_run_needs_a_forced_takeover_if_every_node_is_locked_even_by_different_runs():
    nodes = {A: held(run(1)), B: held(run(2)), C: held(run(1))}
    assert len(decisions.find_lock_conflicts(nodes, False, NOW)) == 2
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


def test_deploy_lock_held_by_a_service_on_a_single_node_blocks_a_new_run():
    assert decisions.find_lock_conflicts(FREE | {B: held(run(nodes=(B,), flock=True))}, False, NOW) == [
        f"{HOLDER_MESSAGE.removeprefix('a run of ')}{B}{ADVICE}"
    ]


@pytest.mark.parametrize("takeover", [True, False])
def test_node_with_an_unreadable_lock_blocks_a_new_run_even_with_takeover(takeover):
    (message,) = decisions.find_lock_conflicts(FREE | {B: None}, takeover, NOW)
    assert message.startswith(f"{B}: cannot read /var/lib/webha/lock, so another run may hold the cluster's lock")


def test_invalid_lock_file_blocks_a_new_run_unless_takeover_is_set():
    nodes = FREE | {B: replace(free(), lock=INVALID_LOCK)}
    (message,) = decisions.find_lock_conflicts(nodes, False, NOW)
    assert message == f"{B}: /var/lib/webha/lock is not a valid lock file; the cluster counts as locked{ADVICE}"
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


def test_run_continues_while_it_still_holds_the_cluster_lock():
    assert decisions.describe_lost_lock(run(), A, held(run()), NOW) is None


@pytest.mark.parametrize(
    ("lock_state", "expected"),
    [
        (held(run(2)), f"this run has lost the lock and stops here: {HOLDER_MESSAGE}{A}"),
        (free(), f"{A}: somebody removed this run's lock, /var/lib/webha/lock"),
        (None, f"{A}: cannot tell whether this run still holds the cluster's lock"),
        (replace(free(), lock=INVALID_LOCK), "/var/lib/webha/lock is not a valid lock file"),
    ],
)
def test_run_stops_if_its_lock_was_replaced_removed_or_is_unreadable(lock_state, expected):
    assert expected in decisions.describe_lost_lock(run(), A, lock_state, NOW)


def test_deploy_history_entry_shows_the_result_the_changed_operations_and_any_locks_taken_over():
    operations = {f"Operation {number}": (A, B) for number in range(5)}
    message = decisions.format_journal_entry(
        entry(run(), result="failed", changed=operations, unfinished={"Galera: packages": (C,)})
    )
    assert message == (
        f"2025-11-27 12:31:04  ana@control from /srv/ha: deploy.py, failed; changed “Operation 0” ({A}, {B}), "
        f"“Operation 1” ({A}, {B}), “Operation 2” ({A}, {B}) and 2 more; not finished “Galera: packages” ({C})"
    )
    assert decisions.format_journal_entry(entry(run(), took=(lock(run()), INVALID_LOCK))).endswith(
        "done; replaced the lock of a run of ana@control from /srv/ha (deploy.py, pid 4711, 0.2.0); "
        "replaced the lock of nobody known"
    )
