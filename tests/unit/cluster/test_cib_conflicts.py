"""Foreign CIB objects are preserved, or reported if they conflict with the managed ones."""

import re
from xml.etree import ElementTree as ET

import pytest
from hypothesis import HealthCheck, given, settings

from webha.cluster import operations as cluster
from webha.cluster.cib import Cib, merge_desired_objects, remove_objects
from webha.cluster.conflicts import find_merge_conflicts, find_removal_conflicts
from webha.cluster.facts import Cluster, LiveCib
from webha.cluster.references import collect_object_ids, find_dangling_references, get_object_id
from webha.reset import operations as reset
from webha.vip.manifest import CIB_OBJECT_IDS

from ..captured_facts import parse_capture
from ..stubs import execute, execute_operation
from .foreign import MANAGED_IDS, cibs
from .test_cib import EMPTY, canonicalize, element
from .test_cib_clone import CONSTRAINTS, DESIRED

limit_examples = settings(
    max_examples=60, deadline=None, suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large]
)
KINDS = (
    "primitive",
    "group",
    "clone",
    "bundle",
    "template",
    "tag",
    "node",
    "alert",
    "fencing-level",
    "acl_role",
    "acl_target",
)
KINDS += ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket", "meta_attributes")
_REFERENCE = re.compile(r'(?:(?:obj_ref|resource_ref|role) id|rsc|first|then|reference|id-ref|template)="([^"]*)"')
MANAGED_NAMES = {*CIB_OBJECT_IDS, *(item.id for item in CONSTRAINTS)}


def collect_foreign_objects(text):
    """Return the XML of each foreign object that contains no managed object, by tag and id."""
    return {
        (item.tag, item.get("id")): ET.canonicalize(ET.tostring(item), strip_text=True)
        for item in element(text).iter()
        if item.tag in KINDS and item.get("id") and not {inner.get("id") for inner in item.iter()} & MANAGED_NAMES
        if not item.get("id").startswith((*MANAGED_IDS, "rsc-options", "cib-bootstrap"))
    }


def assert_valid_cib(text):
    """Check the rules of Pacemaker's schema that a merge could break."""
    root = element(text)
    ids = [found for item in root.iter() if (found := get_object_id(item)) is not None]
    assert len(ids) == len(set(ids))
    assert list(find_dangling_references(root)) == []
    for item in root.iter():
        if item.tag in ("group", "clone"):
            assert item.findall("primitive") + item.findall("group"), item.get("id")
        if item.tag in ("tag", "resource_set"):
            assert len(item) or item.get("id-ref"), item.get("id")
        if item.tag == "clone":
            assert len(item.findall("primitive")) + len(item.findall("group")) == 1


@limit_examples
@given(cibs())
def test_merging_into_a_random_cib_keeps_user_created_objects_gives_a_valid_cib_and_is_idempotent(cib):
    assert_valid_cib(cib.configuration)
    conflicts = find_merge_conflicts(cib, DESIRED)
    if conflicts:
        assert all(
            any(f" {name} " in f"{line} " for name in collect_object_ids(element(cib.configuration)))
            for line in conflicts
        )
        assert all("crm configure " in line for line in conflicts)
        return
    text, changes = merge_desired_objects(cib, DESIRED)
    assert_valid_cib(text)
    removed_ids = collect_object_ids(element(cib.configuration)) - collect_object_ids(element(text))
    kept, after = (
        select_unaffected(collect_foreign_objects(cib.configuration), removed_ids),
        collect_foreign_objects(text),
    )
    assert {key: after.get(key) for key in kept} == kept
    merged = Cib("1.3", text)
    assert find_merge_conflicts(merged, DESIRED) == []
    assert merge_desired_objects(merged, DESIRED) == (text, [])
    assert changes or canonicalize(text) == canonicalize(cib.configuration)


@limit_examples
@given(cibs())
def test_cluster_reset_removes_all_deployed_objects_from_a_random_cib_and_leaves_no_broken_reference(cib):
    conflicts = find_removal_conflicts(cib, CIB_OBJECT_IDS)
    if conflicts:
        assert all("crm configure " in line for line in conflicts)
        return
    text, _ = remove_objects(cib, CIB_OBJECT_IDS)
    assert_valid_cib(text)
    assert not set(MANAGED_IDS) & collect_object_ids(element(text))
    before = collect_foreign_objects(cib.configuration)
    removed_ids = collect_object_ids(element(cib.configuration)) - collect_object_ids(element(text))
    kept, after = select_unaffected(before, removed_ids), collect_foreign_objects(text)
    assert {key: after.get(key) for key in kept} == kept
    assert all(
        not select_unaffected({key: item}, removed_ids - {key[1]})
        for key, item in before.items()
        if key[1] in removed_ids
    ), "about ours"
    assert remove_objects(Cib("1.3", text), CIB_OBJECT_IDS) == (text, [])


