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

from ..stack_ports import list_stack_ports
from .test_decisions import (
    DESIRED,
    VIP,
    build_project,
    get_refusal,
    instance_port,
    list_verbs_and_paths,
    managed_port,
    node_ports,
    unmanaged_port,
)
from .test_floating_ips import build_floating_ip, floating_ip_on_other_port, floating_ip_on_vip, previous_vip_port

DESIRED_WITH_GROUP = replace(DESIRED, security_group="web", ports=list_stack_ports(5410))
RULES = frozenset(
    {
        Rule("tcp", 80, 80, None),
        *(Rule("tcp", port, port, "sg") for port in (694, 4444, 4567, 4568, 24007)),
        Rule("tcp", 49152, 60999, "sg"),
        Rule("udp", 4567, 4567, "sg"),
        Rule("udp", 5410, 5410, "sg"),
    }
)
MANUAL_RULES = frozenset({Rule("tcp", 22, 22, None), Rule("icmp", None, None, None), Rule(None, None, None, "sg")})
TAGGED = ("PUT", "/security-groups/sg/tags/webha-hacloud")
PAIR_TAG = f"webha-hacloud-pair-{VIP}"
PREVIOUS_VIP = "10.0.0.249"
PREVIOUS_PAIR_TAG = f"webha-hacloud-pair-{PREVIOUS_VIP}"


def build_group(**changes):
    return replace(SecurityGroup("sg", "web", "webha-hacloud", frozenset({"webha-hacloud"}), RULES), **changes)


def project_with_groups(*groups, **changes):
    return build_project(groups=groups, **changes)


def list_opened_rules(requests):
    bodies = [request.body["security_group_rule"] for request in requests if request.path == "/security-group-rules"]
    assert all(body["direction"] == "ingress" and body["ethertype"] == "IPv4" for body in bodies)
    return {
        Rule(body["protocol"], body["port_range_min"], body["port_range_max"], body.get("remote_group_id"))
        for body in bodies
    }


def test_security_group_opens_web_ports_to_everyone_and_cluster_ports_only_to_members():
    assert build_group_rules(DESIRED_WITH_GROUP, "sg") == RULES
    assert build_group_rules(
        replace(DESIRED_WITH_GROUP, ports=list_stack_ports(5410, "self-signed")), "sg"
    ) == RULES | {Rule("tcp", 443, 443, None)}


def test_security_group_does_not_open_the_database_client_port():
    closed = [port for port in list_stack_ports(5410) if port.source == "database_sources"]
    assert closed
    assert not [
        rule
        for rule in build_group_rules(DESIRED_WITH_GROUP, "sg")
        for port in closed
        if rule.first <= port.first <= rule.last
    ]


def test_missing_security_group_is_created_and_tagged_and_then_gets_its_rules():
    (creation,) = plan_security_group(project_with_groups(build_group(id="x", name="other")), DESIRED_WITH_GROUP)
    assert list_verbs_and_paths([creation]) == [("POST", "/security-groups")]
    assert creation.body == {"security_group": {"name": "web", "description": "webha-hacloud"}}
    assert list_verbs_and_paths(creation.then[:1]) == [("PUT", "/security-groups/{id}/tags/webha-hacloud")]
    assert {request.body["security_group_rule"]["security_group_id"] for request in creation.then[1:]} == {"{id}"}
    assert list_opened_rules(creation.then) == {replace(rule, group=rule.group and "{id}") for rule in RULES}


@pytest.mark.parametrize("extra", [frozenset(), MANUAL_RULES])
def test_deploy_leaves_a_security_group_alone_if_it_has_all_required_rules_even_with_extra_ones(extra):
    assert plan_security_group(project_with_groups(build_group(rules=RULES | extra)), DESIRED_WITH_GROUP) == []


@pytest.mark.parametrize("missing", sorted(RULES, key=repr))
def test_only_the_missing_rule_is_added_to_an_existing_security_group(missing):
    requests = plan_security_group(
        project_with_groups(build_group(rules=RULES - {missing} | MANUAL_RULES)), DESIRED_WITH_GROUP
    )
    assert list_opened_rules(requests) == {missing}
    assert len(requests) == 1
    assert requests[0].body["security_group_rule"]["security_group_id"] == "sg"


