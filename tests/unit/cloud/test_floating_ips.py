from dataclasses import replace

import pytest

from webha.cloud.floating_ips import plan_floating_ip
from webha.cloud.state import Cloud, FloatingIp, Network

from .test_decisions import (
    DESIRED,
    NETWORKS,
    VIP,
    build_project,
    get_refusal,
    instance_port,
    list_verbs_and_paths,
    managed_port,
    unmanaged_port,
)

ADDRESS = "172.22.206.1"
OTHER = "172.22.206.2"
WITH_FLOATING_IP = replace(DESIRED, floating_ip=ADDRESS)
PREVIOUS_VIP = "10.0.0.249"
MANAGED_TAGS = frozenset({DESIRED.tag})
DB = instance_port("db", "10.0.0.7")
RELEASED = {"floatingip": {"port_id": None}}
ASSOCIATED = {"floatingip": {"port_id": "port-vip", "fixed_ip_address": VIP}}


def build_floating_ip(address=ADDRESS, port="", fixed="", tags=()):
    return FloatingIp(f"id-{address}", address, port, fixed, frozenset(tags))


def floating_ip_on_vip(address=ADDRESS, **changes):
    return build_floating_ip(address, "port-vip", VIP, **changes)


def floating_ip_on_other_port(address=ADDRESS, **changes):
    return build_floating_ip(address, "port-db", "10.0.0.7", **changes)


def project_with_ips(*ips, port=None, others=(), networks=NETWORKS):
    return build_project(port or managed_port(), *others, floating=ips, networks=networks)


def test_configured_floating_ip_is_associated_with_the_virtual_ip_and_tagged():
    (request,) = plan_floating_ip(project_with_ips(build_floating_ip(OTHER), build_floating_ip()), WITH_FLOATING_IP)
    assert list_verbs_and_paths([request]) == [("PUT", f"/floatingips/id-{ADDRESS}")]
    assert request.body == ASSOCIATED
    assert list_verbs_and_paths(request.then) == [("PUT", f"/floatingips/id-{ADDRESS}/tags/webha-hacloud-associated")]


@pytest.mark.parametrize("port", [managed_port(), unmanaged_port()])
@pytest.mark.parametrize("desired", [WITH_FLOATING_IP, DESIRED, replace(WITH_FLOATING_IP, takeover=True)])
def test_floating_ip_already_associated_with_the_virtual_ip_is_left_unchanged(port, desired):
    assert (
        plan_floating_ip(
            project_with_ips(build_floating_ip(OTHER, tags=MANAGED_TAGS), floating_ip_on_vip(), port=port), desired
        )
        == []
    )


@pytest.mark.parametrize(
    ("others", "named"),
    [((DB,), "db"), ((replace(DB, name=""),), "port-db"), ((), "port-db")],
)
def test_floating_ip_in_use_on_another_port_is_refused_with_that_ports_name(others, named):
    message = get_refusal(
        plan_floating_ip, project_with_ips(floating_ip_on_other_port(), others=others), WITH_FLOATING_IP
    )
    assert ADDRESS in message
    assert f"10.0.0.7 (port {named})" in message
    assert "floating_ip_takeover = True" in message


@pytest.mark.parametrize("others", [(DB,), ()])
def test_floating_ip_used_by_another_port_is_reassigned_if_floating_ip_takeover_is_set(others):
    (request,) = plan_floating_ip(
        project_with_ips(floating_ip_on_other_port(), others=others), replace(WITH_FLOATING_IP, takeover=True)
    )
    assert request.path == f"/floatingips/id-{ADDRESS}"
    assert request.body == ASSOCIATED


def previous_vip_port(**changes):
    return managed_port(PREVIOUS_VIP, id="port-former", **changes)


@pytest.mark.parametrize("tags", [(), MANAGED_TAGS, {DESIRED.associated_tag}])
@pytest.mark.parametrize("port", [previous_vip_port(), previous_vip_port(tags=frozenset())])
def test_floating_ip_moves_from_the_old_virtual_ip_to_the_new_one_without_the_takeover_setting(tags, port):
    cloud = project_with_ips(build_floating_ip(port="port-former", fixed=PREVIOUS_VIP, tags=tags), others=(port,))
    (request,) = plan_floating_ip(cloud, WITH_FLOATING_IP)
    assert list_verbs_and_paths([request]) == [("PUT", f"/floatingips/id-{ADDRESS}")]
    assert request.body == ASSOCIATED


