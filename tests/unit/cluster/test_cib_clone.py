"""Merging and removing the web server's clone, the virtual IP's constraints and an obsolete alert."""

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

from ..captured_facts import CONVERGED, parse_capture
from .test_cib import EMPTY, VIP, canonicalize, element, find_element

WEB = Primitive(
    "WebServer", "ocf:webha:apache", {"configfile": "/etc/apache2/apache2.conf"}, (Operation("stop", "9s"),)
)
CLONE = Clone("WebServer-clone", "WebServer")
CONSTRAINTS = (
    Colocation("HA_VIP-with-WebServer", "HA_VIP", "WebServer-clone"),
    Order("WebServer-before-HA_VIP", "WebServer-clone", "HA_VIP"),
    Preference("HA_VIP-where-ready", "HA_VIP", "webha-ready"),
)
DESIRED = DesiredCib(
    primitives=(VIP, WEB),
    clones=(CLONE,),
    constraints=CONSTRAINTS,
    gone=("WebServer-with-HA_VIP", "HA_VIP-before-WebServer"),
)
NEW_IDS = ("WebServer-clone", *(item.id for item in CONSTRAINTS))
# The layout of older versions: a single web server that follows the virtual IP.
LEGACY = DesiredCib(
    primitives=(VIP, replace(WEB, agent="ocf:heartbeat:apache")),
    constraints=(
        Colocation("WebServer-with-HA_VIP", "WebServer", "HA_VIP"),
        Order("HA_VIP-before-WebServer", "HA_VIP", "WebServer"),
    ),
)
ALERTS = '<alerts><alert id="own" path="/usr/bin/mine"/></alerts>'
TARGET = '<meta_attributes id="{0}-m"><nvpair id="{0}-m-t" name="target-role" value="Stopped"/></meta_attributes>'


def build_live_cib(desired=DESIRED, old="", new=""):
    text = merge_desired_objects(EMPTY, desired)[0]
    assert old in text
    return Cib("0.7", text.replace(old, new, 1) if old else text)


def list_remaining_changes(text):
    """Return the changes of a second merge; there are none if the first one was complete."""
    return merge_desired_objects(Cib("0.9", text), DESIRED)[1]


def test_cib_merge_creates_the_web_server_resource_inside_its_clone():
    text, changes = merge_desired_objects(EMPTY, DESIRED)
    assert changes == [f"{name} is not there" for name in ("HA_VIP", "WebServer", *NEW_IDS)]
    assert find_element(text, "resources/primitive[@id='WebServer']") is None
    clone = find_element(text, "resources/clone[@id='WebServer-clone']")
    assert [item.tag for item in clone] == ["meta_attributes", "primitive"]  # the schema's order
    assert clone.find("meta_attributes/nvpair[@name='interleave']").get("value") == "true"
    assert clone.find("primitive").get("provider") == "webha"
    assert list_remaining_changes(text) == []


def test_cib_merge_converts_the_single_apache_resource_from_earlier_versions_into_a_clone():
    text, changes = merge_desired_objects(build_live_cib(LEGACY), DESIRED)
    assert changes == [
        "rsc_colocation WebServer-with-HA_VIP is no more",
        "rsc_order HA_VIP-before-WebServer is no more",
        "WebServer differs",
        *(f"{name} is not there" for name in NEW_IDS),
    ]
    assert canonicalize(text) == canonicalize(build_live_cib().configuration)
    assert list_remaining_changes(text) == []


def test_cib_ids_stay_unique_after_the_web_server_is_converted_into_a_clone():
    ids = [
        item.get("id")
        for item in element(merge_desired_objects(build_live_cib(LEGACY), DESIRED)[0]).iter()
        if item.get("id")
    ]
    assert len(ids) == len(set(ids)) > 15


def test_manual_target_role_survives_converting_the_web_server_into_a_clone():
    before = build_live_cib(
        LEGACY, '<operations><op id="WebServer', TARGET.format("WebServer") + '<operations><op id="WebServer'
    )
    text, _ = merge_desired_objects(before, DESIRED)
    inside = "resources/clone/primitive[@id='WebServer']/meta_attributes/nvpair[@name='target-role']"
    assert find_element(text, inside).get("value") == "Stopped"
    assert list_remaining_changes(text) == []


