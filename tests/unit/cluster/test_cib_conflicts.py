"""What an administrator has in Pacemaker beside, around and about our objects: kept as it is, or named."""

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

from ..captured_facts import fact
from ..stubs import execute, perform
from .foreign import OURS, cibs
from .test_cib import EMPTY, element, tree
from .test_cib_clone import CONSTRAINTS, WANTED

modest = settings(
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
NAMES = {*CIB_OBJECT_IDS, *(one.id for one in CONSTRAINTS)}


def theirs(text):
    """Every object of somebody's by id, as text, where nothing of ours stands in it."""
    return {
        (one.tag, one.get("id")): ET.canonicalize(ET.tostring(one), strip_text=True)
        for one in element(text).iter()
        if one.tag in KINDS and one.get("id") and not {inner.get("id") for inner in one.iter()} & NAMES
        if not one.get("id").startswith((*OURS, "rsc-options", "cib-bootstrap"))
    }


def sound(text):
    """What Pacemaker's schema asks for and a merge could break."""
    root = element(text)
    ids = [found for one in root.iter() if (found := get_object_id(one)) is not None]
    assert len(ids) == len(set(ids))
    assert list(find_dangling_references(root)) == []
    for one in root.iter():
        if one.tag in ("group", "clone"):
            assert one.findall("primitive") + one.findall("group"), one.get("id")
        if one.tag in ("tag", "resource_set"):
            assert len(one) or one.get("id-ref"), one.get("id")
        if one.tag == "clone":
            assert len(one.findall("primitive")) + len(one.findall("group")) == 1


@modest
@given(cibs())
def test_merge_into_a_random_cib_keeps_foreign_objects_stays_valid_and_is_idempotent(cib):
    sound(cib.configuration)
    wrong = find_merge_conflicts(cib, WANTED)
    if wrong:
        assert all(
            any(f" {name} " in f"{line} " for name in collect_object_ids(element(cib.configuration))) for line in wrong
        )
        assert all("crm configure " in line for line in wrong)
        return
    text, changes = merge_desired_objects(cib, WANTED)
    sound(text)
    gone = collect_object_ids(element(cib.configuration)) - collect_object_ids(element(text))
    kept, after = apart(theirs(cib.configuration), gone), theirs(text)
    assert {key: after.get(key) for key in kept} == kept
    again = Cib("1.3", text)
    assert find_merge_conflicts(again, WANTED) == []
    assert merge_desired_objects(again, WANTED) == (text, [])
    assert changes or tree(text) == tree(cib.configuration)


@modest
@given(cibs())
def test_reset_of_a_random_cib_leaves_no_managed_object_and_no_dangling_reference(cib):
    held = find_removal_conflicts(cib, CIB_OBJECT_IDS)
    if held:
        assert all("crm configure " in line for line in held)
        return
    text, _ = remove_objects(cib, CIB_OBJECT_IDS)
    sound(text)
    assert not set(OURS) & collect_object_ids(element(text))
    before = theirs(cib.configuration)
    gone = collect_object_ids(element(cib.configuration)) - collect_object_ids(element(text))
    kept, after = apart(before, gone), theirs(text)
    assert {key: after.get(key) for key in kept} == kept
    assert all(not apart({key: one}, gone - {key[1]}) for key, one in before.items() if key[1] in gone), "about ours"
    assert remove_objects(Cib("1.3", text), CIB_OBJECT_IDS) == (text, [])


def apart(things, gone):
    """Of ``things`` those that refer to nothing that is ``gone``."""
    return {key: one for key, one in things.items() if not set(_REFERENCE.findall(one)) & gone}


DUMMY = '<primitive id="own" class="ocf" provider="heartbeat" type="Dummy"/>'


def deployed(*changes):
    text = merge_desired_objects(EMPTY, WANTED)[0]
    for old, new in changes:
        assert old in text
        text = text.replace(old, new, 1)
    sound(text)
    return Cib("1.1", text)


def vip():
    text = merge_desired_objects(EMPTY, WANTED)[0]
    return text[text.index('<primitive id="HA_VIP"') : text.index("</primitive>") + len("</primitive>")]


def within(opening, *others, closing=None):
    tag = opening[1:].split()[0]
    return deployed((vip(), f"{opening}{vip()}{''.join(others)}{closing or f'</{tag}>'}"))


TAGS = '</constraints><tags><tag id="mine">{}</tag></tags>'
ABOUT_OURS_ALONE = {
    "a tag": deployed(("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/>'))),
    "a tag of what is inside": deployed(("</constraints>", TAGS.format('<obj_ref id="HA_VIP-instance_attributes"/>'))),
    "a set": deployed(
        ("</constraints>", (
'<rsc_order id="mine"><resource_set id="s"><resource_ref '
        'id="HA_VIP"/></resource_set></rsc_order></constraints>'
))
    ),
    "a group": within('<group id="mine">'),
    "a clone": within('<clone id="mine">'),
    "a ticket": deployed(("</constraints>", '<rsc_ticket id="mine" rsc="HA_VIP" ticket="t"/></constraints>')),
    "a permission": deployed(
        ("</constraints>", (
'</constraints><acls><acl_role id="r"><acl_permission id="mine" kind="read" '
        'reference="HA_VIP"/></acl_role></acls>'
))
    ),
}  # fmt: skip


@pytest.mark.parametrize("live", ABOUT_OURS_ALONE.values(), ids=ABOUT_OURS_ALONE)
def test_reset_removes_foreign_cib_objects_that_refer_only_to_managed_resources(live):
    assert find_removal_conflicts(live, CIB_OBJECT_IDS) == []
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert "mine" in {line.split()[1] for line in removed}
    assert "mine" not in collect_object_ids(element(text))
    sound(text)


def test_reset_keeps_foreign_cib_tags_and_sets_but_drops_their_references_to_managed_resources():
    live = deployed(
        ('<constraints>', (
'<constraints><rsc_order id="o"><resource_set id="s"><resource_ref id="own"/><resource_ref '
        'id="HA_VIP"/></resource_set></rsc_order>'
)),
        ("</resources>", f"{DUMMY}</resources>"),
        ("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/><obj_ref id="own"/>')),
    )  # fmt: skip
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert not {"tag mine", "rsc_order o"} & set(removed)
    assert [one.get("id") for one in element(text).iter() if one.tag in ("obj_ref", "resource_ref")] == ["own", "own"]


def test_reset_removes_a_constraint_on_a_cib_tag_that_lists_only_managed_resources():
    live = deployed(
        ("</constraints>", '<rsc_location id="l" rsc="mine" node="nodoha" score="1"/></constraints>'),
        ("</constraints>", TAGS.format('<obj_ref id="HA_VIP"/>')),
    )
    text, removed = remove_objects(live, CIB_OBJECT_IDS)
    assert "rsc_location l" in removed
    sound(text)


HELD = {
    "a group": (
        within('<group id="mine">', DUMMY),
        "HA_VIP is in your own group mine: crm configure modgroup mine remove HA_VIP",
    ),
    "a bundle": (
        within('<bundle id="mine"><podman image="x"/>', closing="</bundle>"),
        "HA_VIP is in your own bundle mine: take it out with crm configure edit mine",
    ),
    "values of ours": (
        deployed(("</resources>", DUMMY.replace("/>", (
'><instance_attributes id-ref="HA_VIP-instance_attributes"/></primitive></resources>'
)))),
        (
"own refers to values of HA_VIP-instance_attributes, which will be removed: "
        "give it its own with crm configure edit own"
),
    ),
    "a rule of a constraint that goes": (
        deployed(
            ("</resources>", f"{DUMMY}</resources>"),
            ("</constraints>", (
'<rsc_location id="l" rsc="own"><rule id-ref="HA_VIP-where-ready-rule"/></rsc_location></constraints>'
)),
        ),
        (
"l refers to values of HA_VIP-where-ready-rule, which will be removed: "
        "give it its own with crm configure edit l"
),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("live", "sentence"), HELD.values(), ids=HELD)
def test_reset_is_refused_if_a_foreign_cib_object_depends_on_a_managed_resource(live, sentence):
    assert find_removal_conflicts(live, CIB_OBJECT_IDS) == [sentence]
    done = perform(
        reset.remove_pacemaker_objects, CIB_OBJECT_IDS, facts={Cluster: fact("trixie", "cluster"), LiveCib: live}
    )
    assert done.refused
    assert execute(done.commands[0]).stderr == f"refused: {sentence}\n"


UNFIT = {
    "a clone around the address": (
        within('<clone id="mine">'),
        "HA_VIP is in your own clone mine, where it cannot run as it must: crm configure delete mine",
    ),
    "a bundle around it": (
        within('<bundle id="mine"><podman image="x"/>', closing="</bundle>"),
        "HA_VIP is in your own bundle mine, where it cannot run as it must: take it out with crm configure edit mine",
    ),
    "a cloned group": (
        within('<clone id="c"><group id="mine">', DUMMY, closing="</group></clone>"),
        "HA_VIP is in your own clone c, where it cannot run as it must: crm configure delete c",
    ),
    "a tag of that name": (
        Cib("1.1", EMPTY.configuration.replace("</configuration>", (
'<tags><tag id="HA_VIP"><obj_ref id="own"/></tag></tags></configuration>'
))),
        "HA_VIP is your own tag, but pyinfra-webha needs that name: crm configure rename HA_VIP NAME",
    ),
    "a clone of that name": (
        Cib("1.1", EMPTY.configuration.replace("<resources/>", (
f'<resources><clone id="WebServer-clone">{DUMMY}</clone></resources>'
))),
        (
"WebServer-clone contains your own own, but pyinfra-webha needs that name: "
        "crm configure rename WebServer-clone NAME"
),
    ),
    "a group around the web server": (
        Cib("1.1", EMPTY.configuration.replace("<resources/>", (
f'<resources><group id="mine">{DUMMY.replace("own", "WebServer")}{DUMMY}</group></resources>'
))),
        (
"WebServer is in your own group mine, where it cannot run as it must: "
        "crm configure modgroup mine remove WebServer"
),
    ),
}  # fmt: skip


@pytest.mark.parametrize(("live", "sentence"), UNFIT.values(), ids=UNFIT)
def test_deploy_is_refused_if_a_foreign_cib_object_wraps_a_managed_resource_or_uses_its_id(live, sentence):
    assert sentence in find_merge_conflicts(live, WANTED)
    done = perform(cluster.cib_objects, WANTED, facts={LiveCib: live})
    assert done.refused
    assert sentence in execute(done.commands[0]).stderr


def test_cib_merge_accepts_a_foreign_group_that_contains_the_virtual_ip():
    """Its others go where the address goes: to where the node is ready (tried with Pacemaker's own scheduler)."""
    live = within('<group id="mine">', DUMMY)
    assert find_merge_conflicts(live, WANTED) == []
    assert merge_desired_objects(live, WANTED)[1] == []