@pytest.mark.parametrize(
    "similar_rule", [Rule("tcp", 80, 80, "sg"), Rule("udp", 80, 80, None), Rule("tcp", 80, 81, None)]
)
def test_security_group_rule_is_added_if_the_existing_one_differs_in_source_protocol_or_port_range(similar_rule):
    cloud = project_with_groups(build_group(rules=RULES - {Rule("tcp", 80, 80, None)} | {similar_rule}))
    assert list_opened_rules(plan_security_group(cloud, DESIRED_WITH_GROUP)) == {Rule("tcp", 80, 80, None)}


@pytest.mark.parametrize("change", [{"tags": frozenset()}, {"description": "mine"}])
def test_deploy_recognizes_its_own_security_group_by_tag_or_description(change):
    assert find_managed_group(project_with_groups(build_group(**change)), DESIRED_WITH_GROUP) == build_group(**change)


def test_deploy_restores_the_missing_tag_on_its_own_security_group():
    assert list_verbs_and_paths(
        plan_security_group(project_with_groups(build_group(tags=frozenset({"x"}))), DESIRED_WITH_GROUP)
    ) == [TAGGED]


@pytest.mark.parametrize("plan", [plan_security_group, plan_group_attachments])
def test_deploy_is_refused_if_someone_elses_security_group_has_the_configured_name(plan):
    unmanaged = build_group(description="the shop's", tags=frozenset({"webha-other"}))
    message = get_refusal(plan, project_with_groups(unmanaged), DESIRED_WITH_GROUP)
    assert "'web' exists but is not managed here" in message
    assert "Choose another openstack_security_group" in message


@pytest.mark.parametrize("plan", [plan_security_group, plan_group_attachments])
def test_two_security_groups_with_the_configured_name_are_refused(plan):
    assert "2 security groups are named 'web'" in get_refusal(
        plan, project_with_groups(build_group(), build_group(id="sg2")), DESIRED_WITH_GROUP
    )


@pytest.mark.parametrize("plan", [plan_security_group, plan_group_attachments])
def test_security_groups_are_not_touched_if_none_is_configured(plan):
    assert plan(project_with_groups(build_group(rules=frozenset())), DESIRED) == []


def test_security_group_is_attached_to_node_ports_in_addition_to_their_existing_groups():
    first, second, third = node_ports(groups=("default", "ssh"))
    cloud = project_with_groups(build_group(), ports=(third, replace(second, groups=("sg", "default")), first))
    requests = plan_group_attachments(cloud, DESIRED_WITH_GROUP)
    assert list_verbs_and_paths(requests) == [("PUT", "/ports/port-nodoha"), ("PUT", "/ports/port-nodoha3")]
    for request in requests:
        assert request.body == {"port": {"security_groups": ["default", "ssh", "sg"]}}
        assert request.revision == 4


@pytest.mark.parametrize("change", [{"groups": ("sg",)}, {"groups": ("default", "sg")}, {"secured": False}])
def test_security_group_is_not_attached_to_a_port_that_already_has_it_or_has_no_port_security(change):
    assert (
        plan_group_attachments(project_with_groups(build_group(), ports=node_ports(**change)), DESIRED_WITH_GROUP) == []
    )


def test_attaching_a_security_group_that_does_not_exist_yet_is_refused():
    assert "'web' is not there yet" in get_refusal(plan_group_attachments, project_with_groups(), DESIRED_WITH_GROUP)


@pytest.mark.parametrize(
    "plan",
    [
        plan_security_group,
        plan_group_attachments,
        plan_full_removal,
        plan_previous_vip_removal,
    ],
)
def test_security_group_setup_and_cleanup_are_refused_with_the_connection_error_if_openstack_is_down(plan):
    assert get_refusal(plan, Cloud(problem="cloud x is not reached"), DESIRED_WITH_GROUP) == "cloud x is not reached"


def build_pairs(*addresses):
    return tuple({"ip_address": address} for address in addresses)


# Resources of other users and clusters: none has this cluster's tag or description.
UNMANAGED_RESOURCES = {
    "ports": (
        *node_ports(
            groups=("default", "web"), pairs=build_pairs(VIP, "10.9.0.0/16"), tags=frozenset({"prod", "webha-other"})
        ),
        unmanaged_port(tags=frozenset({f"webha-other-pair-{VIP}"})),
        instance_port("db", "10.0.0.7", tags=frozenset({"webha-hacloud2", f"webha-hacloud2-pair-{VIP}"})),
    ),
    "floating": (
        floating_ip_on_vip(),
        floating_ip_on_other_port("172.22.206.2", tags={"webha-other", "webha-hacloud2-associated"}),
    ),
    "groups": (build_group(tags=frozenset({"webha-hacloud2"}), description="webha-hacloud2"),),
}


