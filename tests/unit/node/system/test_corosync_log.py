"""Which nodes left cleanly, according to the log of Corosync 3.1.9."""

import pytest

from webha_node.system import corosync_log
from webha_node.system.corosync_log import DepartureTracker

NODES = ("nodoha", "nodoha2", "nodoha3")
LEFT = "[TOTEM ] A new membership (2.d) was formed. Members left: 1"
BOTH = "[TOTEM ] A new membership (1.23) was formed. Members joined: 3 left: 3"
JOINED = "[TOTEM ] A new membership (1.1a) was formed. Members joined: 1 2"
FAILED = "[TOTEM ] Failed to receive the leave message. failed: {}"


@pytest.fixture
def read_departures(tmp_path, monkeypatch):
    """Log these lines, reading after each one, and return the nodes that left cleanly."""
    monkeypatch.setattr(corosync_log, "COROSYNC_LOG_PATH", tmp_path / "corosync.log")

    def run(*lines, has_newline=True):
        tracker = DepartureTracker(NODES)
        for line in lines:
            with corosync_log.COROSYNC_LOG_PATH.open("a") as log:
                log.write(f"Nov 27 23:47:41 [15497] nodoha3 corosync notice  {line}" + ("\n" if has_newline else ""))
            tracker.update_from_log()
        return tracker.names

    return run


@pytest.mark.parametrize(
    ("lines", "names"),
    [
        ((), set()),
        ((LEFT,), {"nodoha"}),
        ((LEFT, FAILED.format(1)), set()),  # killed, cut off, or its machine is gone
        ((BOTH, FAILED.format(3)), set()),
        ((BOTH,), set()),  # restarted cleanly
        ((LEFT, JOINED), set()),
        ((LEFT, LEFT.replace("left: 1", "left: 2")), {"nodoha", "nodoha2"}),
        ((LEFT.replace("left: 1", "left: 1 2"), FAILED.format("1 2")), set()),
        ((LEFT.replace("left: 1", "left: 1 2"), FAILED.format(2)), {"nodoha"}),
        ((LEFT.replace("left: 1", "left: 9"),), set()),
        (("[QUORUM] Sync left[1]: 1",), set()),
    ],
)
def test_corosync_log_distinguishes_nodes_that_left_cleanly_from_lost_nodes(read_departures, lines, names):
    assert read_departures(*lines) == names


def test_incomplete_corosync_log_line_is_parsed_only_once_it_is_complete(read_departures):
    assert read_departures(LEFT, has_newline=False) == set()
    with corosync_log.COROSYNC_LOG_PATH.open("a") as log:
        log.write("\n")
    assert read_departures() == set(), "this tracker has not read the log yet"
    tracker = DepartureTracker(NODES)
    tracker.update_from_log()
    assert tracker.names == {"nodoha"}, "lines from before the tracker's start count"


def test_list_of_nodes_that_left_cleanly_is_kept_when_the_corosync_log_is_missing_or_rotated(read_departures):
    assert read_departures() == set()
    tracker = DepartureTracker(NODES)
    read_departures(LEFT, LEFT)
    tracker.update_from_log()
    corosync_log.COROSYNC_LOG_PATH.write_text("")
    tracker.update_from_log()
    assert tracker.names == {"nodoha"}
    corosync_log.COROSYNC_LOG_PATH.write_text(f"x {JOINED}\n")
    tracker.update_from_log()
    assert tracker.names == set()
