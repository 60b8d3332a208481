"""The state of fencing according to crm_mon, for webha-watch and tasks/status.py."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from xml.etree import ElementTree as ET

from webha_node.monitor.state import Problem
from webha_node.system.commands import capture_stdout

EVENT_REPORT_SECONDS = 600.0  # A fencing event counts as a problem for this long, so that it causes an alert.


@dataclass(frozen=True)
class FencingState:
    """The fence devices' health and the recent events, whoever configured the devices."""

    failing_devices: tuple[str, ...] = ()
    unfenced_nodes: tuple[str, ...] = ()  # Nodes that must be fenced, and for which an attempt has failed.
    events: tuple[tuple[float, str], ...] = ()  # Unix time and node of each successful fencing, oldest first.


def parse_fencing_state(root: ET.Element) -> FencingState:
    """Read the state from the XML output of crm_mon."""
    if root.find("summary/cluster_options[@stonith-enabled='true']") is None:
        return FencingState()
    is_quorate = root.find("summary/current_dc[@with_quorum='true']") is not None
    unclean = {node.get("name", "") for node in root.iterfind("nodes/node[@unclean='true']")}
    failed = {event.get("target", "") for event in root.iterfind("fence_history/fence_event[@status='failed']")}
    events = []
    for event in root.iterfind("fence_history/fence_event[@status='success']"):
        with suppress(ValueError):
            completed = datetime.fromisoformat(event.get("completed", "").replace(" +", "+").replace(" -", "-"))
            events.append((completed.timestamp(), event.get("target", "")))
    devices = (item for item in root.iter("resource") if item.get("resource_agent", "").startswith("stonith:"))
    return FencingState(
        tuple(
            device.get("id", "")
            for device in devices
            if is_quorate and (device.get("role") != "Started" or device.get("failed") == "true")
        ),
        tuple(sorted(unclean & failed)),
        tuple(sorted(events)),
    )


def query_fencing_state() -> FencingState | None:
    """Return the current state, or None if Pacemaker does not answer."""
    output = capture_stdout("crm_mon", "--one-shot", "--inactive", "--output-as=xml")
    try:
        return parse_fencing_state(ET.fromstring(output or ""))  # noqa: S314 (from a local command)
    except ET.ParseError:
        return None


def find_fencing_faults(state: FencingState) -> Iterator[Problem]:
    """Yield the problems that need an administrator."""
    for node in state.unfenced_nodes:
        message = f"{node} could not be fenced, so nothing moves to another node. Make sure that it is off"
        yield Problem("fence-failed", "cluster", message, f"stonith_admin --confirm {node}", node)
    for device in state.failing_devices:
        yield Problem("fence-device", "cluster", f"the fence device {device} does not work", "crm_mon -1rf", device)


def find_recent_fencing(state: FencingState, now: float) -> Iterator[Problem]:
    """Yield a problem for each node that was fenced within the last minutes."""
    for node in sorted({node for at, node in state.events if now - at < EVENT_REPORT_SECONDS}):
        yield Problem("node-fenced", "cluster", f"{node} was fenced", f"stonith_admin --history {node}", node)