@pytest.mark.parametrize("plan", [plan_full_removal, plan_previous_vip_removal])
@pytest.mark.parametrize("cloud", [Cloud(), build_project(), build_project(**UNMANAGED_RESOURCES)])
def test_openstack_cleanup_leaves_resources_of_other_clusters_and_users_untouched(plan, cloud):
    assert plan(cloud, DESIRED_WITH_GROUP) == []


def test_openstack_cleanup_deletes_floating_ips_allocated_for_the_cluster():
    cloud = build_project(
        unmanaged_port(),
        floating=(floating_ip_on_vip(tags={DESIRED.tag}), build_floating_ip("172.22.206.2", tags={DESIRED.tag})),
    )
    assert list_verbs_and_paths(plan_full_removal(cloud, DESIRED)) == [
        ("DELETE", "/floatingips/id-172.22.206.1"),
        ("DELETE", "/floatingips/id-172.22.206.2"),
    ]


def test_openstack_cleanup_disassociates_a_preexisting_floating_ip_but_does_not_delete_it():
    release, untag = plan_full_removal(
        build_project(unmanaged_port(), floating=(floating_ip_on_vip(tags={"prod", DESIRED.associated_tag}),)), DESIRED
    )
    assert list_verbs_and_paths([release]) == [("PUT", "/floatingips/id-172.22.206.1")]
    assert release.body == {"floatingip": {"port_id": None}}
    assert list_verbs_and_paths([untag]) == [("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud-associated")]


@pytest.mark.parametrize("build_ip", [floating_ip_on_other_port, build_floating_ip])
def test_openstack_cleanup_only_untags_a_floating_ip_that_was_moved_off_the_virtual_ip(build_ip):
    cloud = build_project(floating=(build_ip(tags={DESIRED.associated_tag}),))
    assert list_verbs_and_paths(plan_full_removal(cloud, DESIRED)) == [
        ("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud-associated")
    ]


def test_openstack_cleanup_only_untags_an_allocated_floating_ip_that_another_instance_now_uses():
    cloud = build_project(instance_port("db", "10.0.0.7"), floating=(floating_ip_on_other_port(tags={DESIRED.tag}),))
    assert list_verbs_and_paths(plan_full_removal(cloud, DESIRED)) == [
        ("DELETE", "/floatingips/id-172.22.206.1/tags/webha-hacloud")
    ]


@pytest.mark.parametrize("changes", [{}, {"tags": frozenset()}, {"description": "mine", "name": "mine"}])
def test_openstack_cleanup_deletes_virtual_ip_ports_recognized_by_tag_or_description(changes):
    assert list_verbs_and_paths(
        plan_full_removal(build_project(managed_port(**changes), previous_vip_port()), DESIRED)
    ) == [
        ("DELETE", "/ports/port-vip"),
        ("DELETE", "/ports/port-former"),
    ]


@pytest.mark.parametrize("plan", [plan_full_removal, plan_previous_vip_removal])
def test_openstack_cleanup_keeps_a_port_created_by_the_deploy_if_an_instance_now_uses_it(plan):
    used = previous_vip_port(owner="compute:nova", device="machine-9")
    assert ("DELETE", "/ports/port-former") not in list_verbs_and_paths(
        plan(build_project(managed_port(), used), DESIRED)
    )


def project_with_pairs(*addresses, tags=(PAIR_TAG,)):
    first, *others = node_ports()
    return build_project(
        ports=(replace(first, pairs=build_pairs(*addresses), tags=frozenset({"prod", *tags})), *others)
    )


@pytest.mark.parametrize("form", [VIP, f"{VIP}/32"])
def test_openstack_cleanup_removes_only_the_virtual_ip_from_allowed_address_pairs(form):
    (request,) = plan_full_removal(
        project_with_pairs("10.9.0.0/16", form, "10.0.0.25", tags=(PAIR_TAG, "webha-other")), DESIRED
    )
    assert list_verbs_and_paths([request]) == [("PUT", "/ports/port-nodoha")]
    assert request.body == {"port": {"allowed_address_pairs": [*build_pairs("10.9.0.0/16", "10.0.0.25")]}}
    assert request.revision == 4
    assert list_verbs_and_paths(request.then) == [("DELETE", f"/ports/port-nodoha/tags/{PAIR_TAG}")]


