from dataclasses import replace

import pytest

from webha.cloud.floating_ips import plan_floating_ip
from webha.cloud.state import Cloud, FloatingIp, Network

from .test_decisions import NETWORKS, VIP, WANTED, asked, foreign, instance, ours, refusal, tenant

ADDRESS = "172.22.206.1"
OTHER = "172.22.206.2"
NAMED = replace(WANTED, floating_ip=ADDRESS)
FORMER = "10.0.0.249"
OURS = frozenset({WANTED.tag})
DB = instance("db", "10.0.0.7")
RELEASED = {"floatingip": {"port_id": None}}
ASSOCIATED = {"floatingip": {"port_id": "port-vip", "fixed_ip_address": VIP}}


def floating(address=ADDRESS, port="", fixed="", tags=()):
    return FloatingIp(f"id-{address}", address, port, fixed, frozenset(tags))


def on_vip(address=ADDRESS, **changes):
    return floating(address, "port-vip", VIP, **changes)


def elsewhere(address=ADDRESS, **changes):
    return floating(address, "port-db", "10.0.0.7", **changes)


def project(*ips, port=None, others=(), networks=NETWORKS):
    return tenant(port or ours(), *others, floating=ips, networks=networks)


def test_configured_floating_ip_is_associated_with_the_virtual_ip_and_tagged():
    (request,) = plan_floating_ip(project(floating(OTHER), floating()), NAMED)
    assert asked([request]) == [("PUT", f"/floatingips/id-{ADDRESS}")]
    assert request.body == ASSOCIATED
    assert asked(request.then) == [("PUT", f"/floatingips/id-{ADDRESS}/tags/webha-hacloud-associated")]


@pytest.mark.parametrize("port", [ours(), foreign()])
@pytest.mark.parametrize("asks", [NAMED, WANTED, replace(NAMED, takeover=True)])
def test_floating_ip_already_associated_with_the_virtual_ip_is_left_unchanged(port, asks):
    assert plan_floating_ip(project(floating(OTHER, tags=OURS), on_vip(), port=port), asks) == []


@pytest.mark.parametrize(
    ("others", "named"),
    [((DB,), "db"), ((replace(DB, name=""),), "port-db"), ((), "port-db")],
)
def test_floating_ip_in_use_on_another_port_is_refused_with_that_ports_name(others, named):
    sentence = refusal(plan_floating_ip, project(elsewhere(), others=others), NAMED)
    assert ADDRESS in sentence
    assert f"10.0.0.7 (port {named})" in sentence
    assert "floating_ip_takeover = True" in sentence


@pytest.mark.parametrize("others", [(DB,), ()])
def test_floating_ip_in_use_on_another_port_is_reassigned_if_takeover_is_enabled(others):
    (request,) = plan_floating_ip(project(elsewhere(), others=others), replace(NAMED, takeover=True))
    assert request.path == f"/floatingips/id-{ADDRESS}"
    assert request.body == ASSOCIATED


def former(**changes):
    return ours(FORMER, id="port-former", **changes)


@pytest.mark.parametrize("tags", [(), OURS, {WANTED.associated_tag}])
@pytest.mark.parametrize("port", [former(), former(tags=frozenset())])
def test_configured_floating_ip_moves_from_the_clusters_previous_virtual_ip_without_takeover(tags, port):
    cloud = project(floating(port="port-former", fixed=FORMER, tags=tags), others=(port,))
    (request,) = plan_floating_ip(cloud, NAMED)
    assert asked([request]) == [("PUT", f"/floatingips/id-{ADDRESS}")]
    assert request.body == ASSOCIATED


def test_floating_ip_on_another_clusters_virtual_ip_is_refused():
    another = former(name="vip-other", description="Virtual IP of the cluster other", tags=frozenset({"webha-other"}))
    cloud = project(floating(port="port-former", fixed=FORMER), others=(another,))
    assert "vip-other" in refusal(plan_floating_ip, cloud, NAMED)


def test_automatically_allocated_floating_ip_moves_from_the_previous_virtual_ip_to_the_new_one():
    cloud = project(floating(port="port-former", fixed=FORMER, tags=OURS), others=(former(),))
    assert asked(plan_floating_ip(cloud, WANTED)) == [("PUT", f"/floatingips/id-{ADDRESS}")]


ALLOCATED = {
    "floating_network_id": "net-out",
    "port_id": "port-vip",
    "fixed_ip_address": VIP,
    "description": WANTED.description,
}


@pytest.mark.parametrize(
    ("asks", "wants"),
    [(WANTED, ALLOCATED), (NAMED, ALLOCATED | {"floating_ip_address": ADDRESS})],
    ids=["any", "named"],
)
@pytest.mark.parametrize("there", [(), (elsewhere(OTHER, tags=OURS),), (floating(OTHER),)])
def test_floating_ip_is_allocated_if_the_openstack_project_has_no_suitable_one(asks, wants, there):
    (request,) = plan_floating_ip(project(*there), asks)
    assert asked([request]) == [("POST", "/floatingips")]
    assert request.body == {"floatingip": wants}
    assert asked(request.then) == [("PUT", "/floatingips/{id}/tags/webha-hacloud")]


