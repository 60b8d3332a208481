"""Concurrent runs on three simulated nodes, in any order of their steps, with killed runs and a node outage.

The runs use the real :class:`webha.run.deploy_lock.DeployLock`. The nodes answer like the scripts of
:mod:`webha.lock.commands`.
"""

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
    """A node's lock and journal, and whether it is reachable."""

    name: str
    lock: LockHolder | None = None
    journal: list[JournalEntry] = field(default_factory=list)
    is_unreachable: bool = False
    drops_commands: bool = True  # while unreachable; if False, it executes them and only the reply is lost

    def get_lock_state(self):
        return free(*self.journal) if self.lock is None else NodeLockState(lock(self.lock), tuple(self.journal))

    def answer(self, command):
        reply = None if self.is_unreachable and self.drops_commands else self.execute(*command)
        return None if self.is_unreachable else reply

    def execute(self, verb, holder, argument):
        if verb == "take":
            if self.lock is None or (argument is not None and lock(self.lock) == argument):
                self.lock = holder
                return REPLY_ACQUIRED
            return encoded(self.lock.file_content)
        self.journal += [argument] if argument is not None else []
        self.lock = None if self.lock == holder else self.lock
        return [REPLY_RELEASED]


class SimulatedRun:
    """A run that checks and acquires the lock, runs two operations and releases it. Each node request is a step."""

    def __init__(self, simulation, number, takeover=False, changes=False):
        self.simulation, self.run = simulation, run(number, nodes=NAMES)
        self.has_checked = self.is_working = self.refused = self.dead = False
        self.changes = {"An operation": ("nodoha",)} if changes else {}
        self.holder = deploy_lock.DeployLock()
        self.holder.hosts, self.holder.takeover = list(simulation.nodes.values()), takeover
        self.thread = greenlet(self._run_steps)

    def _run_steps(self):
        try:
            self.holder.require_lock_available()
            self.has_checked = True
            self.simulation.step()
            for _ in range(2):
                self.holder.acquire_or_verify(STATE, "x")
                assert not self.dead
                self.is_working = True
                self.simulation.assert_exclusive()
                self.simulation.step()
                self.is_working = False
        except PyinfraError:
            self.refused = True
        self.is_working = False
        if self.holder.is_held:
            self.holder.release(self.holder.build_journal_entry(STATE))

    @property
    def has_ended(self):
        return self.dead or self.thread.dead

    def advance(self):
        """Execute one step."""
        self.simulation.current = self
        self.thread.switch()

    def die(self):
        """Kill the run at its current step, without any cleanup."""
        self.dead, self.is_working = True, False


class Simulation:
    """Three nodes and the runs that use them."""

    def __init__(self):
        self.nodes = {name: Node(name) for name in NAMES}
        self.runs = []
        self.main = getcurrent()
        self.current = None

    def add_run(self, **action):
        self.runs.append(SimulatedRun(self, len(self.runs) + 1, **action))
        return self.runs[-1]

    def step(self):
        self.main.switch()

    def assert_exclusive(self):
        working = [simulated_run for simulated_run in self.runs if simulated_run.is_working]
        assert len(working) <= 1, [simulated_run.run.id for simulated_run in working]

    def run_or_none(self, node, command, *_):
        self.step()
        return node.answer(command)

    def run_or_raise(self, node, command, *_):
        answer = self.run_or_none(node, command)
        if answer is None:
            raise PyinfraError("no answer")
        return answer

    def query_fact(self, node, *_, **__):
        self.step()
        return None if node.is_unreachable else node.get_lock_state()

    def finish_all(self):
        for simulated_run in self.runs:
            while not simulated_run.has_ended:
                simulated_run.advance()

    def patched(self):
        stand_ins = {
            "run_or_none": self.run_or_none,
            "run_or_raise": self.run_or_raise,
            "query_fact": self.query_fact,
            "gevent": SimpleNamespace(
                spawn=lambda work, *arguments, **keywords: SimpleNamespace(value=work(*arguments, **keywords)),
                joinall=lambda *_, **__: None,
            ),
            "changes": SimpleNamespace(
                create_run_record=lambda *_: self.current.run,
                find_changed_operations=lambda *_: self.current.changes,
                find_unfinished_operations=lambda *_: {},
                determine_run_result=lambda *_: "done",
            ),
            "commands": SimpleNamespace(
                REPLY_ACQUIRED=REPLY_ACQUIRED,
                REPLY_RELEASED=REPLY_RELEASED,
                REPLY_NOT_ROOT="",
                build_acquire_command=lambda holder, old_lock: ("take", holder, old_lock),
                build_release_command=lambda holder, entry, _: ("give back", holder, entry),
            ),
            "summary": SimpleNamespace(add_final_note=lambda _: None),
            "MIN_RECHECK_SECONDS": 0,
            "RECHECK_FACTOR": 0,
            "_get_operation_privileges": lambda *_: {},
            "outcome": SimpleNamespace(exit_on_signals=lambda: None),
            "pyinfra_patches": SimpleNamespace(is_cli_loaded=lambda: True),
        }
        return patch.multiple(deploy_lock, **stand_ins)

    def close(self):
        for simulated_run in self.runs:  # end the greenlets of killed runs
            simulated_run.thread.throw(GreenletExit) if not simulated_run.thread.dead else None


