"""Read Pacemaker's status, and set the node attributes that take a node out of service."""

from collections.abc import Callable
from dataclasses import dataclass

from webha_node.system import attributes, crm_mon
from webha_node.system.commands import capture_stdout, run, wait_until
from webha_node.upkeep.values import UpkeepError, require_success

STANDBY_ATTRIBUTE = "standby"  # Pacemaker's own attribute: no resource runs on a node in standby
COMMAND_TIMEOUT_SECONDS = 30.0
PERMANENT, UNTIL_REBOOT = "forever", "reboot"  # an attribute's lifetimes


@dataclass(frozen=True)
class PacemakerStatus:
    """The cluster's quorum, node states and active resources, as reported by Pacemaker."""

    quorate: bool
    online: frozenset[str]
    standby: frozenset[str]
    active: dict[str, frozenset[str]]  # maps a resource ID to the nodes where it is active
    unclean: frozenset[str] = frozenset()  # lost nodes that have not been fenced yet

    def list_active_resources(self, node: str) -> list[str]:
        return sorted(resource_id for resource_id, nodes in self.active.items() if node in nodes)


def query_status() -> PacemakerStatus | None:
    """Return Pacemaker's status, or None if it does not answer."""
    text = capture_stdout("crm_mon", "--one-shot", "--inactive", "--output-as=xml", seconds=COMMAND_TIMEOUT_SECONDS)
    return None if text is None else parse_status_xml(text)


def parse_status_xml(text: str) -> PacemakerStatus:
    """Parse the XML output of crm_mon (Pacemaker 2.1 and 3.0)."""
    output = crm_mon.parse_output(text)
    return PacemakerStatus(
        output.status.quorate,
        frozenset(node.name for node in output.status.nodes if node.online),
        frozenset(node.name for node in output.status.nodes if node.standby),
        output.active,
        output.unclean,
    )


def set_node_attribute(node: str, name: str, value: str, lifetime: str = PERMANENT) -> None:
    _change_node_attribute(node, name, lifetime, "--update", value)


def delete_node_attribute(node: str, name: str, lifetime: str = PERMANENT) -> None:
    """Delete an attribute of a node; it is not an error if the attribute is missing."""
    _change_node_attribute(node, name, lifetime, "--delete")


def read_out_of_service_note(node: str) -> str | None:
    """Return the note that says since when and why the node is out of service, or None if it is not."""
    command = _build_attribute_command(node, attributes.MAINTENANCE_ATTRIBUTE, PERMANENT)
    output = capture_stdout(*command, "--query", "--quiet")
    return (output or "").strip() or None


def _build_attribute_command(node: str, name: str, lifetime: str) -> tuple[str, ...]:
    return ("crm_attribute", "--node", node, "--name", name, "--lifetime", lifetime)


def _change_node_attribute(node: str, name: str, lifetime: str, *options: str) -> None:
    process = run(*_build_attribute_command(node, name, lifetime), *options, seconds=COMMAND_TIMEOUT_SECONDS)
    require_success(process, f"Pacemaker did not change the attribute {name} of {node}")


def wait_for_status(condition: Callable[[PacemakerStatus], bool], seconds: float, description: str) -> None:
    """Wait until Pacemaker's status meets ``condition``; raise UpkeepError on timeout.

    ``description`` names the condition in the error message.
    """
    if not wait_until(lambda: (status := query_status()) is not None and condition(status), seconds, 0.5):
        raise UpkeepError(f"timed out after {seconds:.0f} s waiting for {description}: see crm_mon -1rf")
