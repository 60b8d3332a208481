"""The CIB's cloned web server, the address that goes where it is ready, and a former alert: put there, compared,
taken away.
"""

from dataclasses import replace
from xml.etree import ElementTree as ET

import pytest

from webha.cluster.cib import (
    Cib,
    Clone,
    Colocation,
    DesiredCib,
    Operation,
    Order,
    Preference,
    Primitive,
    merge_desired_objects,
    remove_objects,
)
from webha.cluster.manifest import OBSOLETE_CIB_IDS

from ..captured_facts import CONVERGED, fact
from .test_cib import EMPTY, VIP, element, find, tree

WEB = Primitive(
    "WebServer", "ocf:webha:apache", {"configfile": "/etc/apache2/apache2.conf"}, (Operation("stop", "9s"),)
)
CLONE = Clone("WebServer-clone", "WebServer")
CONSTRAINTS = (
    Colocation("HA_VIP-with-WebServer", "HA_VIP", "WebServer-clone"),
    Order("WebServer-before-HA_VIP", "WebServer-clone", "HA_VIP"),
    Preference("HA_VIP-where-ready", "HA_VIP", "webha-ready"),
)
WANTED = DesiredCib(
    primitives=(VIP, WEB),
    clones=(CLONE,),
    constraints=CONSTRAINTS,
    gone=("WebServer-with-HA_VIP", "HA_VIP-before-WebServer"),
)
NEW = ("WebServer-clone", *(one.id for one in CONSTRAINTS))
# As it was until the web server became a clone: one of it, after the address and beside it.
ONCE = DesiredCib(
    primitives=(VIP, replace(WEB, agent="ocf:heartbeat:apache")),
    constraints=(
        Colocation("WebServer-with-HA_VIP", "WebServer", "HA_VIP"),
        Order("HA_VIP-before-WebServer", "HA_VIP", "WebServer"),
    ),
)
# As an older version of ours left it, beside somebody's own.
ALERTS = (
    '<alerts><alert id="webha-node-lost" path="/usr/local/lib/webha/node-lost"><select><select_nodes/></select></alert>'
    '<alert id="own" path="/usr/bin/mine"/></alerts>'
)
TARGET = '<meta_attributes id="{0}-m"><nvpair id="{0}-m-t" name="target-role" value="Stopped"/></meta_attributes>'


def live(wanted=WANTED, old="", new=""):
    text = merge_desired_objects(EMPTY, wanted)[0]
    assert old in text
    return Cib("0.7", text.replace(old, new, 1) if old else text)


def again(text):
    """The lines of a second merge: none, where the first one did all there was to do."""
    return merge_desired_objects(Cib("0.9", text), WANTED)[1]


def test_cib_merge_creates_the_web_server_resource_inside_its_clone():
    text, changes = merge_desired_objects(EMPTY, WANTED)
    assert changes == [f"{name} is not there" for name in ("HA_VIP", "WebServer", *NEW)]
    assert find(text, "resources/primitive[@id='WebServer']") is None
    clone = find(text, "resources/clone[@id='WebServer-clone']")
    assert [one.tag for one in clone] == ["meta_attributes", "primitive"]  # the schema's order
    assert clone.find("meta_attributes/nvpair[@name='interleave']").get("value") == "true"
    assert clone.find("primitive").get("provider") == "webha"
    assert again(text) == []


def test_cib_merge_converts_an_older_versions_single_web_server_into_a_clone():
    text, changes = merge_desired_objects(live(ONCE), WANTED)
    assert changes == [
        "rsc_colocation WebServer-with-HA_VIP is no more",
        "rsc_order HA_VIP-before-WebServer is no more",
        "WebServer differs",
        *(f"{name} is not there" for name in NEW),
    ]
    assert tree(text) == tree(live().configuration)
    assert again(text) == []


def test_cib_ids_stay_unique_after_the_web_server_is_converted_into_a_clone():
    ids = [one.get("id") for one in element(merge_desired_objects(live(ONCE), WANTED)[0]).iter() if one.get("id")]
    assert len(ids) == len(set(ids)) > 15


def test_manual_target_role_survives_converting_the_web_server_into_a_clone():
    before = live(ONCE, '<operations><op id="WebServer', TARGET.format("WebServer") + '<operations><op id="WebServer')
    text, _ = merge_desired_objects(before, WANTED)
    inside = "resources/clone/primitive[@id='WebServer']/meta_attributes/nvpair[@name='target-role']"
    assert find(text, inside).get("value") == "Stopped"
    assert again(text) == []


def test_manual_location_constraint_survives_converting_the_web_server_into_a_clone():
    own = '<rsc_location id="own" rsc="WebServer" node="nodoha" score="5"/></constraints>'
    text, _ = merge_desired_objects(live(ONCE, "</constraints>", own), WANTED)
    assert find(text, "constraints/rsc_location[@id='own']").get("score") == "5"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("</meta_attributes><primitive", '<nvpair id="own" name="clone-max" value="2"/></meta_attributes><primitive'),
        ('<primitive id="WebServer"', TARGET.format("clone") + '<primitive id="WebServer"'),
        ('<operations><op id="WebServer', TARGET.format("WebServer") + '<operations><op id="WebServer'),
        ("</constraints>", '</constraints><alerts><alert id="own" path="/usr/bin/mine"/></alerts>'),
    ],
    ids=["clone-max", "the clone's target-role", "the primitive's target-role", "alert"],
)
def test_cib_merge_keeps_an_administrators_clone_options_and_alerts_and_reports_no_change(old, new):
    seen = live(WANTED, old, new)
    text, changes = merge_desired_objects(seen, WANTED)
    assert changes == []
    assert tree(text) == tree(seen.configuration)


