"""The firewall's allow rules, and the problems that the status reports about them."""

from dataclasses import replace
from ipaddress import ip_address

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha.firewall import decisions as firewall
from webha.firewall.state import Connection, Firewall, Listener, find_ambiguous_networks, parse_networks
from webha.ground import ports
from webha.ground.inventory import Node
from webha.ground.problem import list_messages
from webha.layers.lists import list_ports
from webha.settings.schema import Settings

from ..stack_ports import list_stack_ports

VIP = "10.0.0.250"
NODES = [Node(f"nodoha{i}", f"10.0.0.13{i}", f"nodoha{i}.example.org") for i in (3, 4, 5)]
CLOSED = Firewall("rules", loaded=True, in_force=True, unit="enabled", ssh=(22,), others=(), listeners=())


def build_rules(**options):
    return firewall.build_allow_rules(Settings({"vip": VIP, **options}), NODES, list_stack_ports())


def is_allowed(rules, source, protocol, port, at="10.0.0.133"):
    return any(
        (rule.protocol, rule.at or at) == (protocol, at)
        and rule.first <= port <= rule.last
        and (rule.sources is None or any(ip_address(source) in network for network in rule.sources))
        for rule in rules
    )


OUTSIDER, MEMBER = "10.0.0.66", "10.0.0.134"
CLUSTER_PORTS = [("tcp", port) for port in (694, 4444, 4567, 4568, 24007, 49152, 60999)] + [
    ("udp", 5405),
    ("udp", 4567),
]


@pytest.mark.parametrize(("protocol", "port"), CLUSTER_PORTS)
def test_firewall_opens_galera_gluster_and_corosync_ports_only_to_cluster_nodes(protocol, port):
    assert is_allowed(build_rules(), MEMBER, protocol, port)
    assert not is_allowed(build_rules(), OUTSIDER, protocol, port)
    assert not is_allowed(build_rules(), OUTSIDER, protocol, port, at=VIP)


def test_firewall_opens_http_to_all_on_the_vip_but_on_node_ips_only_to_nodes_and_allowed_sources():
    assert is_allowed(build_rules(), OUTSIDER, "tcp", 80, at=VIP)
    assert not is_allowed(build_rules(), OUTSIDER, "tcp", 80)
    assert is_allowed(build_rules(), MEMBER, "tcp", 80)
    assert is_allowed(build_rules(web_sources=["10.0.0.64/30"]), OUTSIDER, "tcp", 80)


def test_firewall_behind_a_load_balancer_can_admit_visitors_to_the_site_but_not_the_health_port():
    stack = list_ports(Settings({"https": "acme", "vip": None, "active_port": 8082}))
    data = Settings({"vip": None, "web_sources": ["10.0.0.0/24"], "firewall_open": ["tcp 80", "tcp 443"]})
    rules = firewall.build_allow_rules(data, NODES, stack)
    assert [port for port in (80, 443, 8082) if is_allowed(rules, "203.0.113.7", "tcp", port)] == [80, 443]


def test_firewall_opens_the_mariadb_port_only_to_database_sources_and_not_to_other_nodes():
    assert not is_allowed(build_rules(), MEMBER, "tcp", 3306)
    assert is_allowed(build_rules(database_sources=[OUTSIDER]), OUTSIDER, "tcp", 3306)
    assert not is_allowed(build_rules(database_sources=[OUTSIDER]), MEMBER, "tcp", 3306)


def test_extra_firewall_rules_open_only_the_given_protocol_ports_and_sources():
    rules = build_rules(firewall_open=["tcp 9100 from 10.0.0.64/26", "udp 60000-61000"])
    assert is_allowed(rules, OUTSIDER, "tcp", 9100)
    assert not is_allowed(rules, "10.0.1.1", "tcp", 9100)
    assert is_allowed(rules, "8.8.8.8", "udp", 60500)
    assert not is_allowed(rules, "8.8.8.8", "tcp", 60500)


def test_firewall_opens_portless_protocols_by_number_and_allows_igmp_along_with_vrrp():
    (vrrp, groups) = build_rules(firewall_open=["vrrp from 10.0.0.0/24"])[-2:]
    assert vrrp.rules == ["ip saddr { 10.0.0.0/24 } meta l4proto 112 accept"]
    assert groups.rules == ["meta l4proto 2 accept"]
    (esp,) = build_rules(firewall_open=["esp"])[-1:]
    assert (esp.rules, esp.ports) == (["meta l4proto 50 accept"], "")


def test_firewall_opens_every_ssh_port_to_everyone_or_only_to_the_configured_sources():
    everybody = ["0.0.0.0/0", "::/0"]
    assert firewall.build_ssh_rules([2222, 22], everybody)[0].rules == ["tcp dport 22 accept"]
    assert [rule.first for rule in firewall.build_ssh_rules([2222, 22], everybody)] == [22, 2222]
    assert firewall.build_ssh_rules([], ["10.0.0.1", "fe80::/10"])[0].rules == [
        "ip saddr { 10.0.0.1/32 } tcp dport 22 accept",
        "ip6 saddr { fe80::/10 } tcp dport 22 accept",
    ]
    assert firewall.build_ssh_rules([22], ["0.0.0.0/0"])[0].rules == ["ip saddr { 0.0.0.0/0 } tcp dport 22 accept"]


@given(
    st.lists(st.ip_addresses(v=4).map(str) | st.sampled_from(["10.0.0.0/8", "10.1.0.0/16", "0.0.0.0/0"]), min_size=1)
)
def test_firewall_source_addresses_are_merged_into_non_overlapping_networks_that_cover_them_all(sources):
    networks = parse_networks(sources)
    assert not [
        (network, other) for network in networks for other in networks if network != other and network.overlaps(other)
    ]
    assert all(
        any(network.overlaps(given) for network in networks) for source in sources for given in parse_networks([source])
    )


