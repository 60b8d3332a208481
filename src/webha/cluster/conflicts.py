"""Detection of foreign CIB objects that prevent adding or removing the managed ones."""

from collections.abc import Iterable
from xml.etree import ElementTree as ET

from webha.cluster import references
from webha.cluster.cib import Cib, DesiredCib, build_constraint_element


def find_merge_conflicts(live: Cib, desired: DesiredCib) -> list[str]:
    """Describe the foreign objects that use a managed id or contain a managed resource.

    A group that contains a managed single-instance resource is not a conflict: the resource moves to a ready node
    together with the rest of the group.
    """
    root = ET.fromstring(live.configuration)  # noqa: S314 (of our own cluster)
    expected_tags = {resource.id: "primitive" for resource in desired.primitives} | {
        resource.id: "clone" for resource in desired.clones
    }
    expected_tags |= {
        name: ""
        for desired_constraint in desired.constraints
        for name in references.collect_object_ids(build_constraint_element(desired_constraint))
    }
    constraints = root.find("constraints")
    constraint_ids = set() if constraints is None else references.collect_object_ids(constraints)
    problems = []
    for name, expected_tag in expected_tags.items():
        element = references.find_object(root, name)
        if element is not None and (element.tag != expected_tag if expected_tag else name not in constraint_ids):
            problems.append(
                f"{name} is your own {element.tag} in Pacemaker, but pyinfra-webha needs that name: crm configure "
                f"rename {name} NAME"
            )
    clone_id_by_primitive = {desired_clone.of: desired_clone.id for desired_clone in desired.clones}
    for clone in desired.clones:
        existing_clone = references.find_object(root, clone.id)
        if existing_clone is None:
            continue
        member_ids = [inner.get("id") for inner in existing_clone if inner.tag in ("primitive", "group")]
        if member_ids and member_ids != [clone.of]:
            problems.append(
                f"the Pacemaker clone {clone.id} contains your own {member_ids[0]}, but pyinfra-webha needs that "
                f"name: crm configure rename {clone.id} NAME"
            )
    for primitive in desired.primitives:
        wrappers = references.find_enclosing_resources(root, primitive.id)
        for wrapper in wrappers:
            wrapper_id = wrapper.get("id")
            if wrapper_id != clone_id_by_primitive.get(primitive.id) and (
                wrapper.tag != "group" or primitive.id in clone_id_by_primitive or len(wrappers) > 1
            ):
                problems.append(
                    f"the Pacemaker resource {primitive.id} is in your own {wrapper.tag} {wrapper_id}, where "
                    f"pyinfra-webha cannot manage it: {_suggest_unwrap_command(wrapper, primitive.id)}"
                )
    return problems


def _suggest_unwrap_command(wrapper: ET.Element, resource: str) -> str:
    name, members = wrapper.get("id"), wrapper.findall("primitive")
    if wrapper.tag == "group" and len(members) > 1:
        return f"crm configure modgroup {name} remove {resource}"
    return f"take it out with crm configure edit {name}" if wrapper.tag == "bundle" else f"crm configure delete {name}"


def find_removal_conflicts(live: Cib, ids: Iterable[str]) -> list[str]:
    """Describe the foreign objects that prevent removing ``ids``, each with the command that fixes it."""
    return references.describe_removal_blockers(ET.fromstring(live.configuration), ids)  # noqa: S314 (of our own cluster)
