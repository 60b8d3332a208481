"""A Hypothesis strategy for CIBs in which foreign objects sit beside, wrap or refer to the managed ones."""

from collections.abc import Callable
from typing import Any
from xml.etree import ElementTree as ET

from hypothesis import strategies as st

from webha.cluster.cib import Cib, merge_desired_objects

from .test_cib import EMPTY
from .test_cib_clone import DESIRED, LEGACY

MANAGED_IDS = ("HA_VIP", "WebServer", "WebServer-clone")
RULE = '<rule id="{0}-rule" score="5"><expression id="{0}-e" attribute="#uname" operation="eq" value="nodoha"/></rule>'
NODES = """<nodes><node id="1" uname="nodoha"><instance_attributes id="nodes-1"><nvpair id="nodes-1-standby" name="standby"
value="off"/></instance_attributes><utilization id="nodes-1-u"><nvpair id="nodes-1-u-cpu" name="cpu" value="4"/></utilization>
</node><node id="2" uname="nodoha2"/></nodes>"""  # noqa: E501
OTHER_SECTIONS = """<fencing-topology><fencing-level id="fl" target="nodoha" index="1" devices="own0,own1"/></fencing-topology>
<op_defaults><meta_attributes id="op-options"><rule id="op-rule" score="INFINITY"><op_expression id="op-e" name="monitor"/></rule>
<nvpair id="op-options-timeout" name="timeout" value="60s"/></meta_attributes></op_defaults>
<alerts><alert id="mail" path="/usr/bin/mine"><recipient id="mail-to" value="root"/></alert></alerts>"""  # noqa: E501
DEFAULTS = """<rsc_defaults><meta_attributes id="nights" score="5"><rule id="nights-r" score="INFINITY"><date_expression id="nights-d"
operation="date_spec"><date_spec id="nights-s" hours="0-6"/></date_expression></rule><nvpair id="nights-n" name="is-managed"
value="true"/></meta_attributes></rsc_defaults>"""  # noqa: E501


def _append_xml(parent: ET.Element, text: str) -> None:
    parent.extend(ET.fromstring(f"<x>{text}</x>"))  # noqa: S314 (test data)


def _draw_resource_sets(draw: Callable[..., Any], name: str, resources: list[str]) -> str:
    count = draw(st.integers(1, min(2, len(resources))))
    chosen = draw(st.lists(st.sampled_from(resources), min_size=count, max_size=4, unique=True))
    halves = [chosen] if count == 1 else [chosen[:1], chosen[1:] or chosen[:1]]
    return "".join(
        f'<resource_set id="{name}-{index}">'
        + "".join(f'<resource_ref id="{resource_id}"/>' for resource_id in half)
        + "</resource_set>"
        for index, half in enumerate(halves)
    )


def _draw_constraint(draw: Callable[..., Any], name: str, resources: list[str]) -> str:
    first, second = draw(st.sampled_from(resources)), draw(st.sampled_from(resources))
    sets = _draw_resource_sets(draw, name, resources)
    return draw(  # type: ignore[no-any-return]
        st.sampled_from(
            [
                f'<rsc_location id="{name}" rsc="{first}" node="nodoha" score="INFINITY"/>',
                f'<rsc_location id="{name}" rsc="{first}">{RULE.format(name)}</rsc_location>',
                f'<rsc_location id="{name}" node="nodoha" score="7">{sets}</rsc_location>',
                f'<rsc_location id="{name}" rsc-pattern="HA_.*" node="nodoha" score="7"/>',
                f'<rsc_colocation id="{name}" score="7" rsc="{first}" with-rsc="{second}"/>',
                f'<rsc_colocation id="{name}" score="7">{sets}</rsc_colocation>',
                f'<rsc_order id="{name}" kind="Optional" first="{first}" then="{second}"/>',
                f'<rsc_order id="{name}" kind="Optional">{sets}</rsc_order>',
                f'<rsc_ticket id="{name}" rsc="{first}" ticket="t" loss-policy="stop"/>',
                f'<rsc_ticket id="{name}" ticket="t">{sets}</rsc_ticket>',
            ]
        )
    )


