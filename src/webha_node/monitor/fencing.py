"""The state of fencing according to crm_mon, for webha-watch and tasks/status.py."""

from collections.abc import Iterator
from xml.etree.ElementTree import ParseError

from webha_node.monitor.state import Problem, create_problem
from webha_node.system.commands import capture_stdout
from webha_node.system.crm_mon import FencingState, parse_output

__all__ = ["FencingState", "find_fencing_faults", "find_recent_fencing", "query_fencing_state"]

EVENT_REPORT_SECONDS = 600.0  # A fencing event counts as a problem for this long, so that it causes an alert.


def query_fencing_state() -> FencingState | None:
    """Return the current state, or None if Pacemaker does not answer."""
    output = capture_stdout("crm_mon", "--one-shot", "--inactive", "--output-as=xml")
    try:
        return parse_output(output or "").status.fencing_state
    except ParseError:
        return None


def find_fencing_faults(state: FencingState) -> Iterator[Problem]:
    """Yield the problems that need an administrator."""
    for node in state.unfenced_nodes:
        message = f"{node} could not be fenced, so nothing moves to another node. Make sure that it is off"
        yield create_problem("fence-failed", message, f"stonith_admin --confirm {node}", node)
    for device in state.failing_devices:
        yield create_problem("fence-device", f"the fence device {device} does not work", "crm_mon -1rf", device)


def find_recent_fencing(state: FencingState, now: float) -> Iterator[Problem]:
    """Yield a problem for each node that was fenced within the last minutes."""
    for node in sorted({node for at, node in state.events if now - at < EVENT_REPORT_SECONDS}):
        yield create_problem("node-fenced", f"{node} was fenced", f"stonith_admin --history {node}", node)
