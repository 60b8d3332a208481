"""Whether a person has put the cluster into maintenance mode, by which nothing of Pacemaker's is started, stopped or moved.

Asked of Pacemaker's own configuration on this node's disk: it is there while Pacemaker runs, and is what it said last while it does
not. Node maintenance is not it: when such a node leaves, the others start its resources.
"""

from functools import lru_cache
from pathlib import Path
from xml.etree import ElementTree

from webha_node.attributes import NOTE

CIB = Path("/var/lib/pacemaker/cib/cib.xml")
_TRUE = {"true", "on", "yes", "y", "1"}  # Pacemaker's


@lru_cache(maxsize=1)
def _parse_cib(content: bytes) -> ElementTree.Element:
    return ElementTree.fromstring(content)  # noqa: S314 (Pacemaker's own file)


def _configured(path: str) -> list[ElementTree.Element]:
    try:
        return _parse_cib(CIB.read_bytes()).findall(f"configuration/{path}")
    except (OSError, ElementTree.ParseError):
        return []


def on() -> bool:
    """Whether maintenance-mode is on; what cannot be read, or depends on a rule, does not say so."""
    sets = _configured("crm_config/cluster_property_set")
    said = [
        value.get("value", "").lower() in _TRUE and one.find("rule") is None
        for one in sets
        for value in one.findall("nvpair")
        if value.get("name") == "maintenance-mode"
    ]
    return bool(said) and all(said)


def planned() -> dict[str, str]:
    """Return the nodes that a person has put into standby or maintenance: to since when and why, if that is told."""
    found = {}
    for node in _configured("nodes/node"):
        said = {one.get("name"): one.get("value", "") for one in node.iterfind("instance_attributes/nvpair")}
        if {said.get("standby", "").lower(), said.get("maintenance", "").lower()} & _TRUE:
            found[node.get("uname", "")] = said.get(NOTE, "")
    return found
