"""References between CIB objects, and removal of objects without leaving dangling references.

Pacemaker rejects a configuration in which an IDREF of its schema points to nothing, or in which a group, clone, tag or
set is empty.
"""

from collections.abc import Iterable, Iterator
from copy import deepcopy
from xml.etree import ElementTree as ET

# Every kind that this project creates
_MANAGED_TAGS = (
    "primitive",
    "clone",
    "rsc_location",
    "rsc_colocation",
    "rsc_order",
    "fencing-level",
)
_WRAPPER_TAGS = ("group", "clone", "master", "bundle")  # resources that contain other resources
_REFERENCE_TAGS = ("obj_ref", "resource_ref", "role")  # elements whose ``id`` refers to another object
_EXTERNAL_ID_TAGS = ("acl_target", "node")  # elements whose ``id`` is a user or node, not a configuration object
_NESTED_PART_TAGS = (
    "instance_attributes",
    "meta_attributes",
    "utilization",
    "operations",
    "op",
    "rule",
    "nvpair",
    "resource_set",
)
# Attributes by which an element names the object it applies to; it has no purpose without that object.
_REFERENCE_ATTRIBUTES = ("rsc", "with-rsc", "first", "then", "reference")
# Elements that must not be empty, with the children they need. A bundle may be empty, because it is a container.
_REQUIRED_CHILDREN = {
    "group": ("primitive",),
    "clone": ("primitive", "group"),
    "master": ("primitive", "group"),
    "tag": ("obj_ref",),
    "resource_set": ("resource_ref",),
    **dict.fromkeys(("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket"), ("resource_set",)),
}


def get_object_id(element: ET.Element) -> str | None:
    return None if element.tag in (*_REFERENCE_TAGS, *_EXTERNAL_ID_TAGS) else element.get("id")


def collect_object_ids(root: ET.Element) -> set[str]:
    """Return the ids of ``root`` and of all objects below it."""
    return {object_id for element in root.iter() if (object_id := get_object_id(element)) is not None}


def find_object(root: ET.Element, object_id: str) -> ET.Element | None:
    return next((element for element in root.iter() if get_object_id(element) == object_id), None)


def find_enclosing_resources(root: ET.Element, object_id: str) -> list[ET.Element]:
    """Return the groups, clones and bundles that contain the given primitive, outermost first."""
    for child in root:
        if child.tag == "primitive" and child.get("id") == object_id:
            return [root] if root.tag in _WRAPPER_TAGS else []
        if inner := find_enclosing_resources(child, object_id):
            return [root, *inner] if root.tag in _WRAPPER_TAGS else inner
    return []


def remove_with_dependents(root: ET.Element, ids: Iterable[str]) -> list[str]:
    """Remove the objects ``ids`` and their dependents in place; return a line per removed object.

    Their constraints, tickets and permissions are removed, as are their entries in foreign tags and sets. A group,
    clone, tag, set or constraint that becomes empty is removed too, along with whatever refers to it.
    """
    removed_ids = set(ids) - {
        element.get("id") for element in root.iter() if get_object_id(element) and element.tag not in _MANAGED_TAGS
    }
    lines: list[str] = []

    def prune_children(parent: ET.Element) -> bool:
        removed_any = False
        for child in list(parent):
            emptied = prune_children(child)
            if (
                get_object_id(child) in removed_ids
                or _is_reference_to_removed(child, removed_ids)
                or (emptied and _is_missing_required_children(child))
            ):
                parent.remove(child)
                removed_ids.update(collect_object_ids(child))
                removed_any = True
                if child.tag not in ("obj_ref", "resource_ref"):
                    lines.append(f"{child.tag} {get_object_id(child) or child.get('id-ref')}")
        return removed_any

    previous_count = -1
    while len(lines) != previous_count:  # repeat, because other objects may have referred to those just removed
        previous_count = len(lines)
        prune_children(root)
    return lines


def describe_removal_blockers(root: ET.Element, ids: Iterable[str]) -> list[str]:
    """Describe the foreign objects that contain or use ``ids`` and would change without them."""
    ids = set(ids)
    problems = []
    for wrapper in root.iter():
        members = [member for member in wrapper if member.tag == "primitive"]
        managed_ids = [member.get("id", "") for member in members if member.get("id") in ids]
        name = wrapper.get("id")
        if wrapper.tag == "bundle" and managed_ids:
            problems.append(
                f"the Pacemaker resource {managed_ids[0]} is in your own bundle {name}: take it out with crm "
                f"configure edit {name}"
            )
        elif wrapper.tag == "group" and managed_ids and len(managed_ids) < len(members):
            problems += [
                f"{resource_id} is in your own group {name}: crm configure modgroup {name} remove {resource_id}"
                for resource_id in managed_ids
            ]
    pruned_root = deepcopy(root)
    remove_with_dependents(pruned_root, ids)
    already_dangling = set(find_dangling_references(root))
    broken = [reference for reference in find_dangling_references(pruned_root) if reference not in already_dangling]
    for owner, target in dict.fromkeys(broken):
        problems.append(
            f"in Pacemaker, {owner} refers to values of {target}, which will be removed: copy those values into it "
            f"with crm configure edit {owner}"
        )
    return problems


def find_dangling_references(root: ET.Element) -> Iterator[tuple[str, str]]:
    """Return an (owner id, missing id) pair for each reference to an object that does not exist.

    The owner is the referring object. For a nested part such as an nvpair, it is the enclosing object.
    """
    known_ids = collect_object_ids(root)

    def find_in_subtree(element: ET.Element, owner: str) -> Iterator[tuple[str, str]]:
        owner = owner if element.tag in _NESTED_PART_TAGS else element.get("id") or element.tag
        names = [element.get(name) for name in (*_REFERENCE_ATTRIBUTES, "id-ref", "template")]
        names += [element.get("id")] if element.tag in _REFERENCE_TAGS else []
        yield from ((owner, name) for name in names if name is not None and name not in known_ids)
        for child in element:
            yield from find_in_subtree(child, owner)

    return find_in_subtree(root, root.tag)


def _is_reference_to_removed(element: ET.Element, removed_ids: set[str]) -> bool:
    """Return True if the element exists only to refer to an object in ``removed_ids``."""
    names = {element.get(name) for name in _REFERENCE_ATTRIBUTES}
    if element.tag in _REFERENCE_TAGS:
        names.add(element.get("id"))
    if element.tag == "resource_set":
        names.add(element.get("id-ref"))
    return bool(removed_ids & names)


def _is_missing_required_children(element: ET.Element) -> bool:
    required_tags = _REQUIRED_CHILDREN.get(element.tag)
    return required_tags is not None and not any(child.tag in required_tags for child in element)
