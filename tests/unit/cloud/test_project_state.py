"""Querying and parsing the state of an OpenStack project."""

import json

import pytest

from webha.cloud import neutron
from webha.cloud.removal import plan_full_removal
from webha.cloud.state import Cloud, FloatingIp, Network, Port, Rule, SecurityGroup, Subnet, parse_project
from webha.ground.probe import ProbeError

from .test_decisions import DESIRED, NODES, VIP
from .test_neutron import build_response


class FakeConnection:
    """A connection to a project that has the given resources."""

    def __init__(self, **lists):
        self.network, self.lists, self.queries = self, lists, []

    def get_endpoint(self):
        return "http://c"

    def get(self, path, params):
        self.queries.append((path, params))
        key = path.removeprefix("/").replace("-", "_")
        return build_response(200, {key: self.lists.get("holders" if "id" in params else key, [])})


def raw_port(port_id, address, **more):
    addresses = [{"subnet_id": "s", "ip_address": address}]
    port = {"id": port_id, "name": "", "network_id": "n", "fixed_ips": addresses, "device_owner": "", "device_id": ""}
    return port | more


def raw_floating(port=None, address="192.0.2.1", **more):
    fixed = VIP if port else None
    return {"id": "f", "floating_ip_address": address, "port_id": port, "fixed_ip_address": fixed} | more


def raw_rule(**more):
    rule = {"protocol": "tcp", "port_range_min": 80, "port_range_max": 80, "remote_group_id": None}
    return rule | {"direction": "ingress", "ethertype": "IPv4", "remote_ip_prefix": None} | more


def query_project(project, floating_ip=None, groups=True):
    return parse_project(
        json.dumps(neutron.query_project(project, DESIRED.addresses, DESIRED.tag, floating_ip, groups))
    )


def test_neutron_networks_subnets_ports_floating_ips_and_security_groups_are_parsed():
    all_fields = {"name": "vip", "device_owner": "o", "device_id": "d", "description": "x", "tags": ["t"]}
    all_fields |= {"allowed_address_pairs": [{"ip_address": "10.9.0.1"}], "security_groups": ["g"]}
    all_fields |= {"port_security_enabled": False, "revision_number": 3}
    group = {"id": "g", "name": "web", "description": None, "security_group_rules": [raw_rule(remote_group_id="g")]}
    project = FakeConnection(
        networks=[{"id": "n", "name": "red"}, {"id": "m", "name": "externa", "router:external": True}],
        subnets=[{"id": "s", "network_id": "n", "cidr": "10.0.0.0/24"}],
        ports=[
            raw_port("p", VIP, **all_fields),
            raw_port("q", "10.0.0.1", description=None, allowed_address_pairs=None),
        ],
        floatingips=[raw_floating("p", tags=["t"]), raw_floating()],
        security_groups=[group],
    )
    addresses, other = (("s", VIP),), (("s", "10.0.0.1"),)
    assert query_project(project) == Cloud(
        networks=(Network("n", "red", False), Network("m", "externa", True)),
        subnets=(Subnet("s", "n", "10.0.0.0/24"),),
        ports=(
            Port(
                "p",
                "vip",
                "n",
                addresses,
                "o",
                "d",
                "x",
                frozenset("t"),
                ({"ip_address": "10.9.0.1"},),
                ("g",),
                False,
                3,
            ),
            Port("q", "", "n", other, revision=None),
        ),
        floating=(FloatingIp("f", "192.0.2.1", "p", VIP, frozenset("t")), FloatingIp("f", "192.0.2.1")),
        groups=(SecurityGroup("g", "web", "", frozenset(), frozenset({Rule("tcp", 80, 80, "g")})),),
    )


def lists(**damage):
    """Return a project's JSON listing, with the parts in ``damage`` replaced."""
    lists = {
        "networks": [{"id": "n", "name": "red"}],
        "subnets": [{"id": "s", "network_id": "n", "cidr": "10.0.0.0/24"}],
    }
    lists |= {"ports": [raw_port("p", VIP, tags=[])], "floatingips": [raw_floating()], "security_groups": []}
    return json.dumps({key: value for key, value in (lists | damage).items() if value != "left out"})


@pytest.mark.parametrize(
    "text",
    [
        "",
        "Traceback (most recent call last):",
        "null",
        "[]",
        '"x"',
        lists()[:-5],
        "{}",
        *(lists(**{key: "left out"}) for key in json.loads(lists())),
        lists(ports=None),
        lists(networks=[{"id": "a"}]),
        lists(floatingips=[{"id": "f", "floating_ip_address": "192.0.2.1"}]),
        lists(ports=[raw_port("p", VIP, fixed_ips=[{"ip_address": VIP}])]),
        lists(ports=[raw_port("p", VIP, tags=5)]),
    ],
)
def test_malformed_openstack_response_is_an_error_and_not_an_empty_project(text):
    assert len(parse_project(lists()).ports) == 1
    with pytest.raises(ProbeError, match="not in the expected form"):
        parse_project(text)


@pytest.mark.parametrize("groups", [True, False])
def test_openstack_port_query_is_limited_to_the_clusters_addresses_and_tag(groups):
    project = FakeConnection(security_groups=[{"id": "g", "name": "web", "security_group_rules": []}])
    assert len(query_project(project, groups=groups).groups) == groups
    ports = [params for path, params in project.queries if path == "/ports"]
    addresses = {"fixed_ips": [f"ip_address={address}" for address in (VIP, *(address for _, address in NODES))]}
    by_address, by_tag = sorted(ports, key=repr)
    assert by_address == addresses
    assert by_tag["tags-any"].startswith(f"webha-hacloud,webha-hacloud-pair-{VIP},")


def test_openstack_query_also_fetches_the_port_that_uses_the_configured_floating_ip():
    ips = [raw_floating("p"), raw_floating("x", "192.0.2.9"), raw_floating(None, "192.0.2.8")]
    project = FakeConnection(floatingips=ips, holders=[raw_port("p", "10.0.0.7")])
    assert [port.id for port in query_project(project, "192.0.2.1").ports] == ["p"]
    assert [params["id"] for _, params in project.queries if "id" in params] == ["p"]


def test_reading_a_security_group_skips_outbound_rules_ipv6_rules_and_rules_limited_to_a_subnet():
    rules = [raw_rule(direction="egress"), raw_rule(ethertype="IPv6"), raw_rule(remote_ip_prefix="10.0.0.0/8")]
    project = FakeConnection(security_groups=[{"id": "g", "name": "web", "security_group_rules": rules}])
    assert query_project(project).groups[0].rules == frozenset()


@pytest.mark.parametrize(
    ("rule", "rules"),
    [
        ({"remote_ip_prefix": "0.0.0.0/0"}, {Rule("tcp", 80, 80, None)}),
        ({"remote_address_group_id": "a"}, set()),
    ],
)
def test_security_group_rule_is_read_as_open_to_all_for_source_0_0_0_0_but_not_for_an_address_group(rule, rules):
    project = FakeConnection(security_groups=[{"id": "g", "name": "web", "security_group_rules": [raw_rule(**rule)]}])
    assert query_project(project).groups[0].rules == rules


def test_cleanup_deletes_an_untagged_floating_ip_that_has_the_clusters_description():
    project = FakeConnection(floatingips=[raw_floating(None, description=DESIRED.description)])
    assert [request.verb for request in plan_full_removal(query_project(project), DESIRED)] == ["DELETE"]
