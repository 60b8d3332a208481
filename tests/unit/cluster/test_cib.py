from dataclasses import replace
from xml.etree import ElementTree as ET

import pytest

from webha.cluster.cib import (
    Cib,
    Colocation,
    DesiredCib,
    Operation,
    Order,
    Primitive,
    merge_desired_objects,
    parse_live_cib,
    remove_objects,
)

VIP = Primitive(
    "HA_VIP",
    "ocf:heartbeat:IPaddr2",
    {"ip": "10.0.0.250", "cidr_netmask": "24"},
    (Operation("start", "20s"), Operation("monitor", "20s", "20s")),
)
WEB = Primitive(
    "WebServer", "ocf:heartbeat:apache", {"configfile": "/etc/apache2/apache2.conf"}, (Operation("stop", "90s"),)
)
DESIRED = DesiredCib(
    properties={"stonith-enabled": "false"},
    resource_defaults={"resource-stickiness": "100"},
    primitives=(VIP, WEB),
    constraints=(Colocation("web-with-vip", "WebServer", "HA_VIP"), Order("vip-before-web", "HA_VIP", "WebServer")),
)
OBJECTS = ["stonith-enabled", "resource-stickiness", "HA_VIP", "WebServer", "web-with-vip", "vip-before-web"]
EMPTY = Cib("0.1", "<configuration><crm_config/><nodes/><resources/><constraints/></configuration>")


def build_full_cib():
    return Cib("0.7", merge_desired_objects(EMPTY, DESIRED)[0])


def canonicalize(text):
    return ET.canonicalize(text, strip_text=True)


def edit_full_cib(old, new):
    text = build_full_cib().configuration
    assert old in text
    return Cib("0.8", text.replace(old, new))


def element(text):
    return ET.fromstring(text)  # noqa: S314 (test data)


def find_element(text, path):
    return element(text).find(path)


def test_cib_parser_returns_the_version_and_the_configuration_section():
    cib = parse_live_cib(
        '<cib admin_epoch="2" epoch="7" num_updates="9"><configuration><nodes/></configuration><status/></cib>'
    )
    assert cib.version == "2.7"
    assert canonicalize(cib.configuration) == "<configuration><nodes></nodes></configuration>"


@pytest.mark.parametrize(
    "text", ["<cib/>", "<other><configuration/></other>", "", "cibadmin: not connected", "<cib><configuration>"]
)
def test_cib_parser_rejects_text_that_is_not_a_complete_cib(text):
    with pytest.raises((ValueError, SyntaxError)):
        parse_live_cib(text)


@pytest.mark.parametrize("configuration", [EMPTY.configuration, "<configuration/>"], ids=["bare", "no sections"])
def test_cib_merge_adds_all_properties_resources_and_constraints_to_an_empty_cib(configuration):
    text, changes = merge_desired_objects(Cib("0.1", configuration), DESIRED)
    assert [next(name for name in OBJECTS if line.startswith(name)) for line in changes] == OBJECTS
    assert find_element(text, "crm_config/cluster_property_set/nvpair[@name='stonith-enabled']").get("value") == "false"
    assert find_element(text, "rsc_defaults/meta_attributes/nvpair[@name='resource-stickiness']").get("value") == "100"
    vip = find_element(text, "resources/primitive[@id='HA_VIP']")
    assert (vip.get("class"), vip.get("provider"), vip.get("type")) == ("ocf", "heartbeat", "IPaddr2")
    assert vip.find("instance_attributes/nvpair[@name='ip']").get("value") == "10.0.0.250"
    assert vip.find("operations/op[@name='monitor']").attrib == {
        "id": "HA_VIP-monitor-20s",
        "name": "monitor",
        "interval": "20s",
        "timeout": "20s",
    }
    assert find_element(text, "constraints/rsc_colocation").attrib == {
        "id": "web-with-vip",
        "score": "INFINITY",
        "rsc": "WebServer",
        "with-rsc": "HA_VIP",
    }
    assert find_element(text, "constraints/rsc_order").attrib == {
        "id": "vip-before-web",
        "kind": "Mandatory",
        "first": "HA_VIP",
        "then": "WebServer",
    }


def test_cib_merge_generates_unique_ids():
    ids = [item.get("id") for item in element(build_full_cib().configuration).iter() if item.get("id")]
    assert len(ids) == len(set(ids)) > 10


