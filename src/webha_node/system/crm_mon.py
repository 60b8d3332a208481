"""The parser for ``crm_mon --one-shot --output-as=xml`` from Pacemaker 2.1 and 3.0.

The fields of :class:`CrmStatus` and its parts are in the JSON of the fact ``Cluster``, so they are a public interface.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from xml.etree import ElementTree as ET


@dataclass(frozen=True)
class CrmNode:
    """A cluster node as reported by crm_mon."""

    name: str
    online: bool
    standby: bool = False
    maintenance: bool = False
    id: str = ""  # Corosync node id


INFINITY = 1_000_000  # Pacemaker's INFINITY score, which outweighs all other scores combined


@dataclass(frozen=True)
class Placement:
    """An administrator's location constraint: a preference for a node, or a ban from it.

    ``resource`` prefers ``node`` with ``score`` or, if ``ban`` is set, must not run there. ``crm_resource --move`` and
    ``--ban`` create such constraints, with an id that starts with ``cli-``.
    """

    id: str
    resource: str
    node: str
    ban: bool
    score: int = INFINITY


@dataclass(frozen=True)
class FencingState:
    """The fence devices' health and the recent events, whoever configured the devices."""

    failing_devices: tuple[str, ...] = ()
    unfenced_nodes: tuple[str, ...] = ()  # Nodes that must be fenced, and for which an attempt has failed.
    events: tuple[tuple[float, str], ...] = ()  # Unix time and node of each successful fencing, oldest first.


@dataclass(frozen=True)
class CrmResource:
    """A resource instance as reported by crm_mon, with the nodes on which it is active.

    ``stopped`` means that an administrator has set its target-role to Stopped.
    """

    id: str
    nodes: tuple[str, ...]
    failed: bool
    blocked: bool
    managed: bool = True
    stopped: bool = False


@dataclass(frozen=True)
class CrmStatus:
    """The status of the whole cluster as reported by ``crm_mon``."""

    dc: str | None
    quorate: bool
    nodes: tuple[CrmNode, ...]
    resources: tuple[CrmResource, ...] = ()
    maintenance: bool = False  # the maintenance-mode property is on
    stopped: bool = False  # the stop-all-resources property is on
    bans: tuple[Placement, ...] = ()
    asymmetric: bool = False  # symmetric-cluster=false: resources run only where a constraint allows it
    granted: tuple[str, ...] = ()  # ids of the granted tickets
    properties: Mapping[str, str] = field(default_factory=dict)  # the cluster options that crm_mon reports
    fencing: bool = False  # a fencing device is configured
    fencing_state: FencingState = field(default_factory=FencingState)

    @property
    def is_running_alone(self) -> bool:
        """True if one of several nodes has quorum by itself, as tasks/recover.py arranges."""
        return self.quorate and len(self.nodes) > 1 and sum(node.online for node in self.nodes) == 1

    def get_instances(self, resource_id: str) -> tuple[CrmResource, ...]:
        """Return the resource with the given id, or all its instances if it is cloned."""
        return tuple(resource for resource in self.resources if resource.id.partition(":")[0] == resource_id)

    def get_active_nodes(self, resource_id: str) -> set[str]:
        return {node for resource in self.get_instances(resource_id) for node in resource.nodes}


@dataclass(frozen=True)
class CrmMonOutput:
    """The cluster's status, and the details that only the node programs need."""

    status: CrmStatus
    unclean: frozenset[str]  # lost nodes that have not been fenced yet
    active: dict[str, frozenset[str]]  # the nodes of each active resource; a clone's instances share one id
    # The nodes of each resource. There are none unless it is started, managed and healthy, with no action pending.
    settled: dict[str, tuple[str, ...]]


