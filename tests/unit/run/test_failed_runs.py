"""How pyinfra's real command line ends when an operation fails or a fact cannot be read."""

import pytest

from ..lock.control import Control

SUMMARY = """
from webha.run import summary


@operation()
def serves():
    summary.report_page_served("10.0.0.250", "nodoha")
    summary.add_final_note("a note")
    host.noop("served")
    return
    yield


summary.set_summary_rows(page="http://10.0.0.250/", at_risk="no fencing", next="tasks/status.py")
serves(name="The page")
"""
FACT = """
from webha.ground import probe
from webha.ground.fact import Probe


class Count(Probe):
    lasting = {lasting}

    def command(self):
        return probe.build_script({{"first": "echo 1", "count": {command!r} if host.name == "nodoha2" else "echo 2"}})

    def answer(self, answers):
        return int(answers["first"].text) + int(answers["count"].text)


@operation()
def counts():
    host.noop(str(host.get_fact(Count)))
    return
    yield


counts(name="Counting")
"""


@pytest.fixture
def control(tmp_path):
    return Control(tmp_path / "control", tmp_path / "nodes")


def test_successful_run_prints_its_summary_last(control):
    run = control.run(SUMMARY)
    assert run.code == 0
    assert run.err.endswith("next        tasks/status.py\na note\n")


def test_failed_run_prints_its_error_last_and_no_summary(control):
    run = control.run(f'{SUMMARY}refuses(name="The last step")\n')
    assert run.code == 1
    assert "tasks/status.py" not in run.err
    before, _, end = run.err.rpartition("--> Failed in The last step:\n")
    assert "a note" in before
    assert len(end.splitlines()) == 3
    assert all(line.endswith("refused: it is somebody's") for line in end.splitlines())


@pytest.mark.parametrize("lasting", [True, False])
@pytest.mark.parametrize(
    ("command", "detail"),
    [("echo many", "unexpected output 'many'"), ("echo no such table >&2; exit 2", "exit status 2: no such table")],
)
def test_failed_query_of_a_node_is_reported_with_node_command_and_cause_and_no_traceback(
    control, command, detail, lasting
):
    run = control.run(FACT.format(command=command, lasting=lasting))
    assert run.code == 1
    assert f"cannot read `{command}` on nodoha2: {detail}" in run.err.rpartition("--> Failed in Counting:")[2]
    assert "Traceback" not in run.err
