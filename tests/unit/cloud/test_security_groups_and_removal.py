from dataclasses import replace

import pytest

from webha.cloud.removal import plan_full_removal, plan_previous_vip_removal
from webha.cloud.security_groups import (
    build_group_rules,
    find_managed_group,
    plan_group_attachments,
    plan_security_group,
)
from webha.cloud.state import Cloud, Rule, SecurityGroup
from webha.layers.lists import list_stack_ports

from .test_decisions import VIP, WANTED, asked, foreign, instance, nodes, ours, refusal, tenant
from .test_floating_ips import elsewhere, floating, former, on_vip

ASKS = replace(WANTED, security_group="web", corosync_port=5410)
RULES = frozenset(
    {
        Rule("tcp", 80, 80, None),
        *(Rule("tcp", port, port, "sg") for port in (4444, 4567, 4568, 24007)),
        Rule("tcp", 49152, 60999, "sg"),
        Rule("udp", 4567, 4567, "sg"),
        Rule("udp", 5410, 5410, "sg"),
    }
)
OF_AN_ADMIN = frozenset({Rule("tcp", 22, 22, None), Rule("icmp", None, None, None), Rule(None, None, None, "sg")})
TAGGED = ("PUT", "/security-groups/sg/tags/webha-hacloud")
PAIR_TAG = f"webha-hacloud-pair-{VIP}"
FORMER = "10.0.0.249"
FORMER_TAG = f"webha-hacloud-pair-{FORMER}"


def group(**changes):
    return replace(SecurityGroup("sg", "web", "webha-hacloud", frozenset({"webha-hacloud"}), RULES), **changes)


def with_groups(*groups, **changes):
    return tenant(groups=groups, **changes)


def opened(requests):
    bodies = [one.body["security_group_rule"] for one in requests if one.path == "/security-group-rules"]
    assert all(body["direction"] == "ingress" and body["ethertype"] == "IPv4" for body in bodies)
    return {
        Rule(body["protocol"], body["port_range_min"], body["port_range_max"], body.get("remote_group_id"))
        for body in bodies
    }


def test_security_group_opens_web_ports_to_everyone_and_cluster_ports_only_to_members():
    assert build_group_rules(ASKS, "sg") == RULES
    assert build_group_rules(replace(ASKS, https="self-signed"), "sg") == RULES | {Rule("tcp", 443, 443, None)}


def test_security_group_does_not_open_the_database_client_port():
    closed = [port for port in list_stack_ports(5410) if port.source == "database_sources"]
    assert closed
    assert not [
        rule for rule in build_group_rules(ASKS, "sg") for port in closed if rule.first <= port.first <= rule.last
    ]


def test_missing_security_group_is_created_and_tagged_and_then_gets_its_rules():
    (made,) = plan_security_group(with_groups(group(id="x", name="other")), ASKS)
    assert asked([made]) == [("POST", "/security-groups")]
    assert made.body == {"security_group": {"name": "web", "description": "webha-hacloud"}}
    assert asked(made.then[:1]) == [("PUT", "/security-groups/{id}/tags/webha-hacloud")]
    assert {one.body["security_group_rule"]["security_group_id"] for one in made.then[1:]} == {"{id}"}
    assert opened(made.then) == {replace(rule, group=rule.group and "{id}") for rule in RULES}


@pytest.mark.parametrize("extra", [frozenset(), OF_AN_ADMIN])
def test_security_group_with_all_required_rules_is_unchanged_and_keeps_manually_added_rules(extra):
    assert plan_security_group(with_groups(group(rules=RULES | extra)), ASKS) == []


@pytest.mark.parametrize("missing", sorted(RULES, key=repr))
def test_only_the_missing_rule_is_added_to_an_existing_security_group(missing):
    requests = plan_security_group(with_groups(group(rules=RULES - {missing} | OF_AN_ADMIN)), ASKS)
    assert opened(requests) == {missing}
    assert len(requests) == 1
    assert requests[0].body["security_group_rule"]["security_group_id"] == "sg"


@pytest.mark.parametrize("near", [Rule("tcp", 80, 80, "sg"), Rule("udp", 80, 80, None), Rule("tcp", 80, 81, None)])
def test_security_group_rule_is_added_if_the_existing_one_differs_in_source_protocol_or_port_range(near):
    cloud = with_groups(group(rules=RULES - {Rule("tcp", 80, 80, None)} | {near}))
    assert opened(plan_security_group(cloud, ASKS)) == {Rule("tcp", 80, 80, None)}


@pytest.mark.parametrize("change", [{"tags": frozenset()}, {"description": "mine"}])
def test_managed_security_group_is_recognized_by_its_tag_or_its_description(change):
    assert find_managed_group(with_groups(group(**change)), ASKS) == group(**change)


