"""Data classes and parsers for the Corosync and Pacemaker state that a node reports."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from xml.etree import ElementTree as ET

from webha.cluster.corosync_conf import parse_cluster_name
from webha.ground.conversions import JsonSerializable
from webha.ground.manifest import MANAGED_HEADER
from webha_node.system.attributes import MAINTENANCE_ATTRIBUTE
from webha_node.system.crm_mon import CrmStatus, Placement, parse_output, parse_score
from webha_node.system.vip import VIP_RESOURCE


@dataclass(frozen=True)
class Ticket:
    """A ticket constraint, which lets ``resource`` run only while ``ticket`` is granted."""

    id: str
    resource: str
    ticket: str


@dataclass(frozen=True)
class ClusterNodeState(JsonSerializable):
    """The Corosync and Pacemaker state of one node.

    ``corosync`` and ``pacemaker`` are the systemd states of the units, and ``key`` is the digest of the Corosync key.
    Digests and file contents are None if the file does not exist. The ``running_*`` fields hold what Corosync was
    started with or last reloaded, as recorded by this project's systemd drop-in.
    """

    installed: bool
    corosync: str
    pacemaker: str
    key: str | None = None
    running_key: str | None = None
    configuration: str | None = None
    running_configuration: str | None = None
    has_cib: bool = False
    resources: tuple[str, ...] = ()  # ids of the resources in the CIB on disk
    shipped: bool = False  # corosync.conf is byte for byte the Debian package's default
    status: CrmStatus | None = None
    preferences: tuple[Placement, ...] = ()
    tickets: tuple[Ticket, ...] = ()
    agent: bool = False  # at least one resource uses this project's resource agent
    # Nodes that are out of service for planned work, each with a note that says since when and why.
    notes: Mapping[str, str] = field(default_factory=dict)
    has_sbd: bool = False  # diskless SBD is configured
    vip: str | None = None  # the address of the virtual IP's resource

    @property
    def has_managed_config(self) -> bool:
        """True if corosync.conf starts with this project's header."""
        return MANAGED_HEADER in (self.configuration or "").partition("\n")[0]

    @property
    def is_running_managed_config(self) -> bool:
        """True if Corosync is running with a managed configuration, even if the file has changed since."""
        return self.is_running and MANAGED_HEADER in (self.running_configuration or "").partition("\n")[0]

    def is_running_managed_cluster(self, name: str) -> bool:
        """Return True if Corosync is running with a managed configuration for the cluster ``name``."""
        return self.is_running_managed_config and parse_cluster_name(self.running_configuration) == name

    @property
    def is_running(self) -> bool:
        return self.corosync in ("active", "activating", "reloading")


ClusterNodeStates = Mapping[str, ClusterNodeState | None]


@dataclass(frozen=True)
class PageResponse(JsonSerializable):
    """The result of requesting a page: the HTTP status and the site that answered.

    ``status`` is 0 if nothing answered. ``site`` comes from the X-Webha-Site header and is empty without it.
    """

    status: int
    site: str = ""
    state: str = ""  # the reason for a 503, from the header X-Webha-State

    def is_in_maintenance(self, site: str) -> bool:
        """Return True if the response is the maintenance page of ``site``."""
        return self.site == site and self.state == "maintenance"

    def is_served_by(self, site: str, empty: bool = False) -> bool:
        """Return True if the response comes from ``site`` and has a status below 500.

        With ``empty``, the site may not have a database yet, so any status is accepted.
        """
        return 0 < self.status < (600 if empty else 500) and self.site == site  # 5xx: server errors


def parse_page(text: str) -> PageResponse:
    """Parse a page check's output: the HTTP status and, if present, site name and reason for a 503."""
    status, site, reason = [*text.strip().split(" ", 2), "", ""][:3]
    return PageResponse(int(status or 0), site, reason)