def parse_output(text: str) -> CrmMonOutput:
    """Parse crm_mon's XML. Missing elements count as empty; raises ParseError if the XML is damaged."""
    document, end_tag, _messages = text.partition("</pacemaker-result>")  # it may log errors although it succeeds
    root = ET.fromstring(document + end_tag)  # noqa: S314 (from a node's root-only command)
    unclean = frozenset(node.get("name", "") for node in root.iterfind("nodes/node[@unclean='true']"))
    active: dict[str, frozenset[str]] = {}
    for resource in (resource for resource in root.iter("resource") if resource.get("active") == "true"):
        resource_id = resource.get("id", "").partition(":")[0]
        active[resource_id] = active.get(resource_id, frozenset()).union(_list_nodes(resource))
    settled = {
        resource.get("id", ""): _list_nodes(resource) if _is_settled(resource) else ()
        for resource in reversed(root.findall(".//resource"))  # of several with one id, the first counts
    }
    return CrmMonOutput(_parse_status(root, unclean), unclean, active, settled)


def _is_settled(resource: ET.Element) -> bool:
    return [*map(resource.get, ("role", "managed", "failed", "pending"))] == ["Started", "true", "false", None]


def _list_nodes(resource: ET.Element) -> tuple[str, ...]:
    return tuple(node.get("name", "") for node in resource.findall("node"))


def _parse_status(root: ET.Element, unclean: frozenset[str]) -> CrmStatus:
    dc = next((element.attrib for element in root.iterfind("summary/current_dc")), {})
    properties = next((element.attrib for element in root.iterfind("summary/cluster_options")), {})
    is_quorate = dc.get("with_quorum") == "true"
    devices = [item for item in root.iter("resource") if item.get("resource_agent", "").startswith("stonith:")]
    return CrmStatus(
        dc=dc.get("name") if dc.get("present") == "true" else None,
        quorate=is_quorate,
        nodes=tuple(
            CrmNode(
                name=node.get("name", ""),
                online=node.get("online") == "true" and node.get("pending") != "true",
                standby=node.get("standby") == "true",
                maintenance=node.get("maintenance") == "true",
                id=node.get("id", ""),
            )
            for node in root.iterfind("nodes/node")
        ),
        resources=tuple(
            CrmResource(
                id=resource.get("id", ""),
                nodes=_list_nodes(resource) if resource.get("active") == "true" else (),
                failed=resource.get("failed") == "true",
                blocked=resource.get("blocked") == "true",
                managed=resource.get("managed") != "false",
                stopped=resource.get("target_role", "").lower() == "stopped",
            )
            for resource in root.iter("resource")
        ),
        maintenance=properties.get("maintenance-mode") == "true",
        stopped=properties.get("stop-all-resources") == "true",
        bans=tuple(
            Placement(
                ban.get("id", ""),
                ban.get("resource", ""),
                ban.get("node", ""),
                ban=True,
                score=parse_score(ban.get("weight")),
            )
            for ban in root.iterfind("bans/ban")
        ),
        asymmetric=properties.get("symmetric-cluster") == "false",
        granted=tuple(ticket.get("id", "") for ticket in root.iterfind("tickets/ticket[@status='granted']")),
        properties=dict(properties),
        fencing=bool(devices),
        fencing_state=_parse_fencing_state(root, devices if is_quorate else [], unclean)
        if properties.get("stonith-enabled") == "true"
        else FencingState(),
    )


def _parse_fencing_state(root: ET.Element, devices: list[ET.Element], unclean: frozenset[str]) -> FencingState:
    failed = {event.get("target", "") for event in root.iterfind("fence_history/fence_event[@status='failed']")}
    events = []
    for event in root.iterfind("fence_history/fence_event[@status='success']"):
        with suppress(ValueError):
            completed = datetime.fromisoformat(event.get("completed", "").replace(" +", "+").replace(" -", "-"))
            events.append((completed.timestamp(), event.get("target", "")))
    return FencingState(
        tuple(
            device.get("id", "")
            for device in devices
            if device.get("role") != "Started" or device.get("failed") == "true"
        ),
        tuple(sorted(unclean & failed)),
        tuple(sorted(events)),
    )


def parse_score(text: str | None) -> int:
    """Parse a score the way Pacemaker does; return 0 if the text is not a score."""
    word = (text or "").upper().removeprefix("+")
    if word.removeprefix("-") == "INFINITY":
        return -INFINITY if word.startswith("-") else INFINITY
    return max(-INFINITY, min(INFINITY, int(word))) if re.fullmatch(r"-?\d{1,18}", word) else 0