def test_cib_merge_changes_nothing_in_an_up_to_date_cib():
    text, changes = merge_desired_objects(build_full_cib(), DESIRED)
    assert changes == []
    assert canonicalize(text) == canonicalize(build_full_cib().configuration)


@pytest.mark.parametrize("object_id", ["HA_VIP", "WebServer", "web-with-vip", "vip-before-web"])
def test_cib_merge_restores_a_missing_object_and_reports_only_that_change(object_id):
    root = element(build_full_cib().configuration)
    for parent in list(root.iter()):
        for child in list(parent):
            if child.get("id") == object_id:
                parent.remove(child)
    text, changes = merge_desired_objects(Cib("0.8", ET.tostring(root, encoding="unicode")), DESIRED)
    assert changes == [f"{object_id} is not there"]
    assert merge_desired_objects(Cib("0.9", text), DESIRED)[1] == []


@pytest.mark.parametrize(
    ("old", "new", "change"),
    [
        (
            'name="stonith-enabled" value="false"',
            'name="stonith-enabled" value="true"',
            "stonith-enabled=false (was true)",
        ),
        (
            'name="resource-stickiness" value="100"',
            'name="resource-stickiness" value="0"',
            "resource-stickiness=100 (was 0)",
        ),
        ('value="10.0.0.250"', 'value="10.0.0.251"', "HA_VIP differs"),
        ('interval="20s"', 'interval="10s"', "HA_VIP differs"),
        ('timeout="90s"', 'timeout="91s"', "WebServer differs"),
        ('type="apache"', 'type="nginx"', "WebServer differs"),
        ('score="INFINITY"', 'score="100"', "web-with-vip differs"),
        ('first="HA_VIP" then="WebServer"', 'first="WebServer" then="HA_VIP"', "vip-before-web differs"),
        ("rsc_colocation", "rsc_location", "web-with-vip differs"),
    ],
)
def test_cib_merge_corrects_a_modified_object_and_reports_only_that_change(old, new, change):
    text, changes = merge_desired_objects(edit_full_cib(old, new), DESIRED)
    assert changes == [change]
    assert merge_desired_objects(Cib("0.9", text), DESIRED)[1] == []
    assert new not in text


@pytest.mark.parametrize(
    "attributes",
    [
        'enabled="false"/>',
        'enabled="0"/>',
        'on-fail="ignore"/>',
        'on-fail="block"/>',
        'role="Stopped"/>',
        '><meta_attributes id="m"><nvpair id="m-e" name="enabled" value="no"/></meta_attributes></op>',
    ],
)
def test_cib_merge_restores_a_monitor_operation_that_was_disabled_by_hand(attributes):
    live = edit_full_cib('interval="20s" timeout="20s" />', f'interval="20s" timeout="20s" {attributes}')
    text, changes = merge_desired_objects(live, DESIRED)
    assert changes == ["HA_VIP differs"]
    assert canonicalize(text) == canonicalize(build_full_cib().configuration)
    assert merge_desired_objects(edit_full_cib('interval="20s"', 'interval="0"'), DESIRED)[1] == ["HA_VIP differs"]


@pytest.mark.parametrize(
    "attributes",
    ['enabled="true"', 'on-fail="restart"', 'on-fail="standby"', 'role="Started"', 'record-pending="true"'],
)
def test_cib_merge_keeps_an_administrators_options_on_an_enabled_monitor_operation(attributes):
    live = edit_full_cib('interval="20s" timeout="20s" />', f'interval="20s" timeout="20s" {attributes} />')
    assert merge_desired_objects(live, DESIRED)[1] == []


