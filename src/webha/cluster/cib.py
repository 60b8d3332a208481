"""Parsing of Pacemaker's cluster information base (CIB), and merging of managed objects into it.

The comparison works on the XML, not through crmsh: its ``assist weak-bond`` adds a new pair on every call, its prompts
need answers, and it exits with 0 on errors (docs/decisions/0004-cib.md). Whatever an administrator adds is preserved:
resources, meta attributes (target-role) and parameters that are not named here. The operations of managed resources are
fully managed, so a disabled one is restored.
"""

from collections.abc import Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from xml.etree import ElementTree as ET

from webha.cluster import references
from webha.ground.conversions import JsonSerializable


@dataclass(frozen=True)
class Operation:
    """An operation of a Pacemaker resource; ``interval`` is "0s" for start and stop.

    ``on_fail`` replaces Pacemaker's default reaction to a failure.
    """

    name: str
    timeout: str
    interval: str = "0s"
    on_fail: str | None = None


@dataclass(frozen=True)
class Primitive:
    """A primitive Pacemaker resource; ``agent`` has the form ``class:provider:type`` or ``class:type``.

    ``overrides`` are parameters in a fully managed set that outranks the others. Unlike ``parameters``, they are
    removed when they are no longer named. ``meta`` holds meta attributes.
    """

    id: str
    agent: str
    parameters: Mapping[str, str]
    operations: tuple[Operation, ...]
    overrides: Mapping[str, str] = field(default_factory=dict)
    meta: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Clone:
    """A clone resource, which runs the primitive named in ``of`` on every node at once.

    The clone is interleaved: other resources depend only on the instance on their own node.
    """

    id: str
    of: str


@dataclass(frozen=True)
class Colocation:
    """A constraint that lets ``resource`` run only where ``with_resource`` runs (score INFINITY)."""

    id: str
    resource: str
    with_resource: str


@dataclass(frozen=True)
class Order:
    """A constraint that starts ``first`` before ``then`` and stops it after ``then``.

    An optional one applies only if both start at the same time, and not to their stops.
    """

    id: str
    first: str
    then: str
    is_optional: bool = False


@dataclass(frozen=True)
class Preference:
    """A constraint that makes ``resource`` prefer the node with the highest ``attribute`` value.

    The node attribute is a number. No node is banned.
    """

    id: str
    resource: str
    attribute: str


@dataclass(frozen=True)
class Ban:
    """A constraint that keeps ``resource`` off ``node``."""

    id: str
    resource: str
    node: str


Constraint = Colocation | Order | Preference | Ban


@dataclass(frozen=True)
class FencingLevel:
    """The device with which Pacemaker fences ``node`` after those with a lower ``index`` have failed."""

    id: str
    node: str
    index: int
    device: str


@dataclass(frozen=True)
class DesiredCib:
    """The desired state of the managed objects in the CIB; all other objects are left alone.

    ``gone`` lists the ids of formerly managed objects, which are removed.
    """

    properties: Mapping[str, str] = field(default_factory=dict)
    resource_defaults: Mapping[str, str] = field(default_factory=dict)
    primitives: tuple[Primitive, ...] = ()
    clones: tuple[Clone, ...] = ()
    constraints: tuple[Constraint, ...] = ()
    gone: tuple[str, ...] = ()
    # Initial properties, applied only while the cluster has no resources and only if they are not set yet.
    first_properties: Mapping[str, str] = field(default_factory=dict)
    fencing_levels: tuple[FencingLevel, ...] = ()


@dataclass(frozen=True)
class Cib(JsonSerializable):
    """The live CIB: its version (``admin_epoch.epoch``) and its configuration section as XML text."""

    version: str
    configuration: str


def parse_live_cib(text: str) -> Cib:
    """Parse the output of ``cibadmin --query``; raise ValueError if the XML is not a CIB."""
    root = ET.fromstring(text)  # noqa: S314 (from our own node's root-only command)
    configuration = root.find("configuration")
    if root.tag != "cib" or configuration is None:
        raise ValueError("not a CIB")
    return Cib(f"{root.get('admin_epoch')}.{root.get('epoch')}", ET.tostring(configuration, encoding="unicode"))