@pytest.mark.parametrize("asks", [WANTED, NAMED])
def test_floating_ip_allocation_is_refused_without_an_external_network(asks):
    sentence = refusal(plan_floating_ip, project(networks=NETWORKS[:1]), asks)
    assert "there is no external network (the project sees: none)" in sentence


SEVERAL = (*NETWORKS, Network("net-far", "far", True))


def test_floating_ip_allocation_is_refused_if_several_external_networks_exist_and_none_is_configured():
    sentence = refusal(plan_floating_ip, project(networks=SEVERAL), WANTED)
    assert "externa, far" in sentence
    assert "red" not in sentence
    assert "Set openstack_external_network" in sentence


@pytest.mark.parametrize("name", ["far", "net-far"])
def test_floating_ip_is_allocated_from_the_configured_external_network(name):
    (request,) = plan_floating_ip(project(networks=SEVERAL), replace(WANTED, external_network=name))
    assert request.body["floatingip"]["floating_network_id"] == "net-far"


@pytest.mark.parametrize("name", ["blue", "red", "net-red"])
def test_floating_ip_allocation_is_refused_if_the_configured_network_is_unknown_or_not_external(name):
    sentence = refusal(plan_floating_ip, project(networks=SEVERAL), replace(WANTED, external_network=name))
    assert f"'{name}' is not there (the project sees: externa, far)" in sentence


def test_unused_floating_ip_tagged_for_the_cluster_is_reused_instead_of_allocating_another():
    cloud = project(floating("172.22.206.9"), floating(OTHER, tags=OURS), networks=NETWORKS[:1])
    (request,) = plan_floating_ip(cloud, WANTED)
    assert asked([request]) == [("PUT", f"/floatingips/id-{OTHER}")]
    assert request.body == ASSOCIATED


@pytest.mark.parametrize("there", [(floating(),), (floating(), floating(OTHER, tags=OURS))])
def test_old_floating_ip_is_disassociated_from_the_virtual_ip_before_the_new_one_is_associated(there):
    release, last = plan_floating_ip(project(on_vip("172.22.206.9"), *there), NAMED)
    assert asked([release]) == [("PUT", "/floatingips/id-172.22.206.9")]
    assert release.body == RELEASED
    assert last.verb == "PUT"


def test_old_floating_ip_is_disassociated_only_after_the_new_one_has_been_allocated():
    (allocation,) = plan_floating_ip(project(on_vip("172.22.206.9")), NAMED)
    assert "port_id" not in allocation.body["floatingip"]
    assert asked(allocation.then[1:]) == [("PUT", "/floatingips/id-172.22.206.9"), ("PUT", "/floatingips/{id}")]
    assert [request.body for request in allocation.then[1:]] == [RELEASED, ASSOCIATED]


def test_old_floating_ip_is_kept_if_the_configured_one_is_unavailable():
    assert "floating_ip_takeover" in refusal(plan_floating_ip, project(on_vip(OTHER), elsewhere()), NAMED)
    assert "no external network" in refusal(plan_floating_ip, project(on_vip(OTHER), networks=NETWORKS[:1]), NAMED)


@pytest.mark.parametrize("there", [(floating(),), ()])
def test_floating_ip_on_a_manually_created_virtual_ip_port_is_not_replaced_without_takeover(there):
    sentence = refusal(plan_floating_ip, project(on_vip(OTHER), *there, port=foreign()), NAMED)
    assert "port reserved" in sentence
    assert f"has the floating IP {OTHER}" in sentence
    assert "floating_ip_takeover = True" in sentence


def test_floating_ip_on_a_manually_created_virtual_ip_port_is_replaced_if_takeover_is_enabled():
    cloud = project(on_vip(OTHER), floating(), port=foreign())
    release, associate = plan_floating_ip(cloud, replace(NAMED, takeover=True))
    assert (release.path, release.body) == (f"/floatingips/id-{OTHER}", RELEASED)
    assert (associate.path, associate.body) == (f"/floatingips/id-{ADDRESS}", ASSOCIATED)


@pytest.mark.parametrize("tags", [OURS, {WANTED.associated_tag}])
def test_floating_ip_tagged_for_the_cluster_is_replaced_even_on_a_manually_created_port(tags):
    cloud = project(on_vip(OTHER, tags=tags), floating(), port=foreign())
    assert [one.path for one in plan_floating_ip(cloud, NAMED)] == [
        f"/floatingips/id-{OTHER}",
        f"/floatingips/id-{ADDRESS}",
    ]


@pytest.mark.parametrize("asks", [WANTED, NAMED])
def test_floating_ip_association_is_refused_while_the_virtual_ip_has_no_openstack_port(asks):
    assert f"no port holds the vip {VIP} yet" in refusal(plan_floating_ip, tenant(floating=(floating(),)), asks)


def test_openstack_connection_error_stops_floating_ip_planning_with_that_error():
    assert refusal(plan_floating_ip, Cloud(problem="cloud x is not reached"), NAMED) == "cloud x is not reached"