def test_cib_merge_adds_the_missing_parameters_to_an_existing_resource():
    bare = Cib(
        "0.2",
        (
            '<configuration><resources><primitive id="HA_VIP" class="ocf" provider="heartbeat" '
            'type="IPaddr2"/></resources></configuration>'
        ),
    )
    text, changes = merge_desired_objects(bare, DesiredCib(primitives=(VIP,)))
    assert changes == ["HA_VIP differs"]
    assert find_element(text, "resources/primitive/instance_attributes/nvpair[@name='ip']").get("value") == "10.0.0.250"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('<primitive id="HA_VIP"', '<primitive id="Own" class="ocf" provider="x" type="y"/><primitive id="HA_VIP"'),
        (
            "</instance_attributes>",
            (
                '</instance_attributes><meta_attributes id="m"><nvpair id="m-t" name="target-role" '
                'value="Stopped"/></meta_attributes>'
            ),
        ),
        ("</instance_attributes>", '<nvpair id="own" name="nic" value="eth1"/></instance_attributes>'),
        ("</cluster_property_set>", '<nvpair id="own" name="maintenance-mode" value="true"/></cluster_property_set>'),
        ("</meta_attributes>", '<nvpair id="own" name="is-managed" value="false"/></meta_attributes>'),
        ("</constraints>", '<rsc_location id="own" rsc="HA_VIP" node="nodoha" score="50"/></constraints>'),
        (
            "<nodes />",
            (
                '<nodes><node id="1" uname="nodoha"><instance_attributes id="n"><nvpair id="s" name="standby" '
                'value="on"/></instance_attributes></node></nodes>'
            ),
        ),
    ],
    ids=["resource", "target-role", "parameter", "property", "default", "constraint", "standby"],
)
def test_cib_merge_keeps_an_administrators_additions_and_reports_no_change(old, new):
    live = edit_full_cib(old, new)
    text, changes = merge_desired_objects(live, DESIRED)
    assert changes == []
    assert canonicalize(text) == canonicalize(live.configuration)


def test_cib_merge_keeps_an_administrators_parameter_when_the_virtual_ip_changes():
    live = edit_full_cib("</instance_attributes>", '<nvpair id="own" name="nic" value="eth1"/></instance_attributes>')
    other = Primitive(VIP.id, VIP.agent, VIP.parameters | {"ip": "10.0.0.251"}, VIP.operations)
    text, changes = merge_desired_objects(live, DesiredCib(primitives=(other,)))
    assert changes == ["HA_VIP differs"]
    assert find_element(text, "resources/primitive/instance_attributes/nvpair[@name='nic']").get("value") == "eth1"
    assert find_element(text, "resources/primitive/instance_attributes/nvpair[@name='ip']").get("value") == "10.0.0.251"


@pytest.mark.parametrize("tag", ["clone", "group"])
def test_cib_merge_changes_nothing_if_an_administrator_moved_a_resource_into_a_group_or_clone(tag):
    root = element(build_full_cib().configuration)
    resources = root.find("resources")
    moved = resources.find("primitive[@id='WebServer']")
    resources.remove(moved)
    ET.SubElement(resources, tag, id="around").append(moved)
    live = Cib("0.8", ET.tostring(root, encoding="unicode"))
    text, changes = merge_desired_objects(live, DESIRED)
    assert changes == []
    assert canonicalize(text) == canonicalize(live.configuration)


def test_removing_a_pacemaker_resource_removes_every_constraint_that_refers_to_it():
    text, removed = remove_objects(build_full_cib(), ["HA_VIP"])
    assert sorted(removed) == ["primitive HA_VIP", "rsc_colocation web-with-vip", "rsc_order vip-before-web"]
    assert find_element(text, "resources/primitive[@id='WebServer']") is not None
    assert find_element(text, "constraints/*") is None


def test_removing_a_pacemaker_resource_removes_manual_constraints_on_that_resource_only():
    live = edit_full_cib(
        "</constraints>",
        (
            '<rsc_location id="on-vip" rsc="HA_VIP" node="a" score="5"/><rsc_location id="on-web" rsc="WebServer" '
            'node="a" score="5"/></constraints>'
        ),
    )
    text, removed = remove_objects(live, ["HA_VIP"])
    assert "rsc_location on-vip" in removed
    assert find_element(text, "constraints/rsc_location[@id='on-web']") is not None


@pytest.mark.parametrize("ids", [(), ("nothing",), ("HA",)])
def test_removing_unknown_ids_leaves_the_cib_unchanged(ids):
    text, removed = remove_objects(build_full_cib(), ids)
    assert removed == []
    assert canonicalize(text) == canonicalize(build_full_cib().configuration)


def test_cib_merge_removes_an_optional_resource_parameter_that_is_no_longer_configured():
    pinned = replace(DESIRED, primitives=(replace(VIP, overrides={"nic": "eth1"}), WEB))
    configuration, changes = merge_desired_objects(build_full_cib(), pinned)
    assert (changes, 'value="eth1"' in configuration) == (["HA_VIP differs"], True)
    assert merge_desired_objects(Cib("0.8", configuration), pinned)[1] == []
    assert canonicalize(merge_desired_objects(Cib("0.8", configuration), DESIRED)[0]) == canonicalize(
        build_full_cib().configuration
    )
