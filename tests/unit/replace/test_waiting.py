"""The wait for a new machine that is slow to unpack the release."""

from types import SimpleNamespace

import pytest
from pyinfra.api.command import FunctionCommand
from pyinfra.api.exceptions import PyinfraError

from webha.replace import operations
from webha.replace.facts import HealthPage, ReadinessState
from webha.run.progress import Progress

from ..stubs import execute_operation

MISSING = ("volume: the current release is not on this node's disk",)


@pytest.fixture
def wait(monkeypatch):
    """Return a function that waits, on a simulated clock, for a node whose state is a function of the time."""

    def wait_for(get_state):
        clock, shown = SimpleNamespace(now=0.0), []

        def sleep(seconds):
            clock.now += seconds
            shown.append(Progress.detail)

        monkeypatch.setattr(operations, "time", SimpleNamespace(monotonic=lambda: clock.now))
        monkeypatch.setattr(operations.concurrency, "sleep", sleep)
        monkeypatch.setattr(operations, "inventory", SimpleNamespace(get_host=str))
        monkeypatch.setattr(operations, "NodeRunner", lambda: SimpleNamespace(privileges={}))
        monkeypatch.setattr(operations, "query_fact", lambda *_, **__: get_state(clock.now))
        monkeypatch.setattr(operations, "run_or_refuse", lambda work: [FunctionCommand(work, (), {})])
        (command,) = execute_operation(operations.wait_for_readiness, 8081, facts={HealthPage: ""}).commands
        command.function()
        return shown

    return wait_for


def test_wait_for_a_new_node_lasts_hours_while_it_unpacks_the_site_and_shows_progress(wait):
    def get_state(now):
        if now < 7200:
            return ReadinessState("", MISSING, "first", f"{now // 72:.0f}")
        return ReadinessState("ready", (), "", "")

    assert "unpacking the release, 50 %" in wait(get_state)


def test_timeout_waiting_for_a_new_node_names_the_problem_that_the_node_reported(wait):
    with pytest.raises(PyinfraError, match="not ready to serve the site in time: volume: the current release is not"):
        wait(lambda _: ReadinessState("", MISSING, "", ""))


@pytest.mark.parametrize("restarts", [True, False], ids=["keeps starting again", "hangs"])
def test_wait_for_a_new_node_times_out_if_unpacking_the_site_hangs_or_keeps_restarting(wait, restarts):
    with pytest.raises(PyinfraError, match="webha-release"):
        wait(lambda now: ReadinessState("", MISSING, f"attempt {now // 60 * restarts}", f"{now % 60 * restarts}"))
