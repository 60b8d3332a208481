"""Takers over three nodes in any order of their steps, some of them killed, a node away for a while: who has the lock,
what stays.

The takers are the real :class:`webha.run.deploy_lock.DeployLock`; a node answers as :mod:`webha.lock.commands` makes a
real one answer.
"""

from contextlib import nullcontext
from dataclasses import dataclass, field
from types import SimpleNamespace
from unittest.mock import patch

from greenlet import GreenletExit, getcurrent, greenlet
from hypothesis import example, given, settings
from hypothesis import strategies as st
from pyinfra.api.exceptions import PyinfraError

from webha.lock.commands import REPLY_ACQUIRED, REPLY_RELEASED
from webha.lock.state import JournalEntry, NodeLockState
from webha.run import deploy_lock
from webha_node.system.lock import LockHolder

from ..stubs import NAMES
from .runs import encoded, free, lock, run

STATE = SimpleNamespace(ops={})


@dataclass
class Node:
    """What lies on a node, and whether it answers."""

    name: str
    lock: LockHolder | None = None
    journal: list[JournalEntry] = field(default_factory=list)
    away: bool = False
    deaf: bool = True  # while it is away: it hears nothing; else it does as it is told, and its answer is lost

    def notes(self):
        return free(*self.journal) if self.lock is None else NodeLockState(lock(self.lock), tuple(self.journal))

    def answer(self, command):
        said = None if self.away and self.deaf else self.obey(*command)
        return None if self.away else said

    def obey(self, verb, one, more):
        if verb == "take":
            if self.lock is None or (more is not None and lock(self.lock) == more):
                self.lock = one
                return REPLY_ACQUIRED
            return encoded(self.lock.file_content)
        self.journal += [more] if more is not None else []
        self.lock = None if self.lock == one else self.lock
        return [REPLY_RELEASED]


class Taker:
    """A run: it looks, takes, works for two operations, gives back. Each word with a node is a step."""

    def __init__(self, world, number, takeover=False, changes=False):
        self.world, self.run = world, run(number, nodes=NAMES)
        self.looked = self.at_work = self.refused = self.dead = False
        self.changes = {"An operation": ("nodoha",)} if changes else {}
        self.holder = deploy_lock.DeployLock(list(world.nodes.values()), takeover)
        self.thread = greenlet(self._live)

    def _live(self):
        try:
            self.holder.require_lock_available()
            self.looked = True
            self.world.step()
            for _ in range(2):
                self.holder.operation_start(STATE, "x")
                assert not self.dead
                self.at_work = True
                self.world.alone()
                self.world.step()
                self.at_work = False
        except PyinfraError:
            self.refused = True
        self.at_work = False
        self.holder.release(STATE)

    @property
    def over(self):
        return self.dead or self.thread.dead

    def go(self):
        """Go on by one step."""
        self.world.now = self
        self.thread.switch()

    def die(self):
        """Die where it stands: nothing of it runs any more."""
        self.dead, self.at_work = True, False


class World:
    """Three nodes and who comes to them."""

    def __init__(self):
        self.nodes = {name: Node(name) for name in NAMES}
        self.takers = []
        self.main = getcurrent()
        self.now = None

    def taker(self, **what):
        self.takers.append(Taker(self, len(self.takers) + 1, **what))
        return self.takers[-1]

    def step(self):
        self.main.switch()

    def alone(self):
        working = [one for one in self.takers if one.at_work]
        assert len(working) <= 1, [one.run.id for one in working]

    def said(self, node, command, *_):
        self.step()
        return node.answer(command)

    def demanded(self, node, command, *_):
        answer = self.said(node, command)
        if answer is None:
            raise PyinfraError("no answer")
        return answer

    def ask(self, node, *_, **__):
        self.step()
        return None if node.away else node.notes()

    def to_the_end(self):
        for one in self.takers:
            while not one.over:
                one.go()

    def patched(self):
        stand_ins = {
            "run_or_none": self.said,
            "run_or_raise": self.demanded,
            "query_fact": self.ask,
            "gevent": SimpleNamespace(
                spawn=lambda work, *words, **named: SimpleNamespace(value=work(*words, **named)),
                joinall=lambda *_, **__: None,
            ),
            "changes": SimpleNamespace(
                create_run_record=lambda *_: self.now.run,
                find_changed_operations=lambda *_: self.now.changes,
                find_unfinished_operations=lambda *_: {},
                determine_run_result=lambda *_: "done",
            ),
            "commands": SimpleNamespace(
                REPLY_ACQUIRED=REPLY_ACQUIRED,
                REPLY_RELEASED=REPLY_RELEASED,
                REPLY_NOT_ROOT="",
                build_acquire_command=lambda one, instead: ("take", one, instead),
                build_release_command=lambda one, entry, _: ("give back", one, entry),
            ),
            "summary": SimpleNamespace(add_final_note=lambda _: None),
            "MIN_RECHECK_SECONDS": 0,
            "RECHECK_FACTOR": 0,
            "_get_operation_privileges": lambda *_: {},
            "_exit_on_signals": lambda: None,
            "_ignore_signals": nullcontext,
        }
        return patch.multiple(deploy_lock, **stand_ins)

    def end(self):
        for one in self.takers:  # greenlets that stand still for ever
            one.thread.throw(GreenletExit) if not one.thread.dead else None