def test_managed_security_group_without_its_tag_is_tagged_again():
    assert asked(plan_security_group(with_groups(group(tags=frozenset({"x"}))), ASKS)) == [TAGGED]


@pytest.mark.parametrize("decide", [plan_security_group, plan_group_attachments])
def test_unmanaged_security_group_with_the_configured_name_is_refused(decide):
    theirs = group(description="the shop's", tags=frozenset({"webha-other"}))
    sentence = refusal(decide, with_groups(theirs), ASKS)
    assert "'web' exists but is not managed here" in sentence
    assert "Choose another openstack_security_group" in sentence


@pytest.mark.parametrize("decide", [plan_security_group, plan_group_attachments])
def test_two_security_groups_with_the_configured_name_are_refused(decide):
    assert "2 security groups are named 'web'" in refusal(decide, with_groups(group(), group(id="sg2")), ASKS)


@pytest.mark.parametrize("decide", [plan_security_group, plan_group_attachments])
def test_security_groups_are_not_touched_if_none_is_configured(decide):
    assert decide(with_groups(group(rules=frozenset())), WANTED) == []


def test_security_group_is_attached_to_node_ports_in_addition_to_their_existing_groups():
    first, second, third = nodes(groups=("default", "ssh"))
    cloud = with_groups(group(), ports=(third, replace(second, groups=("sg", "default")), first))
    requests = plan_group_attachments(cloud, ASKS)
    assert asked(requests) == [("PUT", "/ports/port-nodoha"), ("PUT", "/ports/port-nodoha3")]
    for one in requests:
        assert one.body == {"port": {"security_groups": ["default", "ssh", "sg"]}}
        assert one.revision == 4


@pytest.mark.parametrize("change", [{"groups": ("sg",)}, {"groups": ("default", "sg")}, {"secured": False}])
def test_security_group_is_not_attached_to_a_port_that_already_has_it_or_has_no_port_security(change):
    assert plan_group_attachments(with_groups(group(), ports=nodes(**change)), ASKS) == []


def test_attaching_a_security_group_that_does_not_exist_yet_is_refused():
    assert "'web' is not there yet" in refusal(plan_group_attachments, with_groups(), ASKS)


@pytest.mark.parametrize(
    "decide",
    [
        plan_security_group,
        plan_group_attachments,
        plan_full_removal,
        plan_previous_vip_removal,
    ],
)
def test_openstack_connection_error_stops_security_group_and_cleanup_planning_with_that_error(decide):
    assert refusal(decide, Cloud(problem="cloud x is not reached"), ASKS) == "cloud x is not reached"


def pairs(*addresses):
    return tuple({"ip_address": address} for address in addresses)


# Everything somebody else may have: none of it bears a tag or a description of ours.
THEIRS = {
    "ports": (
        *nodes(groups=("default", "web"), pairs=pairs(VIP, "10.9.0.0/16"), tags=frozenset({"prod", "webha-other"})),
        foreign(tags=frozenset({f"webha-other-pair-{VIP}"})),
        instance("db", "10.0.0.7", tags=frozenset({"webha-hacloud2", f"webha-hacloud2-pair-{VIP}"})),
    ),
    "floating": (on_vip(), elsewhere("172.22.206.2", tags={"webha-other", "webha-hacloud2-associated"})),
    "groups": (group(tags=frozenset({"webha-hacloud2"}), description="webha-hacloud2"),),
}


@pytest.mark.parametrize("decide", [plan_full_removal, plan_previous_vip_removal])
@pytest.mark.parametrize("cloud", [Cloud(), tenant(), tenant(**THEIRS)])
def test_openstack_cleanup_leaves_resources_of_other_clusters_and_users_untouched(decide, cloud):
    assert decide(cloud, ASKS) == []


def test_openstack_cleanup_deletes_floating_ips_allocated_for_the_cluster():
    cloud = tenant(foreign(), floating=(on_vip(tags={WANTED.tag}), floating("172.22.206.2", tags={WANTED.tag})))
    assert asked(plan_full_removal(cloud, WANTED)) == [
        ("DELETE", "/floatingips/id-172.22.206.1"),
        ("DELETE", "/floatingips/id-172.22.206.2"),
    ]


def test_openstack_cleanup_disassociates_a_preexisting_floating_ip_but_does_not_delete_it():
    release, untag = plan_full_removal(
        tenant(foreign(), floating=(on_vip(tags={"prod", WANTED.associated_tag}),)), WANTED
    )
    assert asked([release]) == [("PUT", "/floatingips/id-172.22.206.1")]
    assert release.body == {"floatingip": {"port_id": None}}
    assert asked([untag]) == [("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud-associated")]