def test_floating_ip_already_used_by_another_cluster_is_refused():
    other_port = previous_vip_port(
        name="vip-other", description="Virtual IP of the cluster other", tags=frozenset({"webha-other"})
    )
    cloud = project_with_ips(build_floating_ip(port="port-former", fixed=PREVIOUS_VIP), others=(other_port,))
    assert "vip-other" in get_refusal(plan_floating_ip, cloud, WITH_FLOATING_IP)


def test_automatically_allocated_floating_ip_moves_from_the_previous_virtual_ip_to_the_new_one():
    cloud = project_with_ips(
        build_floating_ip(port="port-former", fixed=PREVIOUS_VIP, tags=MANAGED_TAGS), others=(previous_vip_port(),)
    )
    assert list_verbs_and_paths(plan_floating_ip(cloud, DESIRED)) == [("PUT", f"/floatingips/id-{ADDRESS}")]


ALLOCATED = {
    "floating_network_id": "net-out",
    "port_id": "port-vip",
    "fixed_ip_address": VIP,
    "description": DESIRED.description,
}


NAMED = ALLOCATED | {"floating_ip_address": ADDRESS}
MOVED = floating_ip_on_other_port(OTHER, tags=MANAGED_TAGS)


@pytest.mark.parametrize(
    ("desired", "expected_body", "existing"),
    [
        (DESIRED, ALLOCATED, ()),
        (DESIRED, ALLOCATED, (build_floating_ip(OTHER),)),
        (WITH_FLOATING_IP, NAMED, ()),
        (WITH_FLOATING_IP, NAMED, (MOVED,)),
        (WITH_FLOATING_IP, NAMED, (build_floating_ip(OTHER),)),
    ],
)
def test_floating_ip_is_allocated_if_the_openstack_project_has_no_suitable_one(desired, expected_body, existing):
    (request,) = plan_floating_ip(project_with_ips(*existing), desired)
    assert list_verbs_and_paths([request]) == [("POST", "/floatingips")]
    assert request.body == {"floatingip": expected_body}
    assert list_verbs_and_paths(request.then) == [("PUT", "/floatingips/{id}/tags/webha-hacloud")]


@pytest.mark.parametrize("desired", [DESIRED, WITH_FLOATING_IP])
def test_floating_ip_allocation_is_refused_without_an_external_network(desired):
    message = get_refusal(plan_floating_ip, project_with_ips(networks=NETWORKS[:1]), desired)
    assert "there is no external network (the project sees: none)" in message


SEVERAL_NETWORKS = (*NETWORKS, Network("net-far", "far", True))


def test_floating_ip_allocation_is_refused_if_several_external_networks_exist_and_none_is_configured():
    message = get_refusal(plan_floating_ip, project_with_ips(networks=SEVERAL_NETWORKS), DESIRED)
    assert "externa, far" in message
    assert "red" not in message
    assert "Set openstack_external_network" in message


@pytest.mark.parametrize("name", ["far", "net-far"])
def test_floating_ip_is_allocated_from_the_configured_external_network(name):
    (request,) = plan_floating_ip(project_with_ips(networks=SEVERAL_NETWORKS), replace(DESIRED, external_network=name))
    assert request.body["floatingip"]["floating_network_id"] == "net-far"


@pytest.mark.parametrize("name", ["blue", "red", "net-red"])
def test_floating_ip_allocation_is_refused_if_the_configured_network_is_unknown_or_not_external(name):
    message = get_refusal(
        plan_floating_ip, project_with_ips(networks=SEVERAL_NETWORKS), replace(DESIRED, external_network=name)
    )
    assert f"'{name}' is not there (the project sees: externa, far)" in message


def test_unused_floating_ip_tagged_for_the_cluster_is_reused_instead_of_allocating_another():
    cloud = project_with_ips(
        build_floating_ip("172.22.206.9"), build_floating_ip(OTHER, tags=MANAGED_TAGS), networks=NETWORKS[:1]
    )
    (request,) = plan_floating_ip(cloud, DESIRED)
    assert list_verbs_and_paths([request]) == [("PUT", f"/floatingips/id-{OTHER}")]
    assert request.body == ASSOCIATED