SCHEDULE = st.lists(
    st.tuples(st.integers(0, 2), st.sampled_from(["go"] * 14 + ["die", "leave", "return"])), max_size=60
)
QUIET = st.lists(st.integers(0, 1), max_size=60)


@settings(deadline=None)
@given(QUIET, st.booleans())
@example([0, 1] * 30, False)
def test_only_one_of_two_concurrent_runs_works_at_a_time_and_no_lock_is_left(schedule, changes):
    world = World()
    with world.patched():
        pair = [world.taker(changes=changes), world.taker(changes=changes)]
        for number in schedule:
            if not pair[number].over:
                pair[number].go()
        world.to_the_end()
        assert not all(one.refused for one in pair)
        assert [node.lock for node in world.nodes.values()] == [None] * 3
        following = world.taker()
        world.to_the_end()
        assert not following.refused


@settings(deadline=None)
@given(SCHEDULE, st.sampled_from(NAMES), st.booleans())
def test_cluster_lock_stays_exclusive_through_crashes_and_outages_and_can_always_be_taken_over(schedule, lossy, deaf):
    """Some are killed, and one node is away for a while. Without a death nothing stays that needs a person."""
    world = World()
    node = world.nodes[lossy]
    node.deaf = deaf
    with world.patched():
        trio = [world.taker(), world.taker(changes=True), world.taker()]
        for number, what in schedule:
            if what == "go" and not trio[number].over:
                trio[number].go()
            elif what == "die":
                trio[number].die()
            elif what in ("leave", "return"):
                node.away = what == "leave"
        world.to_the_end()
        node.away = False
        if not any(one.dead for one in trio):
            following = world.taker()
            world.to_the_end()
            assert not following.refused
        person = world.taker(takeover=True)
        world.to_the_end()
        assert not person.refused
        assert [each.lock for each in world.nodes.values()] == [None] * 3
        last = world.taker()
        world.to_the_end()
        assert not last.refused
    world.end()


@settings(deadline=None)
@given(st.integers(0, 14), QUIET)
def test_killed_run_blocks_later_runs_only_if_it_had_locked_every_node(steps, schedule):
    """Where it had the lock on all nodes a person's word is needed; on its way there, or back, it had begun nothing
    or ended.
    """
    world = World()
    with world.patched():
        killed = world.taker()
        for _ in range(steps):
            if not killed.over:
                killed.go()
        held = all(each.lock for each in world.nodes.values())
        killed.die()
        pair = [world.taker(), world.taker()]
        for number in schedule:
            if not pair[number].over:
                pair[number].go()
        world.to_the_end()
        assert all(one.refused for one in pair) if held else not all(one.refused for one in pair)
    world.end()


@settings(deadline=None)
@given(QUIET)
def test_only_one_of_two_runs_taking_over_the_same_dead_lock_works_at_a_time(schedule):
    """One that looks later sees the other one's lock, and takes that over: a person has said so."""
    world = World()
    with world.patched():
        dead = world.taker()
        while not dead.at_work:
            dead.go()
        dead.die()
        pair = [world.taker(takeover=True), world.taker(takeover=True)]
        for one in pair:
            while not one.looked:
                one.go()
        for number in schedule:
            if not pair[number].over:
                pair[number].go()
        world.to_the_end()
        assert [node.lock for node in world.nodes.values()] == [None] * 3
        assert not all(one.refused for one in pair)
        taken = [one for node in world.nodes.values() for one in node.journal if one.took]
        assert len(taken) >= len(NAMES), "every node tells of the takeover"
    world.end()


def test_simulated_run_whose_lock_was_taken_over_stops_before_its_next_operation():
    world = World()
    with world.patched():
        slow = world.taker()
        while not slow.at_work:
            slow.go()
        slow.at_work = False  # it stands still, and a person thinks that it is dead
        person = world.taker(takeover=True)
        while not person.at_work:
            person.go()
        while not slow.over:
            slow.go()
        assert slow.refused
        assert slow.holder.result == "displaced"
        assert all(node.lock == person.run for node in world.nodes.values())
        world.to_the_end()
        assert not person.refused