@pytest.mark.parametrize("where", [elsewhere, floating])
def test_openstack_cleanup_only_untags_a_floating_ip_that_was_moved_off_the_virtual_ip(where):
    cloud = tenant(floating=(where(tags={WANTED.associated_tag}),))
    assert asked(plan_full_removal(cloud, WANTED)) == [
        ("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud-associated")
    ]


def test_openstack_cleanup_only_untags_an_allocated_floating_ip_that_another_instance_now_uses():
    cloud = tenant(instance("db", "10.0.0.7"), floating=(elsewhere(tags={WANTED.tag}),))
    assert asked(plan_full_removal(cloud, WANTED)) == [("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud")]


@pytest.mark.parametrize("changes", [{}, {"tags": frozenset()}, {"description": "mine", "name": "mine"}])
def test_openstack_cleanup_deletes_virtual_ip_ports_recognized_by_tag_or_description(changes):
    assert asked(plan_full_removal(tenant(ours(**changes), former()), WANTED)) == [
        ("DELETE", "/ports/port-vip"),
        ("DELETE", "/ports/port-former"),
    ]


@pytest.mark.parametrize("decide", [plan_full_removal, plan_previous_vip_removal])
def test_openstack_cleanup_keeps_a_managed_port_that_an_instance_now_uses(decide):
    used = former(owner="compute:nova", device="machine-9")
    assert ("DELETE", "/ports/port-former") not in asked(decide(tenant(ours(), used), WANTED))


def paired(*has, words=(PAIR_TAG,)):
    first, *others = nodes()
    return tenant(ports=(replace(first, pairs=pairs(*has), tags=frozenset({"prod", *words})), *others))


@pytest.mark.parametrize("form", [VIP, f"{VIP}/32"])
def test_openstack_cleanup_removes_only_the_virtual_ip_from_allowed_address_pairs(form):
    (request,) = plan_full_removal(paired("10.9.0.0/16", form, "10.0.0.25", words=(PAIR_TAG, "webha-other")), WANTED)
    assert asked([request]) == [("PUT", "/ports/port-nodoha")]
    assert request.body == {"port": {"allowed_address_pairs": [*pairs("10.9.0.0/16", "10.0.0.25")]}}
    assert request.revision == 4
    assert asked(request.then) == [("DELETE", f"/ports/port-nodoha/tags/{PAIR_TAG}")]


def test_openstack_cleanup_removes_current_and_previous_virtual_ip_address_pairs_in_one_request():
    (request,) = plan_full_removal(paired(FORMER, VIP, "10.9.0.1", words=(PAIR_TAG, FORMER_TAG)), WANTED)
    assert request.body == {"port": {"allowed_address_pairs": [*pairs("10.9.0.1")]}}
    assert {path for _, path in asked(request.then)} == {
        f"/ports/port-nodoha/tags/{tag}" for tag in (PAIR_TAG, FORMER_TAG)
    }


def test_openstack_cleanup_removes_the_leftover_tag_of_a_manually_removed_address_pair():
    assert asked(plan_full_removal(paired("10.9.0.1"), WANTED)) == [("DELETE", f"/ports/port-nodoha/tags/{PAIR_TAG}")]


@pytest.mark.parametrize("mark", [{"tags": frozenset()}, {"description": ""}])
def test_openstack_cleanup_detaches_the_managed_security_group_from_all_ports_and_deletes_it(mark):
    first, second, third = nodes(groups=("default", "sg", "ssh"))
    cloud = with_groups(
        group(**mark), group(id="x", name="shop", tags=frozenset(), description=""), ports=(first, second, third)
    )
    *detached, removed = plan_full_removal(replace(cloud, ports=(*cloud.ports, foreign(groups=("x",)))), WANTED)
    assert asked(detached) == [("PUT", f"/ports/{port.id}") for port in (first, second, third)]
    assert all(one.body == {"port": {"security_groups": ["default", "ssh"]}} for one in detached)
    assert asked([removed]) == [("DELETE", "/security-groups/sg")]


def test_changing_the_virtual_ip_removes_only_the_previous_ones_openstack_port_and_address_pairs():
    first, *others = paired(VIP, FORMER, "10.9.0.1", words=(PAIR_TAG, FORMER_TAG)).ports
    cloud = tenant(ours(), former(), ports=(first, *others), floating=(on_vip(tags={WANTED.tag}),), groups=(group(),))
    pair, port = plan_previous_vip_removal(cloud, WANTED)
    assert pair.body == {"port": {"allowed_address_pairs": [*pairs(VIP, "10.9.0.1")]}}
    assert asked(pair.then) == [("DELETE", f"/ports/port-nodoha/tags/{FORMER_TAG}")]
    assert asked([port]) == [("DELETE", "/ports/port-former")]


def test_changing_the_virtual_ip_keeps_the_previous_ones_manually_created_openstack_port():
    assert plan_previous_vip_removal(tenant(ours(), foreign(FORMER, id="port-former")), WANTED) == []
