"""Runs that wait for the cluster's lock, with pyinfra's real command line."""

import pytest

from ..stubs import NAMES
from .control import CHANGE, Control, ended

WAIT = ("--data", "wait=50")
INTERRUPT = "import signal\nif context.is_first_node():\n    signal.raise_signal(signal.SIGTERM)\n"
# The plan depends on what the previous run has left, and the operation fails if two runs overlap.
COUNT = """
log = Path(__file__).absolute().parent.parent / "nodes" / host.name / "log"
count = len(log.read_text().split()) if log.exists() else 0
says(name="Count", command=f"mkdir busy && sleep 0.3 && echo {count} >> log && rmdir busy")
"""


@pytest.fixture
def create_control(tmp_path):
    def create(name):
        control = Control(tmp_path / name, tmp_path / "nodes")
        with (control.place / "config.py").open("a") as file:
            file.write("webha.run.deploy_lock.WAIT_POLL_SECONDS = 0.5\n")
        return control

    return create


def test_runs_that_start_together_and_wait_all_succeed_one_after_the_other(create_control):
    controls = [create_control(name) for name in "abc"]
    runs = [control.start(COUNT, *WAIT) for control in controls]
    assert [result.err for result in map(ended, runs) if result.code] == []
    assert {(controls[0].nodes / name / "log").read_text() for name in NAMES} == {"0\n1\n2\n"}
    assert controls[0].locks() == []


def test_waiting_run_names_the_holder_and_gives_up_at_its_limit(create_control):
    first, second = create_control("first"), create_control("second")
    holder = first.held()
    result = second.run(CHANGE, "--data", "wait=1")
    assert (result.code, first.locks()) == (1, list(NAMES))
    assert "Waiting up to 1 s, because a run of " in result.err
    assert "This run has waited for 1 s" in result.err
    first.go()
    assert ended(holder).code == 0


@pytest.mark.parametrize("body", [CHANGE, INTERRUPT, "context.call_or_abort(int, 'x')\n"])
def test_waiting_run_releases_the_lock_if_it_ends_before_its_first_operation(create_control, body):
    control = create_control("control")
    control.run(body, *WAIT, yes=False, typed="no\n")
    assert (control.locks(), control.journal()) == ([], [])


def test_wait_must_be_a_number_of_seconds(create_control):
    assert "wait is '10m': allowed is a number of seconds" in create_control("a").run(CHANGE, "--data", "wait=10m").err
