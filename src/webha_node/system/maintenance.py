"""Detection of Pacemaker's maintenance mode and of nodes that are out of service.

In maintenance mode Pacemaker does not start, stop or move any resource. The setting is read from Pacemaker's
configuration on this node's disk, which is current while Pacemaker runs and keeps the last state while it does not.
Maintenance of a single node is not maintenance mode: when such a node leaves, the others start its resources.
"""

from functools import lru_cache
from pathlib import Path
from xml.etree import ElementTree

from webha_node.system.attributes import MAINTENANCE_ATTRIBUTE

CIB_PATH = Path("/var/lib/pacemaker/cib/cib.xml")
_TRUE_VALUES = {"true", "on", "yes", "y", "1"}  # The spellings that Pacemaker accepts.


@lru_cache(maxsize=1)
def _parse_cib(content: bytes) -> ElementTree.Element:
    return ElementTree.fromstring(content)  # noqa: S314 (Pacemaker's own file)


def find_cib_elements(path: str) -> list[ElementTree.Element]:
    try:
        return _parse_cib(CIB_PATH.read_bytes()).findall(f"configuration/{path}")
    except (OSError, ElementTree.ParseError):
        return []


def is_enabled() -> bool:
    """Return True if the cluster property maintenance-mode is on.

    A setting that cannot be read, or that depends on a rule, counts as off.
    """
    property_sets = find_cib_elements("crm_config/cluster_property_set")
    enabled_flags = [
        nvpair.get("value", "").lower() in _TRUE_VALUES and property_set.find("rule") is None
        for property_set in property_sets
        for nvpair in property_set.findall("nvpair")
        if nvpair.get("name") == "maintenance-mode"
    ]
    return bool(enabled_flags) and all(enabled_flags)


def read_out_of_service_nodes() -> dict[str, str]:
    """Return the nodes that an administrator has put into standby or maintenance.

    Each node maps to a note that says since when and why, or to an empty string if there is no note.
    """
    notes = {}
    for node in find_cib_elements("nodes/node"):
        node_attributes = {
            nvpair.get("name"): nvpair.get("value", "") for nvpair in node.iterfind("instance_attributes/nvpair")
        }
        if {node_attributes.get("standby", "").lower(), node_attributes.get("maintenance", "").lower()} & _TRUE_VALUES:
            notes[node.get("uname", "")] = node_attributes.get(MAINTENANCE_ATTRIBUTE, "")
    return notes
