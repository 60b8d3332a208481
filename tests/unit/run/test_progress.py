"""What is said while an operation lasts."""

from types import SimpleNamespace

import pytest

from webha.run.progress import Progress

NODES = {name: SimpleNamespace(name=name) for name in ("nodoha3", "nodoha", "@local")}


class Ops:
    """What each host has to do: the control machine nothing."""

    def __getitem__(self, host):
        return {} if host.name == "@local" else {"x": 1}


STATE = SimpleNamespace(
    get_op_meta=lambda _: SimpleNamespace(names={"tasks/galera.py | Galera: packages"}),
    ops=Ops(),
)


@pytest.fixture
def lasting(monkeypatch):
    monkeypatch.setattr("webha.run.progress.time", SimpleNamespace(monotonic=lambda: 100.0))
    made = Progress()
    made.operation_start(STATE, "x")
    for node in NODES.values():
        made.operation_host_start(STATE, node, "x")
    return made


def test_progress_line_of_a_slow_operation_appears_after_5_seconds_and_then_at_growing_intervals(lasting):
    said = [second for second in range(130) if lasting.format_line_if_due(100.0 + second)]
    assert said == [5, 10, 20, 40, 70, 100]


def test_progress_line_names_the_operation_and_the_nodes_that_are_still_busy(lasting):
    assert lasting.format_line_if_due(106.2) == "    6 s: tasks/galera.py | Galera: packages (nodoha, nodoha3)"
    lasting.operation_host_success(STATE, NODES["nodoha"], "x")
    assert lasting.format_line_if_due(111.0) == "    11 s: tasks/galera.py | Galera: packages (nodoha3)"
    lasting.operation_host_error(STATE, NODES["nodoha3"], "x", 0, 0)
    assert lasting.format_line_if_due(200.0) is None


def test_no_progress_line_is_printed_between_operations(lasting):
    lasting.operation_end(STATE, "x")
    assert lasting.format_line_if_due(10**9) is None
    assert Progress().format_line_if_due(10**9) is None


def test_progress_line_includes_the_upload_percentage_until_the_next_operation_starts(lasting):
    Progress.detail = "34 % sent"
    assert (
        lasting.format_line_if_due(106.0) == "    6 s: tasks/galera.py | Galera: packages (nodoha, nodoha3), 34 % sent"
    )
    lasting.operation_start(STATE, "x")
    assert Progress.detail == ""