def test_openstack_cleanup_removes_current_and_previous_virtual_ip_address_pairs_in_one_request():
    (request,) = plan_full_removal(
        project_with_pairs(PREVIOUS_VIP, VIP, "10.9.0.1", tags=(PAIR_TAG, PREVIOUS_PAIR_TAG)), DESIRED
    )
    assert request.body == {"port": {"allowed_address_pairs": [*build_pairs("10.9.0.1")]}}
    assert {path for _, path in list_verbs_and_paths(request.then)} == {
        f"/ports/port-nodoha/tags/{tag}" for tag in (PAIR_TAG, PREVIOUS_PAIR_TAG)
    }


def test_openstack_cleanup_removes_the_leftover_tag_of_a_manually_removed_address_pair():
    assert list_verbs_and_paths(plan_full_removal(project_with_pairs("10.9.0.1"), DESIRED)) == [
        ("DELETE", f"/ports/port-nodoha/tags/{PAIR_TAG}")
    ]


@pytest.mark.parametrize("mark", [{"tags": frozenset()}, {"description": ""}])
def test_openstack_cleanup_detaches_the_clusters_security_group_from_all_ports_and_deletes_it(mark):
    first, second, third = node_ports(groups=("default", "sg", "ssh"))
    cloud = project_with_groups(
        build_group(**mark),
        build_group(id="x", name="shop", tags=frozenset(), description=""),
        ports=(first, second, third),
    )
    *detached, removed = plan_full_removal(replace(cloud, ports=(*cloud.ports, unmanaged_port(groups=("x",)))), DESIRED)
    assert list_verbs_and_paths(detached) == [("PUT", f"/ports/{port.id}") for port in (first, second, third)]
    assert all(request.body == {"port": {"security_groups": ["default", "ssh"]}} for request in detached)
    assert list_verbs_and_paths([removed]) == [("DELETE", "/security-groups/sg")]


def test_changing_the_virtual_ip_removes_only_the_openstack_port_and_address_pairs_of_the_old_ip():
    first, *others = project_with_pairs(VIP, PREVIOUS_VIP, "10.9.0.1", tags=(PAIR_TAG, PREVIOUS_PAIR_TAG)).ports
    cloud = build_project(
        managed_port(),
        previous_vip_port(),
        ports=(first, *others),
        floating=(floating_ip_on_vip(tags={DESIRED.tag}),),
        groups=(build_group(),),
    )
    pair, port = plan_previous_vip_removal(cloud, DESIRED)
    assert pair.body == {"port": {"allowed_address_pairs": [*build_pairs(VIP, "10.9.0.1")]}}
    assert list_verbs_and_paths(pair.then) == [("DELETE", f"/ports/port-nodoha/tags/{PREVIOUS_PAIR_TAG}")]
    assert list_verbs_and_paths([port]) == [("DELETE", "/ports/port-former")]


def test_changing_the_virtual_ip_keeps_the_old_ips_openstack_port_if_it_was_created_manually():
    assert (
        plan_previous_vip_removal(
            build_project(managed_port(), unmanaged_port(PREVIOUS_VIP, id="port-former")), DESIRED
        )
        == []
    )


def test_removed_node_loses_the_clusters_security_group_which_a_reset_could_not_delete_otherwise():
    ports = [replace(port, tags=frozenset({PAIR_TAG})) for port in node_ports(groups=("default", "sg"))]
    cloud = project_with_groups(build_group(), ports=(*ports, unmanaged_port(groups=("sg",))))
    desired = replace(DESIRED_WITH_GROUP, nodes=DESIRED.nodes[:2])
    (detached,) = plan_previous_vip_removal(cloud, desired, knows_members=True)
    assert detached.body == {"port": {"security_groups": ["default"]}}
    # The tag goes last: without it, the run after an interrupted one would not find the port.
    assert list_verbs_and_paths([detached, *detached.then]) == [
        ("PUT", "/ports/port-nodoha3"),
        ("DELETE", f"/ports/port-nodoha3/tags/{PAIR_TAG}"),
    ]
    assert plan_previous_vip_removal(cloud, desired) == []
