"""References between CIB objects, and removal of objects without leaving dangling references.

Pacemaker rejects a configuration in which an IDREF of its schema points to nothing, or in which a group, clone, tag or
set is empty.
"""

from collections.abc import Iterable, Iterator
from copy import deepcopy
from xml.etree import ElementTree as ET

_OURS = ("primitive", "clone", "rsc_location", "rsc_colocation", "rsc_order", "alert")  # every kind this project has created
_WRAPPERS = ("group", "clone", "master", "bundle")  # resources that contain other resources
_POINTERS = ("obj_ref", "resource_ref", "role")  # elements whose ``id`` refers to another object
_PEOPLE = ("acl_target", "node")  # elements whose ``id`` is a user or node, not a configuration object
_PARTS = ("instance_attributes", "meta_attributes", "utilization", "operations", "op", "rule", "nvpair", "resource_set")
# Attributes by which an element names the object it applies to; it has no purpose without that object.
_ABOUT = ("rsc", "with-rsc", "first", "then", "reference")
# Elements that must not be empty, with the children they need. A bundle may be empty, because it is a container.
_NEVER_EMPTY = {
    "group": ("primitive",),
    "clone": ("primitive", "group"),
    "master": ("primitive", "group"),
    "tag": ("obj_ref",),
    "resource_set": ("resource_ref",),
    **dict.fromkeys(("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"), ("resource_set",)),
}


def identity(element: ET.Element) -> str | None:
    return None if element.tag in (*_POINTERS, *_PEOPLE) else element.get("id")


def identities(root: ET.Element) -> set[str]:
    """Return the ids of ``root`` and of all objects below it."""
    return {object_id for element in root.iter() if (object_id := identity(element)) is not None}


def find_object(root: ET.Element, object_id: str) -> ET.Element | None:
    return next((element for element in root.iter() if identity(element) == object_id), None)


def around(root: ET.Element, object_id: str) -> list[ET.Element]:
    """Return the groups, clones and bundles that contain the given primitive, outermost first."""
    for child in root:
        if child.tag == "primitive" and child.get("id") == object_id:
            return [root] if root.tag in _WRAPPERS else []
        if inner := around(child, object_id):
            return [root, *inner] if root.tag in _WRAPPERS else inner
    return []


def removed(root: ET.Element, ids: Iterable[str]) -> list[str]:
    """Remove the objects ``ids`` and their dependents in place; return a line per removed object.

    Their constraints, tickets and permissions are removed, as are their entries in foreign tags and sets. A group,
    clone, tag, set or constraint that becomes empty is removed too, along with whatever refers to it.
    """
    removed_ids = set(ids) - {element.get("id") for element in root.iter() if identity(element) and element.tag not in _OURS}
    lines: list[str] = []

    def prune_children(parent: ET.Element) -> bool:
        removed_any = False
        for child in list(parent):
            emptied = prune_children(child)
            if identity(child) in removed_ids or _about(child, removed_ids) or (emptied and _empty(child)):
                parent.remove(child)
                removed_ids.update(identities(child))
                removed_any = True
                if child.tag not in ("obj_ref", "resource_ref"):
                    lines.append(f"{child.tag} {identity(child) or child.get('id-ref')}")
        return removed_any

    previous_count = -1
    while len(lines) != previous_count:  # repeat, because other objects may have referred to those just removed
        previous_count = len(lines)
        prune_children(root)
    return lines


def holding(root: ET.Element, ids: Iterable[str]) -> list[str]:
    """Describe the foreign objects that contain or use ``ids`` and would change without them."""
    ids = set(ids)
    problems = []
    for wrapper in root.iter():
        members = [member for member in wrapper if member.tag == "primitive"]
        managed_ids = [member.get("id", "") for member in members if member.get("id") in ids]
        name = wrapper.get("id")
        if wrapper.tag == "bundle" and managed_ids:
            problems.append(f"{managed_ids[0]} is in your own bundle {name}: take it out with crm configure edit {name}")
        elif wrapper.tag == "group" and managed_ids and len(managed_ids) < len(members):
            problems += [f"{resource_id} is in your own group {name}: crm configure modgroup {name} remove {resource_id}" for resource_id in managed_ids]
    pruned_root = deepcopy(root)
    removed(pruned_root, ids)
    for owner, target in dict.fromkeys(reference for reference in dangling(pruned_root) if reference not in set(dangling(root))):
        problems.append(
            f"{owner} refers to values of {target}, which will be removed: give it its own with crm configure edit {owner}"
        )
    return problems


def dangling(root: ET.Element) -> Iterator[tuple[str, str]]:
    """Return an (owner id, missing id) pair for each reference to an object that does not exist.

    The owner is the referring object. For a nested part such as an nvpair, it is the enclosing object.
    """
    known_ids = identities(root)

    def find_in_subtree(element: ET.Element, owner: str) -> Iterator[tuple[str, str]]:
        owner = owner if element.tag in _PARTS else element.get("id") or element.tag
        names = [element.get(name) for name in (*_ABOUT, "id-ref", "template")]
        names += [element.get("id")] if element.tag in _POINTERS else []
        yield from ((owner, name) for name in names if name is not None and name not in known_ids)
        for child in element:
            yield from find_in_subtree(child, owner)

    return find_in_subtree(root, root.tag)


def _about(element: ET.Element, removed_ids: set[str]) -> bool:
    """Return True if the element exists only to refer to an object in ``removed_ids``."""
    names = {element.get(name) for name in _ABOUT}
    if element.tag in _POINTERS:
        names.add(element.get("id"))
    if element.tag == "resource_set":
        names.add(element.get("id-ref"))
    return bool(removed_ids & names)


def _empty(element: ET.Element) -> bool:
    required_tags = _NEVER_EMPTY.get(element.tag)
    return required_tags is not None and not any(child.tag in required_tags for child in element)