@pytest.mark.parametrize(
    ("old", "new", "change"),
    [
        ('name="interleave" value="true"', 'name="interleave" value="false"', "WebServer-clone differs"),
        ('score-attribute="webha-ready"', 'score-attribute="other"', "HA_VIP-where-ready differs"),
        ('score-attribute="webha-ready"', 'score="INFINITY"', "HA_VIP-where-ready differs"),
        ('operation="defined"', 'operation="not_defined"', "HA_VIP-where-ready differs"),
        ('<rule id="HA_VIP', '<rule id="own" score="5"/><rule id="HA_VIP', "HA_VIP-where-ready differs"),
        ('with-rsc="WebServer-clone"', 'with-rsc="WebServer"', "HA_VIP-with-WebServer differs"),
    ],
)
def test_cib_merge_corrects_a_modified_clone_or_constraint_and_reports_only_that_change(old, new, change):
    text, changes = merge_desired_objects(live(WANTED, old, new), WANTED)
    assert changes == [change]
    assert again(text) == []


@pytest.mark.parametrize("identity", NEW)
def test_cib_merge_restores_a_deleted_clone_or_constraint_with_the_same_ids(identity):
    text, _ = remove_objects(live(), [identity])
    back, changes = merge_desired_objects(Cib("0.8", text), WANTED)
    assert f"{identity} is not there" in changes
    assert sorted(one.get("id") for one in element(back).iter() if one.get("id")) == sorted(
        one.get("id") for one in element(live().configuration).iter() if one.get("id")
    )
    assert again(back) == []


def test_cib_merge_inserts_a_clones_missing_meta_attributes_before_its_primitive():
    attributes = find(live().configuration, "resources/clone/meta_attributes")
    root = element(live().configuration)
    clone = root.find("resources/clone")
    clone.remove(clone.find("meta_attributes"))
    text, changes = merge_desired_objects(Cib("0.8", ET.tostring(root, encoding="unicode")), WANTED)
    assert changes == ["WebServer-clone differs"]
    assert [one.tag for one in find(text, "resources/clone")] == ["meta_attributes", "primitive"]
    assert find(text, "resources/clone/meta_attributes").get("id") == attributes.get("id")


def test_cib_merge_reports_no_change_for_obsolete_objects_that_are_already_absent():
    assert merge_desired_objects(live(), DesiredCib(gone=("nothing", "HA_VIP-before-WebServer")))[1] == []


def test_removing_a_pacemaker_clone_removes_its_primitive_and_its_constraints():
    text, removed = remove_objects(live(), ["WebServer-clone"])
    assert sorted(removed) == [
        "clone WebServer-clone",
        "rsc_colocation HA_VIP-with-WebServer",
        "rsc_order WebServer-before-HA_VIP",
    ]
    assert "primitive" in [one.tag for one in find(text, "resources")]
    assert 'id="WebServer"' not in text


def test_pacemaker_alerts_and_location_constraints_can_be_removed_by_id():
    text, removed = remove_objects(
        live(new=f"</constraints>{ALERTS}", old="</constraints>"), [*OBSOLETE_CIB_IDS, "HA_VIP-where-ready"]
    )
    assert sorted(removed) == ["alert webha-node-lost", "rsc_location HA_VIP-where-ready"]
    assert [one.get("id") for one in find(text, "alerts")] == ["own"]
    assert find(text, "constraints/rsc_location") is None


def test_cib_merge_removes_an_older_versions_alert_and_keeps_a_foreign_alert():
    text, changes = merge_desired_objects(
        live(new=f"</constraints>{ALERTS}", old="</constraints>"), DesiredCib(gone=OBSOLETE_CIB_IDS)
    )
    assert changes == ["alert webha-node-lost is no more"]
    assert [one.get("id") for one in find(text, "alerts")] == ["own"]


def test_removing_the_virtual_ip_resource_removes_its_location_preference():
    assert "rsc_location HA_VIP-where-ready" in remove_objects(live(), ["HA_VIP"])[1]


@pytest.mark.parametrize("suite", CONVERGED)
def test_cib_merge_finds_no_difference_in_a_cib_captured_from_a_deployed_cluster(suite):
    wanted = DesiredCib(clones=(CLONE,), constraints=CONSTRAINTS, gone=WANTED.gone)
    assert merge_desired_objects(fact(suite, "cib"), wanted)[1] == []


@pytest.mark.parametrize("suite", CONVERGED)
def test_removing_the_managed_resources_from_a_captured_cib_leaves_no_clone_or_constraint(suite):
    text, _ = remove_objects(fact(suite, "cib"), ["HA_VIP", "WebServer", "WebServer-clone"])
    assert list(find(text, "resources")) == []
    assert list(find(text, "constraints")) == []


def test_removing_a_pacemaker_clone_removes_constraints_on_the_primitive_inside_it():
    inner = '<rsc_location id="mine" rsc="WebServer" node="nodoha" score="10"/></constraints>'
    text, removed = remove_objects(
        Cib("0.9", live().configuration.replace("</constraints>", inner)), ["WebServer-clone"]
    )
    assert "rsc_location mine" in removed
    assert "WebServer" not in text