def parse_crm_mon(text: str) -> CrmStatus:
    """Parse the output of ``crm_mon --one-shot --output-as=xml`` from Pacemaker 2.1 or 3.0."""
    return parse_output(text).status


@dataclass(frozen=True)
class CibSummary:
    """A summary of the CIB on disk: resource ids, location preferences and ticket constraints.

    The fields have the same meaning as in :class:`ClusterNodeState`.
    """

    resources: tuple[str, ...] = ()
    agent: bool = False
    preferences: tuple[Placement, ...] = ()
    tickets: tuple[Ticket, ...] = ()
    notes: Mapping[str, str] = field(default_factory=dict)
    has_sbd: bool = False
    vip: str | None = None


_RESOURCE_TAGS = ("primitive", "template", "group", "clone", "master", "bundle")  # from Pacemaker's resources-*.rng


_VIP_PATH = f"configuration/resources//primitive[@id='{VIP_RESOURCE}']/instance_attributes/nvpair[@name='ip']"


def parse_cib_summary(text: str) -> CibSummary:
    """Summarize the XML of a CIB file; empty text gives an empty summary.

    Raises ParseError if the XML is damaged.
    """
    if not text.strip():
        return CibSummary()
    root = ET.fromstring(text)  # noqa: S314 (from our own node's root-only file)
    resources = [element for element in root.iterfind("configuration/resources//*") if element.tag in _RESOURCE_TAGS]
    properties = {pair.get("name"): pair.get("value", "") for pair in root.iterfind("configuration/crm_config//nvpair")}
    return CibSummary(
        tuple(element.get("id", "") for element in resources),
        any(element.get("provider") == "webha" for element in resources),
        *_parse_constraints(root),
        notes={
            node.get("uname", ""): nvpair.get("value", "")
            for node in root.iterfind("configuration/nodes/node")
            for nvpair in node.iterfind("instance_attributes/nvpair")
            if nvpair.get("name") == MAINTENANCE_ATTRIBUTE
        },
        has_sbd=properties.get("have-watchdog") == "true"
        and bool(re.search("[1-9]", properties.get("stonith-watchdog-timeout", ""))),
        vip=next((pair.get("value") for pair in root.iterfind(_VIP_PATH)), None),
    )


def _parse_constraints(root: ET.Element) -> tuple[tuple[Placement, ...], tuple[Ticket, ...]]:
    """Parse the location preferences and ticket constraints in the CIB's constraints section.

    A rule counts only if it names nodes without a time limit, because a temporary move stays in the configuration after
    it has expired.
    """
    placements = [
        Placement(constraint.get("id", ""), resource, node, ban=False, score=score)
        for constraint in root.findall("configuration/constraints/rsc_location")
        for resource in _get_constrained_resource_ids(constraint)
        for node, score in _parse_node_scores(constraint)
        if node and score > 0
    ]
    tickets = [
        Ticket(constraint.get("id", ""), resource, constraint.get("ticket", ""))
        for constraint in root.findall("configuration/constraints/rsc_ticket")
        for resource in _get_constrained_resource_ids(constraint)
    ]
    return tuple(placements), tuple(tickets)


def _get_constrained_resource_ids(constraint: ET.Element) -> list[str]:
    return [
        *filter(None, [constraint.get("rsc")]),
        *(reference.get("id", "") for reference in constraint.findall("resource_set/resource_ref")),
    ]


def _parse_node_scores(location: ET.Element) -> list[tuple[str, int]]:
    """Return the nodes that a location constraint names, with their scores."""
    node_scores = [(location.get("node", ""), parse_score(location.get("score")))]
    for rule in location.findall("rule"):
        names = [
            expression.get("value", "")
            for expression in rule
            if expression.get("attribute") == "#uname" and expression.get("operation") == "eq"
        ]
        if names and len(names) == len(rule) and (len(names) == 1 or rule.get("boolean-op") == "or"):
            node_scores += [(name, parse_score(rule.get("score"))) for name in names]
    return node_scores