def merge_desired_objects(cib: Cib, desired: DesiredCib) -> tuple[str, list[str]]:
    """Merge ``desired`` into the CIB, and return the new configuration XML and a list of changes.

    The list has one line for each object that differs. It is empty if there is nothing to do.
    """
    root = ET.fromstring(cib.configuration)  # noqa: S314
    ids_before = references.collect_object_ids(root)
    used_ids = set(ids_before)
    changes: list[str] = []
    if properties := {**_select_initial_properties(root, desired.first_properties), **desired.properties}:
        nvpair_set = _get_or_create_nvpair_set(
            _get_or_create_section(root, "crm_config"), "cluster_property_set", "cib-bootstrap-options", used_ids
        )
        _update_nvpairs(nvpair_set, properties, changes, used_ids)
    if desired.resource_defaults:
        nvpair_set = _get_or_create_nvpair_set(
            _get_or_create_section(root, "rsc_defaults"), "meta_attributes", "rsc-options", used_ids
        )
        _update_nvpairs(nvpair_set, desired.resource_defaults, changes, used_ids)
    changes += [f"{line} is no more" for line in references.remove_with_dependents(root, desired.gone)]
    for primitive in desired.primitives:
        _merge_primitive(root, primitive, changes, used_ids)
    for clone in desired.clones:
        _merge_clone(root, clone, changes, used_ids)
    for desired_constraint in desired.constraints:
        _add_or_replace_element(
            _get_or_create_section(root, "constraints"), build_constraint_element(desired_constraint), changes
        )
    for level in desired.fencing_levels:
        element = ET.Element(
            "fencing-level", id=level.id, target=level.node, index=str(level.index), devices=level.device
        )
        _add_or_replace_element(_get_or_create_section(root, "fencing-topology"), element, changes)
    # Remove references to objects that were replaced above, such as a foreign tag on an operation.
    references.remove_with_dependents(root, ids_before - references.collect_object_ids(root))
    return ET.tostring(root, encoding="unicode"), changes


def remove_objects(cib: Cib, ids: Iterable[str]) -> tuple[str, list[str]]:
    """Remove the objects ``ids`` from the CIB, and return the new XML and a line per removed object.

    Objects that refer only to removed ones, such as their constraints, are removed too.
    """
    root = ET.fromstring(cib.configuration)  # noqa: S314
    removed = references.remove_with_dependents(root, ids)
    return ET.tostring(root, encoding="unicode"), removed


def _select_initial_properties(root: ET.Element, properties: Mapping[str, str]) -> dict[str, str]:
    if root.find("resources/*") is not None:
        return {}
    existing_names = {nvpair.get("name") for nvpair in root.iterfind("crm_config//nvpair")}
    return {name: value for name, value in properties.items() if name not in existing_names}


def _get_or_create_section(root: ET.Element, name: str) -> ET.Element:
    section = root.find(name)
    return section if section is not None else ET.SubElement(root, name)


def _reserve_unique_id(element_id: str, used_ids: set[str]) -> str:
    """Reserve and return an unused id: ``element_id``, with "-webha" appended as often as needed."""
    while element_id in used_ids:
        element_id += "-webha"
    used_ids.add(element_id)
    return element_id


def _get_or_create_nvpair_set(parent: ET.Element, tag: str, element_id: str, used_ids: set[str]) -> ET.Element:
    """Return the first nvpair set that has no rule and no ``id-ref``, or insert a new one at the top."""
    for existing_set in parent.findall(tag):
        if existing_set.get("id-ref") is None and existing_set.find("rule") is None:
            return existing_set
    new_set = ET.Element(tag, id=_reserve_unique_id(element_id, used_ids))
    parent.insert(0, new_set)
    return new_set


def _update_nvpairs(pairs: ET.Element, values: Mapping[str, str], changes: list[str], used_ids: set[str]) -> None:
    for name, value in values.items():
        pair = next((nvpair for nvpair in pairs.findall("nvpair") if nvpair.get("name") == name), None)
        if pair is None:
            ET.SubElement(
                pairs, "nvpair", id=_reserve_unique_id(f"{pairs.get('id')}-{name}", used_ids), name=name, value=value
            )
            changes.append(f"{name}={value} (was not set)")
        elif pair.get("value") != value:
            changes.append(f"{name}={value} (was {pair.get('value')})")
            pair.set("value", value)


def _merge_primitive(root: ET.Element, desired: Primitive, changes: list[str], used_ids: set[str]) -> None:
    resources = _get_or_create_section(root, "resources")
    standard, *provider, agent_type = desired.agent.split(":")
    primitive = next((element for element in resources.iter("primitive") if element.get("id") == desired.id), None)
    existed = primitive is not None
    if primitive is None:
        primitive = ET.SubElement(resources, "primitive", id=desired.id)
        changes.append(f"{desired.id} is not there")
    before = deepcopy(primitive)
    primitive.set("class", standard)
    if provider:
        primitive.set("provider", provider[0])
    primitive.set("type", agent_type)
    primitive.attrib.pop("template", None)
    attributes = _get_or_create_nvpair_set(
        primitive, "instance_attributes", f"{desired.id}-instance_attributes", used_ids
    )
    _update_nvpairs(attributes, desired.parameters, [], used_ids)
    _merge_overrides(primitive, desired)
    if desired.meta:
        meta = _get_or_create_nvpair_set(primitive, "meta_attributes", f"{desired.id}-meta_attributes", used_ids)
        _update_nvpairs(meta, desired.meta, [], used_ids)
    _merge_operations(primitive, desired, used_ids)
    if existed and not _is_same_xml(before, primitive):
        changes.append(f"{desired.id} differs")


def _merge_overrides(primitive: ET.Element, desired: Primitive) -> None:
    set_id = f"{desired.id}-webha-overrides"
    overrides = ET.Element("instance_attributes", id=set_id, score="1")
    for name, value in desired.overrides.items():
        ET.SubElement(overrides, "nvpair", id=f"{set_id}-{name}", name=name, value=value)
    if desired.overrides:
        _add_or_replace_element(primitive, overrides, [])
    elif (existing := primitive.find(f"instance_attributes[@id='{set_id}']")) is not None:
        primitive.remove(existing)


