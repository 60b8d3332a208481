"""The progress lines that are printed during a slow operation."""

from types import SimpleNamespace

import pytest

from webha.run.progress import Progress

NODES = {name: SimpleNamespace(name=name) for name in ("nodoha3", "nodoha", "@local")}


class OperationsByHost:
    """The operations of each host. The control machine has none."""

    def __getitem__(self, host):
        return {} if host.name == "@local" else {"x": 1}


STATE = SimpleNamespace(
    get_op_meta=lambda _: SimpleNamespace(names={"tasks/galera.py | Galera: packages"}),
    ops=OperationsByHost(),
)


@pytest.fixture
def progress(monkeypatch):
    monkeypatch.setattr("webha.run.progress.time", SimpleNamespace(monotonic=lambda: 100.0))
    tracker = Progress()
    tracker.operation_start(STATE, "x")
    for node in NODES.values():
        tracker.operation_host_start(STATE, node, "x")
    return tracker


def test_progress_line_of_a_slow_operation_appears_after_5_seconds_and_then_at_growing_intervals(progress):
    report_seconds = [second for second in range(130) if progress.format_line_if_due(100.0 + second)]
    assert report_seconds == [5, 10, 20, 40, 70, 100]


def test_progress_line_names_the_operation_and_the_nodes_that_are_still_busy(progress):
    assert progress.format_line_if_due(106.2) == "    6 s: tasks/galera.py | Galera: packages (nodoha, nodoha3)"
    progress.operation_host_success(STATE, NODES["nodoha"], "x")
    assert progress.format_line_if_due(111.0) == "    11 s: tasks/galera.py | Galera: packages (nodoha3)"
    progress.operation_host_error(STATE, NODES["nodoha3"], "x", 0, 0)
    assert progress.format_line_if_due(200.0) is None


def test_no_progress_line_is_printed_between_operations(progress):
    progress.operation_end(STATE, "x")
    assert progress.format_line_if_due(10**9) is None
    assert Progress().format_line_if_due(10**9) is None


def test_progress_line_includes_the_upload_percentage_until_the_next_operation_starts(progress):
    Progress.detail = "34 % sent"
    assert (
        progress.format_line_if_due(106.0) == "    6 s: tasks/galera.py | Galera: packages (nodoha, nodoha3), 34 % sent"
    )
    progress.operation_start(STATE, "x")
    assert Progress.detail == ""
