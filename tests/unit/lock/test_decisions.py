"""Who may have the lock, and what is said."""

from dataclasses import replace

import pytest

from webha.lock import decisions
from webha.lock.state import Lock

from ..stubs import NAMES
from .runs import NOW, entry, free, held, lock, run

A, B, C = NAMES
FREE = dict.fromkeys(NAMES, free())
STRANGE = Lock("0" * 64, None)
SENTENCE = (
    "a run of ana@control from /srv/ha (deploy.py, pid 4711, 0.2.0) holds the cluster's lock since 2025-11-27 "
    "12:31:04 (0:03:10 ago), on "
)
WAY_OUT = ": wait for it; if it is dead: --data takeover=True"


@pytest.mark.parametrize("takeover", [True, False])
def test_what_nobody_holds_may_be_taken(takeover):
    assert decisions.find_lock_conflicts(FREE, takeover, NOW) == []


def test_what_a_run_holds_is_refused_with_who_from_where_since_when_and_the_way_out():
    nodes = dict.fromkeys(NAMES, held(run()))
    assert decisions.find_lock_conflicts(nodes, False, NOW) == [f"{SENTENCE}{A}, {B}, {C}{WAY_OUT}"]
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


@pytest.mark.parametrize("on", [(A,), (C,), (A, C)])
@pytest.mark.parametrize("names", [(), NAMES], ids=["of version 0.2.0", "that says where it lies"])
def test_a_lock_that_is_missing_on_one_of_its_nodes_is_over(on, names):
    """Its run has ended, or is still on its way there and has begun nothing."""
    assert decisions.find_lock_conflicts(FREE | {name: held(run(nodes=names)) for name in on}, False, NOW) == []


def test_a_lock_of_a_run_that_does_without_a_node_counts_although_that_one_is_free():
    nodes = {A: held(run(nodes=(A, B))), B: held(run(nodes=(A, B))), C: free()}
    assert decisions.find_lock_conflicts(nodes, False, NOW) == [f"{SENTENCE}{A}, {B}{WAY_OUT}"]


def test_what_is_left_of_several_runs_without_a_free_node_takes_a_persons_word():
    nodes = {A: held(run(1)), B: held(run(2)), C: held(run(1))}
    assert len(decisions.find_lock_conflicts(nodes, False, NOW)) == 2
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


def test_a_program_on_a_node_has_its_lock_there_alone():
    assert decisions.find_lock_conflicts(FREE | {B: held(run(nodes=(B,), flock=True))}, False, NOW) == [
        f"{SENTENCE.removeprefix('a run of ')}{B}{WAY_OUT}"
    ]


@pytest.mark.parametrize("takeover", [True, False])
def test_a_node_that_does_not_say_is_not_free_and_cannot_be_taken_over(takeover):
    (said,) = decisions.find_lock_conflicts(FREE | {B: None}, takeover, NOW)
    assert said.startswith(f"{B}: cannot read /var/lib/webha/lock, so another run may hold the cluster's lock")


def test_an_invalid_lock_is_held_by_somebody():
    nodes = FREE | {B: replace(free(), lock=STRANGE)}
    (said,) = decisions.find_lock_conflicts(nodes, False, NOW)
    assert said == f"{B}: /var/lib/webha/lock is not a valid lock file; the cluster counts as locked{WAY_OUT}"
    assert decisions.find_lock_conflicts(nodes, True, NOW) == []


def test_a_run_whose_lock_is_still_there_goes_on():
    assert decisions.describe_lost_lock(run(), A, held(run()), NOW) is None


@pytest.mark.parametrize(
    ("notes", "words"),
    [
        (held(run(2)), f"this run has lost the lock and stops here: {SENTENCE}{A}"),
        (free(), f"{A}: somebody removed this run's lock, /var/lib/webha/lock"),
        (None, f"{A}: cannot tell whether this run still holds the cluster's lock"),
        (replace(free(), lock=STRANGE), "/var/lib/webha/lock is not a valid lock file"),
    ],
)
def test_a_run_whose_lock_is_anything_else_by_now_stops(notes, words):
    assert words in decisions.describe_lost_lock(run(), A, notes, NOW)


def test_a_line_of_the_journal_for_a_person():
    many = {f"Operation {number}": (A, B) for number in range(5)}
    said = decisions.format_journal_entry(
        entry(run(), result="failed", changed=many, unfinished={"Galera: packages": (C,)})
    )
    assert said == (
        f"2025-11-27 12:31:04  ana@control from /srv/ha: deploy.py, failed; changed “Operation 0” ({A}, {B}), "
        f"“Operation 1” ({A}, {B}), “Operation 2” ({A}, {B}) and 2 more; not finished “Galera: packages” ({C})"
    )
    assert decisions.format_journal_entry(entry(run(), took=(lock(run()), STRANGE))).endswith(
        "done; replaced the lock of a run of ana@control from /srv/ha (deploy.py, pid 4711, 0.2.0); "
        "replaced the lock of nobody known"
    )