@pytest.mark.parametrize(
    "existing", [(build_floating_ip(),), (build_floating_ip(), build_floating_ip(OTHER, tags=MANAGED_TAGS))]
)
def test_old_floating_ip_is_disassociated_from_the_virtual_ip_before_the_new_one_is_associated(existing):
    release, last = plan_floating_ip(project_with_ips(floating_ip_on_vip("172.22.206.9"), *existing), WITH_FLOATING_IP)
    assert list_verbs_and_paths([release]) == [("PUT", "/floatingips/id-172.22.206.9")]
    assert release.body == RELEASED
    assert last.verb == "PUT"


def test_old_floating_ip_is_disassociated_only_after_the_new_one_has_been_allocated():
    (allocation,) = plan_floating_ip(project_with_ips(floating_ip_on_vip("172.22.206.9")), WITH_FLOATING_IP)
    assert "port_id" not in allocation.body["floatingip"]
    assert list_verbs_and_paths(allocation.then[1:]) == [
        ("PUT", "/floatingips/id-172.22.206.9"),
        ("PUT", "/floatingips/{id}"),
    ]
    assert [request.body for request in allocation.then[1:]] == [RELEASED, ASSOCIATED]


def test_old_floating_ip_is_kept_if_the_configured_one_is_unavailable():
    assert "floating_ip_takeover" in get_refusal(
        plan_floating_ip, project_with_ips(floating_ip_on_vip(OTHER), floating_ip_on_other_port()), WITH_FLOATING_IP
    )
    assert "no external network" in get_refusal(
        plan_floating_ip, project_with_ips(floating_ip_on_vip(OTHER), networks=NETWORKS[:1]), WITH_FLOATING_IP
    )


@pytest.mark.parametrize("existing", [(build_floating_ip(),), ()])
def test_existing_floating_ip_on_a_manually_created_port_is_not_replaced_without_the_takeover_setting(existing):
    message = get_refusal(
        plan_floating_ip,
        project_with_ips(floating_ip_on_vip(OTHER), *existing, port=unmanaged_port()),
        WITH_FLOATING_IP,
    )
    assert "port reserved" in message
    assert f"has the floating IP {OTHER}" in message
    assert "floating_ip_takeover = True" in message


def test_existing_floating_ip_on_a_manually_created_port_is_replaced_with_the_takeover_setting():
    cloud = project_with_ips(floating_ip_on_vip(OTHER), build_floating_ip(), port=unmanaged_port())
    release, associate = plan_floating_ip(cloud, replace(WITH_FLOATING_IP, takeover=True))
    assert (release.path, release.body) == (f"/floatingips/id-{OTHER}", RELEASED)
    assert (associate.path, associate.body) == (f"/floatingips/id-{ADDRESS}", ASSOCIATED)


@pytest.mark.parametrize("tags", [MANAGED_TAGS, {DESIRED.associated_tag}])
def test_floating_ip_assigned_by_an_earlier_deploy_can_be_replaced_even_on_a_manually_created_port(tags):
    cloud = project_with_ips(floating_ip_on_vip(OTHER, tags=tags), build_floating_ip(), port=unmanaged_port())
    assert [request.path for request in plan_floating_ip(cloud, WITH_FLOATING_IP)] == [
        f"/floatingips/id-{OTHER}",
        f"/floatingips/id-{ADDRESS}",
    ]


@pytest.mark.parametrize("desired", [DESIRED, WITH_FLOATING_IP])
def test_floating_ip_association_is_refused_while_the_virtual_ip_has_no_openstack_port(desired):
    assert f"no OpenStack port holds the vip {VIP} yet" in get_refusal(
        plan_floating_ip, build_project(floating=(build_floating_ip(),)), desired
    )


def test_floating_ip_setup_is_refused_with_the_connection_error_if_openstack_is_unreachable():
    assert (
        get_refusal(plan_floating_ip, Cloud(problem="cloud x is not reached"), WITH_FLOATING_IP)
        == "cloud x is not reached"
    )


def test_allocated_floating_ip_that_was_moved_to_another_port_is_not_replaced_silently():
    with pytest.raises(ValueError, match=f"{OTHER} is associated with .* set floating_ip_takeover"):
        plan_floating_ip(project_with_ips(MOVED), DESIRED)