def _wrap_resources(draw: Callable[..., Any], resources: ET.Element, managed_ids: list[str]) -> None:
    """Wrap some top-level resources in groups, clones and bundles. Of the managed ones, only ``managed_ids``."""
    free = [
        resource
        for resource in resources
        if resource.tag == "primitive"
        and resource.get("id") not in (*MANAGED_IDS, *(set(MANAGED_IDS) - set(managed_ids)))
    ]
    free += [resource for resource in resources if resource.tag == "primitive" and resource.get("id") in managed_ids]
    for index in range(draw(st.integers(0, 2))):
        if not free:
            return
        kind = draw(st.sampled_from(["group", "group", "clone", "bundle"]))
        members = (
            draw(st.lists(st.sampled_from(free), min_size=1, max_size=3, unique=True))
            if kind == "group"
            else [free[-1]]
        )
        wrapper = ET.SubElement(resources, kind, id=f"{kind}{index}")
        if kind == "bundle":
            _append_xml(wrapper, '<podman image="x"/><network ip-range-start="10.0.0.9"/>')
        for resource in members:
            resources.remove(resource)
            wrapper.append(resource)
            free.remove(resource)


@st.composite
def cibs(draw: Callable[..., Any]) -> Cib:
    """Draw a CIB whose managed objects are current, left by an older version, or absent."""
    base = draw(
        st.sampled_from(
            [
                EMPTY,
                Cib("1.1", merge_desired_objects(EMPTY, DESIRED)[0]),
                Cib("1.1", merge_desired_objects(EMPTY, LEGACY)[0]),
            ]
        )
    )
    root = ET.fromstring(base.configuration)  # noqa: S314
    resources, constraints = root.find("resources"), root.find("constraints")
    assert resources is not None
    assert constraints is not None
    root.remove(root.find("nodes"))  # type: ignore[arg-type]
    _append_xml(root, NODES + OTHER_SECTIONS)
    if root.find("rsc_defaults") is None and draw(st.booleans()):
        _append_xml(root, DEFAULTS)
    _append_xml(resources, '<template id="tpl" class="ocf" provider="heartbeat" type="Dummy"/>')
    inner = [item.get("id", "") for item in resources.iter("instance_attributes")]
    for index in range(draw(st.integers(1, 4))):
        agent = draw(st.sampled_from(['template="tpl"', 'class="ocf" provider="heartbeat" type="Dummy"']))
        sets = (
            f'<instance_attributes id="own{index}-ia"><nvpair id="own{index}-ia-n" name="n" '
            'value="WebServer"/></instance_attributes>'
        )
        if inner and draw(st.integers(0, 5)) == 0:
            sets = f'<instance_attributes id-ref="{draw(st.sampled_from(inner))}"/>'
        _append_xml(
            resources,
            (
                f'<primitive id="own{index}" {agent}>{sets}<operations><op id="own{index}-m" name="monitor" '
                'interval="9s"/></operations></primitive>'
            ),
        )
    _wrap_resources(draw, resources, draw(st.sampled_from([[], ["HA_VIP"], ["WebServer"]])))
    names = [item.get("id", "") for item in resources.iter() if item.tag in ("primitive", "group", "clone", "bundle")]
    if draw(st.booleans()):
        tags = ET.SubElement(root, "tags")
        for index in range(draw(st.integers(1, 2))):
            object_ids = [*names, *(item.get("id", "") for item in constraints), *inner]
            chosen = draw(st.lists(st.sampled_from(object_ids), min_size=1, max_size=3, unique=True))
            _append_xml(
                tags, f'<tag id="tag{index}">' + "".join(f'<obj_ref id="{item}"/>' for item in chosen) + "</tag>"
            )
            names.append(f"tag{index}")
    for index in range(draw(st.integers(0, 4))):
        _append_xml(constraints, _draw_constraint(draw, f"c{index}", names))
    _append_xml(
        root,
        '<acls><acl_target id="WebServer"><role id="r"/></acl_target><acl_role id="r"><acl_permission id="p" '
        'kind="read" '
        f'reference="{draw(st.sampled_from(names))}"/><acl_permission id="q" kind="read" '
        'xpath="/cib"/></acl_role></acls>',
    )
    return Cib("1.2", ET.tostring(root, encoding="unicode"))