def select_unaffected(objects, removed_ids):
    """Return the ``objects`` that refer to none of ``removed_ids``."""
    return {key: item for key, item in objects.items() if not set(_REFERENCE.findall(item)) & removed_ids}


DUMMY = '<primitive id="own" class="ocf" provider="heartbeat" type="Dummy"/>'


def build_deployed_cib(*changes):
    text = merge_desired_objects(EMPTY, DESIRED)[0]
    for old, new in changes:
        assert old in text
        text = text.replace(old, new, 1)
    assert_valid_cib(text)
    return Cib("1.1", text)


def get_vip_xml():
    text = merge_desired_objects(EMPTY, DESIRED)[0]
    return text[text.index('<primitive id="HA_VIP"') : text.index("</primitive>") + len("</primitive>")]


def wrap_vip(opening, *others, closing=None):
    tag = opening[1:].split()[0]
    return build_deployed_cib((get_vip_xml(), f"{opening}{get_vip_xml()}{''.join(others)}{closing or f'</{tag}>'}"))


TAGS = '</constraints><tags><tag id="mine">{}</tag></tags>'
DEPENDENT_OBJECTS = {
    "a tag": build_deployed_cib(("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/>'))),
    "a tag of what is inside": build_deployed_cib(
        ("</constraints>", TAGS.format('<obj_ref id="HA_VIP-instance_attributes"/>'))
    ),
    "a set": build_deployed_cib(
        ("</constraints>", (
'<rsc_order id="mine"><resource_set id="s"><resource_ref '
        'id="HA_VIP"/></resource_set></rsc_order></constraints>'
))
    ),
    "a group": wrap_vip('<group id="mine">'),
    "a clone": wrap_vip('<clone id="mine">'),
    "a ticket": build_deployed_cib(("</constraints>", '<rsc_ticket id="mine" rsc="HA_VIP" ticket="t"/></constraints>')),
    "a permission": build_deployed_cib(
        ("</constraints>", (
'</constraints><acls><acl_role id="r"><acl_permission id="mine" kind="read" '
        'reference="HA_VIP"/></acl_role></acls>'
))
    ),
}  # fmt: skip


@pytest.mark.parametrize("live", DEPENDENT_OBJECTS.values(), ids=DEPENDENT_OBJECTS)
def test_cluster_reset_removes_user_created_cib_objects_that_refer_only_to_deployed_resources(live):
    assert find_removal_conflicts(live, CIB_OBJECT_IDS) == []
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert "mine" in {line.split()[1] for line in removed}
    assert "mine" not in collect_object_ids(element(text))
    assert_valid_cib(text)


def test_cluster_reset_keeps_user_created_cib_tags_and_sets_but_removes_deployed_resources_from_them():
    live = build_deployed_cib(
        ('<constraints>', (
'<constraints><rsc_order id="o"><resource_set id="s"><resource_ref id="own"/><resource_ref '
        'id="HA_VIP"/></resource_set></rsc_order>'
)),
        ("</resources>", f"{DUMMY}</resources>"),
        ("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/><obj_ref id="own"/>')),
    )  # fmt: skip
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert not {"tag mine", "rsc_order o"} & set(removed)
    assert [item.get("id") for item in element(text).iter() if item.tag in ("obj_ref", "resource_ref")] == [
        "own",
        "own",
    ]


def test_cluster_reset_removes_a_constraint_on_a_cib_tag_that_lists_only_deployed_resources():
    live = build_deployed_cib(
        ("</constraints>", '<rsc_location id="l" rsc="mine" node="nodoha" score="1"/></constraints>'),
        ("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/>')),
    )
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert "rsc_location l" in removed
    assert_valid_cib(text)


REMOVAL_CONFLICTS = {
    "a group": (
        wrap_vip('<group id="mine">', DUMMY),
        "HA_VIP is in your own group mine: crm configure modgroup mine remove HA_VIP",
    ),
    "a bundle": (
        wrap_vip('<bundle id="mine"><podman image="x"/>', closing="</bundle>"),
        "the Pacemaker resource HA_VIP is in your own bundle mine: take it out with crm configure edit mine",
    ),
    "values of ours": (
        build_deployed_cib(("</resources>", DUMMY.replace("/>", (
'><instance_attributes id-ref="HA_VIP-instance_attributes"/></primitive></resources>'
)))),
        (
        "in Pacemaker, own refers to values of HA_VIP-instance_attributes, which will be removed: "
        "copy those values into it with crm configure edit own"
),
    ),
    "a rule of a constraint that goes": (
        build_deployed_cib(
            ("</resources>", f"{DUMMY}</resources>"),
            ("</constraints>", (
'<rsc_location id="l" rsc="own"><rule id-ref="HA_VIP-where-ready-rule"/></rsc_location></constraints>'
)),
        ),
        (
        "in Pacemaker, l refers to values of HA_VIP-where-ready-rule, which will be removed: "
        "copy those values into it with crm configure edit l"
),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("live", "message"), REMOVAL_CONFLICTS.values(), ids=REMOVAL_CONFLICTS)
def test_cluster_reset_is_refused_if_a_user_created_cib_object_depends_on_a_deployed_resource(live, message):
    assert find_removal_conflicts(live, CIB_OBJECT_IDS) == [message]
    result = execute_operation(
        reset.remove_pacemaker_objects,
        CIB_OBJECT_IDS,
        facts={Cluster: parse_capture("trixie", "cluster"), LiveCib: live},
    )
    assert result.refused
    assert execute(result.commands[0]).stderr == f"refused: {message}\n"


MERGE_CONFLICTS = {
    "a clone around the address": (
        wrap_vip('<clone id="mine">'),
        ("the Pacemaker resource HA_VIP is in your own clone mine, where pyinfra-webha cannot manage it: "
         "crm configure delete mine"),
    ),
    "a bundle around it": (
        wrap_vip('<bundle id="mine"><podman image="x"/>', closing="</bundle>"),
        ("the Pacemaker resource HA_VIP is in your own bundle mine, where pyinfra-webha cannot manage it: "
         "take it out with crm configure edit mine"),
    ),
    "a cloned group": (
        wrap_vip('<clone id="c"><group id="mine">', DUMMY, closing="</group></clone>"),
        ("the Pacemaker resource HA_VIP is in your own clone c, where pyinfra-webha cannot manage it: "
         "crm configure delete c"),
    ),
    "a tag of that name": (
        Cib("1.1", EMPTY.configuration.replace("</configuration>", (
'<tags><tag id="HA_VIP"><obj_ref id="own"/></tag></tags></configuration>'
))),
        "HA_VIP is your own tag in Pacemaker, but pyinfra-webha needs that name: crm configure rename HA_VIP NAME",
    ),
    "a clone of that name": (
        Cib("1.1", EMPTY.configuration.replace("<resources/>", (
f'<resources><clone id="WebServer-clone">{DUMMY}</clone></resources>'
))),
        (
        "the Pacemaker clone WebServer-clone contains your own own, but pyinfra-webha needs that name: "
        "crm configure rename WebServer-clone NAME"
),
    ),
    "a group around the web server": (
        Cib("1.1", EMPTY.configuration.replace("<resources/>", (
f'<resources><group id="mine">{DUMMY.replace("own", "WebServer")}{DUMMY}</group></resources>'
))),
        (
        "the Pacemaker resource WebServer is in your own group mine, where pyinfra-webha cannot manage it: "
        "crm configure modgroup mine remove WebServer"
),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("live", "message"), MERGE_CONFLICTS.values(), ids=MERGE_CONFLICTS)
def test_deploy_is_refused_if_a_user_created_cib_object_contains_one_of_its_resources_or_uses_its_id(live, message):
    assert message in find_merge_conflicts(live, DESIRED)
    result = execute_operation(cluster.cib_objects, DESIRED, facts={LiveCib: live})
    assert result.refused
    assert message in execute(result.commands[0]).stderr


def test_cib_merge_accepts_a_user_created_resource_group_that_contains_the_virtual_ip():
    """The group's other members follow the virtual IP to a ready node (checked with Pacemaker's scheduler)."""
    live = wrap_vip('<group id="mine">', DUMMY)
    assert find_merge_conflicts(live, DESIRED) == []
    assert merge_desired_objects(live, DESIRED)[1] == []