def test_manual_location_constraint_survives_converting_the_web_server_into_a_clone():
    own = '<rsc_location id="own" rsc="WebServer" node="nodoha" score="5"/></constraints>'
    text, _ = merge_desired_objects(build_live_cib(LEGACY, "</constraints>", own), DESIRED)
    assert find_element(text, "constraints/rsc_location[@id='own']").get("score") == "5"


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
    live = build_live_cib(DESIRED, old, new)
    text, changes = merge_desired_objects(live, DESIRED)
    assert changes == []
    assert canonicalize(text) == canonicalize(live.configuration)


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
    text, changes = merge_desired_objects(build_live_cib(DESIRED, old, new), DESIRED)
    assert changes == [change]
    assert list_remaining_changes(text) == []


@pytest.mark.parametrize("object_id", NEW_IDS)
def test_cib_merge_restores_a_deleted_clone_or_constraint_with_the_same_ids(object_id):
    text, _ = remove_objects(build_live_cib(), [object_id])
    restored, changes = merge_desired_objects(Cib("0.8", text), DESIRED)
    assert f"{object_id} is not there" in changes
    assert sorted(item.get("id") for item in element(restored).iter() if item.get("id")) == sorted(
        item.get("id") for item in element(build_live_cib().configuration).iter() if item.get("id")
    )
    assert list_remaining_changes(restored) == []


def test_cib_merge_inserts_a_clones_missing_meta_attributes_before_its_primitive():
    attributes = find_element(build_live_cib().configuration, "resources/clone/meta_attributes")
    root = element(build_live_cib().configuration)
    clone = root.find("resources/clone")
    clone.remove(clone.find("meta_attributes"))
    text, changes = merge_desired_objects(Cib("0.8", ET.tostring(root, encoding="unicode")), DESIRED)
    assert changes == ["WebServer-clone differs"]
    assert [item.tag for item in find_element(text, "resources/clone")] == ["meta_attributes", "primitive"]
    assert find_element(text, "resources/clone/meta_attributes").get("id") == attributes.get("id")


def test_cib_merge_reports_no_change_for_obsolete_objects_that_are_already_absent():
    assert merge_desired_objects(build_live_cib(), DesiredCib(gone=("nothing", "HA_VIP-before-WebServer")))[1] == []


def test_removing_a_pacemaker_clone_removes_its_primitive_and_its_constraints():
    text, removed = remove_objects(build_live_cib(), ["WebServer-clone"])
    assert sorted(removed) == [
        "clone WebServer-clone",
        "rsc_colocation HA_VIP-with-WebServer",
        "rsc_order WebServer-before-HA_VIP",
    ]
    assert "primitive" in [item.tag for item in find_element(text, "resources")]
    assert 'id="WebServer"' not in text


def test_removal_by_id_removes_a_location_constraint_and_never_a_foreign_alert():
    text, removed = remove_objects(
        build_live_cib(new=f"</constraints>{ALERTS}", old="</constraints>"), ["own", "HA_VIP-where-ready"]
    )
    assert removed == ["rsc_location HA_VIP-where-ready"]
    assert [item.get("id") for item in find_element(text, "alerts")] == ["own"]
    assert find_element(text, "constraints/rsc_location") is None


def test_removing_the_virtual_ip_resource_removes_its_location_preference():
    assert "rsc_location HA_VIP-where-ready" in remove_objects(build_live_cib(), ["HA_VIP"])[1]


@pytest.mark.parametrize("suite", CONVERGED)
def test_cib_merge_finds_no_difference_in_a_cib_captured_from_a_deployed_cluster(suite):
    desired = DesiredCib(clones=(CLONE,), constraints=CONSTRAINTS, gone=DESIRED.gone)
    assert merge_desired_objects(parse_capture(suite, "cib"), desired)[1] == []


@pytest.mark.parametrize("suite", CONVERGED)
def test_removing_the_deployed_resources_from_a_real_clusters_cib_leaves_no_clone_or_constraint(suite):
    text, _ = remove_objects(parse_capture(suite, "cib"), ["HA_VIP", "WebServer", "WebServer-clone"])
    assert list(find_element(text, "resources")) == []
    assert list(find_element(text, "constraints")) == []


def test_removing_a_pacemaker_clone_removes_constraints_on_the_primitive_inside_it():
    inner = '<rsc_location id="mine" rsc="WebServer" node="nodoha" score="10"/></constraints>'
    text, removed = remove_objects(
        Cib("0.9", build_live_cib().configuration.replace("</constraints>", inner)), ["WebServer-clone"]
    )
    assert "rsc_location mine" in removed
    assert "WebServer" not in text