SCHEDULE = st.lists(
    st.tuples(st.integers(0, 2), st.sampled_from(["go"] * 14 + ["die", "leave", "return"])), max_size=60
)
TWO_RUN_SCHEDULE = st.lists(st.integers(0, 1), max_size=60)


@settings(deadline=None)
@given(TWO_RUN_SCHEDULE, st.booleans())
@example([0, 1] * 30, False)
def test_only_one_of_two_concurrent_runs_works_at_a_time_and_no_lock_is_left(schedule, changes):
    simulation = Simulation()
    with simulation.patched():
        pair = [simulation.add_run(changes=changes), simulation.add_run(changes=changes)]
        for number in schedule:
            if not pair[number].has_ended:
                pair[number].advance()
        simulation.finish_all()
        assert not all(simulated_run.refused for simulated_run in pair)
        assert [node.lock for node in simulation.nodes.values()] == [None] * 3
        following = simulation.add_run()
        simulation.finish_all()
        assert not following.refused


@settings(deadline=None)
@given(SCHEDULE, st.sampled_from(NAMES), st.booleans())
def test_cluster_lock_stays_exclusive_through_crashes_and_outages_and_can_always_be_taken_over(
    schedule, unreliable_node, deaf
):
    """Runs are killed, and one node is unreachable for a while. A takeover is needed only after a kill."""
    simulation = Simulation()
    node = simulation.nodes[unreliable_node]
    node.drops_commands = deaf
    with simulation.patched():
        trio = [simulation.add_run(), simulation.add_run(changes=True), simulation.add_run()]
        for number, action in schedule:
            if action == "go" and not trio[number].has_ended:
                trio[number].advance()
            elif action == "die":
                trio[number].die()
            elif action in ("leave", "return"):
                node.is_unreachable = action == "leave"
        simulation.finish_all()
        node.is_unreachable = False
        if not any(simulated_run.dead for simulated_run in trio):
            following = simulation.add_run()
            simulation.finish_all()
            assert not following.refused
        takeover_run = simulation.add_run(takeover=True)
        simulation.finish_all()
        assert not takeover_run.refused
        assert [other_node.lock for other_node in simulation.nodes.values()] == [None] * 3
        last = simulation.add_run()
        simulation.finish_all()
        assert not last.refused
    simulation.close()


@settings(deadline=None)
@given(st.integers(0, 14), TWO_RUN_SCHEDULE)
def test_killed_run_blocks_later_runs_only_if_it_had_locked_every_node(steps, schedule):
    """If the run had not locked all nodes, it had either not started its work or already finished it."""
    simulation = Simulation()
    with simulation.patched():
        killed = simulation.add_run()
        for _ in range(steps):
            if not killed.has_ended:
                killed.advance()
        held = all(other_node.lock for other_node in simulation.nodes.values())
        killed.die()
        pair = [simulation.add_run(), simulation.add_run()]
        for number in schedule:
            if not pair[number].has_ended:
                pair[number].advance()
        simulation.finish_all()
        assert (
            all(simulated_run.refused for simulated_run in pair)
            if held
            else not all(simulated_run.refused for simulated_run in pair)
        )
    simulation.close()


@settings(deadline=None)
@given(TWO_RUN_SCHEDULE)
def test_two_runs_that_take_over_the_same_stale_deploy_lock_never_work_at_the_same_time(schedule):
    """A run that checks later sees the other run's lock and takes that over, as the user has asked."""
    simulation = Simulation()
    with simulation.patched():
        dead = simulation.add_run()
        while not dead.is_working:
            dead.advance()
        dead.die()
        pair = [simulation.add_run(takeover=True), simulation.add_run(takeover=True)]
        for item in pair:
            while not item.has_checked:
                item.advance()
        for number in schedule:
            if not pair[number].has_ended:
                pair[number].advance()
        simulation.finish_all()
        assert [node.lock for node in simulation.nodes.values()] == [None] * 3
        assert not all(item.refused for item in pair)
        taken = [item for node in simulation.nodes.values() for item in node.journal if item.took]
        assert len(taken) >= len(NAMES), "every node journals the takeover"
    simulation.close()


def test_simulated_run_whose_lock_was_taken_over_stops_before_its_next_operation():
    simulation = Simulation()
    with simulation.patched():
        slow = simulation.add_run()
        while not slow.is_working:
            slow.advance()
        slow.is_working = False  # the run is stalled, and the user thinks that it is dead
        takeover_run = simulation.add_run(takeover=True)
        while not takeover_run.is_working:
            takeover_run.advance()
        while not slow.has_ended:
            slow.advance()
        assert slow.refused
        assert slow.holder.result == "displaced"
        assert all(node.lock == takeover_run.run for node in simulation.nodes.values())
        simulation.finish_all()
        assert not takeover_run.refused