@pytest.mark.parametrize(
    "text",
    [
        *("", "tcp", "tcp 0", "tcp 65536", "tcp 20-10", "sctp 80", "tcp 80 from", "tcp 80 from nobody", "tcp 80;drop"),
        *("vrrp 1", "vrrp from", "icmp", "vrrp from 10.0.0.0/33"),
        *("tcp 80 from 10.0.0.0/33", "tcp 80\n", " tcp 80", "tcp ٨٠", "tcp 80 from fe80::1%eth0", "tcp 80 accept"),
    ],
)
def test_malformed_firewall_allow_rule_is_rejected(text):
    with pytest.raises(ValueError):  # noqa: PT011 -- that is all that is promised
        ports.parse_allow_rule(text)


def test_listening_service_that_the_firewall_blocks_is_reported():
    listeners = (Listener("tcp", 22, "sshd"), Listener("tcp", 9100, "node_exporter"), Listener("udp", 68, "dhclient"))
    state = replace(CLOSED, listeners=listeners)
    ssh = firewall.build_ssh_rules([22], ["10.0.0.1"])
    assert firewall.describe_blocked_listeners(state, (*build_rules(), *ssh)) == ["node_exporter (tcp 9100)"]
    assert firewall.describe_blocked_listeners(state, (*build_rules(firewall_open=["tcp 9100"]), *ssh)) == []


@pytest.mark.parametrize(
    ("state", "expected_text"),
    [
        (None, "unknown"),
        (replace(CLOSED, rules=None, loaded=False, in_force=None), "open to the whole network"),
        (replace(CLOSED, loaded=False, in_force=None), "flushed from the kernel"),
        (replace(CLOSED, in_force=False), "somebody changed the firewall's rules"),
        (replace(CLOSED, in_force=None), "unknown, whether the kernel has the firewall rules"),
        (replace(CLOSED, unit=""), "at the next boot: systemctl enable webha-firewall.service"),
        (replace(CLOSED, unit="disabled"), "at the next boot"),
    ],
)
def test_firewall_status_reports_rules_that_are_unknown_missing_modified_or_not_enabled_at_boot(state, expected_text):
    (line,) = list_messages(firewall.find_firewall_problems(state, enabled=True))
    assert expected_text in line


@pytest.mark.parametrize(
    ("listener", "expected_text"),
    [
        (Listener("tcp", 2222, "sshd"), "blocks sshd at port 2222: systemctl restart webha-ssh.service"),
        (Listener("vrrp", 0, "keepalived"), 'put "vrrp from ADDRESS" into firewall_open'),
        (Listener("tcp", 22, "sshd"), None),
        (Listener("ospf", 0, "bird"), None),
        (Listener("tcp", 9100, "node_exporter"), None),  # blocked by default, which the deploy's summary reports
    ],
)
def test_firewall_status_reports_a_blocked_sshd_or_vrrp_daemon_but_no_other_blocked_service(listener, expected_text):
    state = replace(CLOSED, rules="tcp dport 22 accept\nmeta l4proto 89 accept", listeners=(listener,))
    lines = list_messages(firewall.find_firewall_problems(state, enabled=True))
    assert [expected_text in line for line in lines] == ([True] if expected_text else [])


def test_firewall_status_is_healthy_only_if_the_loaded_rules_match_the_firewall_setting():
    assert list_messages(firewall.find_firewall_problems(CLOSED, enabled=True)) == []
    assert (
        list_messages(firewall.find_firewall_problems(replace(CLOSED, rules=None, loaded=False), enabled=False)) == []
    )
    assert (
        "but the setting firewall is False" in list_messages(firewall.find_firewall_problems(CLOSED, enabled=False))[0]
    )


@pytest.mark.parametrize(
    ("connection", "is_closed"),
    [
        (Connection(24007, OUTSIDER, 1000), True),
        (Connection(3306, OUTSIDER, 40000), True),
        (Connection(24007, MEMBER, 1000), False),
        (Connection(24007, VIP, 1000), False),  # a node that uses the virtual IP as its source address
        (Connection(22, OUTSIDER, 40000), False),
        (Connection(41000, OUTSIDER, 443), False),  # an outgoing connection
        (Connection(50123, OUTSIDER, 443), False),  # the same, from within the bricks' range
        (
            Connection(9100, OUTSIDER, 40000),
            False,
        ),  # a foreign service is reported, but its connections stay open
    ],
)
def test_firewall_change_closes_only_inbound_connections_to_cluster_ports_that_it_now_forbids(connection, is_closed):
    listeners = tuple(Listener("tcp", port, "x") for port in (22, 3306, 9100, 24007, 51234))
    state = replace(CLOSED, listeners=listeners)
    rules = (*build_rules(), *firewall.build_ssh_rules([22], ["10.0.0.1"]))
    assert firewall.find_forbidden_connections([connection], state, rules) == ([connection] if is_closed else [])


def test_port_published_by_docker_is_not_reported_as_blocked_by_the_firewall():
    state = replace(CLOSED, listeners=(Listener("tcp", 8080, "docker-proxy"),))
    assert firewall.describe_blocked_listeners(state, build_rules()) == []


def test_firewall_source_with_both_host_bits_and_a_prefix_warns_that_it_allows_the_whole_network():
    sources = {"ssh_sources": ["203.0.113.7/24", "203.0.113.0/24", "203.0.113.7", "::/0"], "web_sources": None}
    (warning,) = find_ambiguous_networks(sources)
    assert warning.startswith("ssh_sources has 203.0.113.7/24, which means all 256 addresses of 203.0.113.0/24")