def _merge_operations(primitive: ET.Element, desired: Primitive, used_ids: set[str]) -> None:
    operations = _get_or_create_section(primitive, "operations")
    on_fail = {op.name: op.on_fail for op in desired.operations if op.on_fail}
    enabled_operations = {
        (op_element.get("name"), op_element.get("interval"), op_element.get("timeout"))
        for op_element in operations
        if _is_operation_effective(op_element, on_fail.get(op_element.get("name", "")))
    }
    if enabled_operations == {(op.name, op.interval, op.timeout) for op in desired.operations}:
        return
    operations.attrib.pop("id-ref", None)
    for op_element in list(operations):
        operations.remove(op_element)
        used_ids -= references.collect_object_ids(op_element)
    for op in desired.operations:
        element_id = _reserve_unique_id(f"{desired.id}-{op.name}-{op.interval}", used_ids)
        added = ET.SubElement(operations, "op", id=element_id, name=op.name, interval=op.interval, timeout=op.timeout)
        if op.on_fail:
            added.set("on-fail", op.on_fail)


def _is_operation_effective(operation: ET.Element, on_fail: str | None) -> bool:
    """Return True if a resource operation is enabled for the role Started, and its failure has the desired effect.

    Without ``on_fail``, any reaction that recovers the resource is accepted.
    """
    attributes = {
        **operation.attrib,
        **{nvpair.get("name", ""): nvpair.get("value", "") for nvpair in operation.iter("nvpair")},
    }
    reaction = attributes.get("on-fail")
    return (
        attributes.get("enabled", "true").lower() not in ("false", "no", "off", "n", "0")
        and (reaction == on_fail if on_fail else reaction not in ("ignore", "block"))
        and attributes.get("role", "Started") == "Started"
    )


# Without "requires", Pacemaker stops the instance on any node that has no quorum, including a node that is about to
# isolate itself (Pacemaker Explained, "Resource Meta-Attributes"). The clone is safe to run everywhere: the resource
# that only one node may run is colocated with it, and that resource does require quorum.
_CLONE_META_ATTRIBUTES = {"interleave": "true", "requires": "nothing"}


def _merge_clone(root: ET.Element, desired: Clone, changes: list[str], used_ids: set[str]) -> None:
    """Create or update a clone and move its primitive into it, keeping an administrator's settings."""
    resources = _get_or_create_section(root, "resources")
    clone = next((element for element in resources.iter("clone") if element.get("id") == desired.id), None)
    is_new = clone is None
    if clone is None:
        clone = ET.SubElement(resources, "clone", id=desired.id)
        changes.append(f"{desired.id} is not there")
    attributes = _get_or_create_nvpair_set(clone, "meta_attributes", f"{desired.id}-meta_attributes", used_ids)
    differing: list[str] = []
    _update_nvpairs(attributes, _CLONE_META_ATTRIBUTES, differing, used_ids)
    for parent in list(resources.iter()):
        for child in list(parent):
            if parent is not clone and child.tag == "primitive" and child.get("id") == desired.of:
                parent.remove(child)
                clone.append(child)
                differing.append(desired.of)
    if differing and not is_new:
        changes.append(f"{desired.id} differs")


def build_constraint_element(desired: Constraint) -> ET.Element:
    if isinstance(desired, Colocation):
        return ET.Element(
            "rsc_colocation",
            {"id": desired.id, "score": "INFINITY", "rsc": desired.resource, "with-rsc": desired.with_resource},
        )
    if isinstance(desired, Order):
        kind = {"kind": "Optional", "symmetrical": "false"} if desired.is_optional else {"kind": "Mandatory"}
        return ET.Element("rsc_order", {"id": desired.id, **kind, "first": desired.first, "then": desired.then})
    if isinstance(desired, Ban):
        return ET.Element("rsc_location", id=desired.id, rsc=desired.resource, node=desired.node, score="-INFINITY")
    location = ET.Element("rsc_location", {"id": desired.id, "rsc": desired.resource})
    rule = ET.SubElement(location, "rule", {"id": f"{desired.id}-rule", "score-attribute": desired.attribute})
    defined = {"id": f"{desired.id}-defined", "attribute": desired.attribute, "operation": "defined"}
    ET.SubElement(rule, "expression", defined)
    return location


def _add_or_replace_element(parent: ET.Element, desired: ET.Element, changes: list[str]) -> None:
    """Add a fully managed element to ``parent``, replacing one with the same id if it differs."""
    existing = next((child for child in parent if child.get("id") == desired.get("id")), None)
    if existing is not None and _is_same_xml(existing, desired):
        return
    if existing is not None:
        parent.remove(existing)
    parent.append(desired)
    changes.append(f"{desired.get('id')} {'is not there' if existing is None else 'differs'}")


def _is_same_xml(first: ET.Element, second: ET.Element) -> bool:
    return ET.canonicalize(ET.tostring(first), strip_text=True) == ET.canonicalize(ET.tostring(second), strip_text=True)
