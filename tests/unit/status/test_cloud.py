"""What the status finds in the state of an OpenStack project."""

from dataclasses import replace

from webha.cloud.state import Cloud, FloatingIp, Port, Rule, SecurityGroup
from webha.status.cloud import find_cloud_problems

from ..cloud.test_decisions import DESIRED, VIP, build_project, node_ports


def list_texts(cloud: Cloud) -> list[str]:
    return [problem.text for problem in find_cloud_problems(cloud, replace(DESIRED, floating_ip=None), (80, 443))]


def test_missing_pair_detached_floating_ip_and_closed_port_are_reported() -> None:
    first, *others = node_ports(pairs=({"ip_address": VIP},), groups=("web",))
    vip_port = Port("vip", "vip", first.network, ((first.addresses[0][0], VIP),))
    group = SecurityGroup("web", "web", "", frozenset(), frozenset({Rule("tcp", 80, 443, None)}))
    floating = FloatingIp("ip", "192.0.2.1", "vip", VIP)
    healthy = replace(build_project(ports=(first, *others, vip_port)), floating=(floating,), groups=(group,))
    assert list_texts(healthy) == []
    office_only = replace(group, rules=frozenset(), limited_rules=group.rules)
    assert list_texts(replace(healthy, groups=(office_only,))) == []
    for changes, phrase in (
        ({"ports": (replace(first, pairs=()), *others, vip_port)}, f"nodoha does not allow {VIP}"),
        ({"floating": ()}, "no floating IP is associated"),
        ({"groups": (replace(group, rules=frozenset({Rule("tcp", 443, 443, None)})),)}, "TCP port 80"),
        ({"problem": "no credentials"}, "OpenStack was not checked"),
    ):
        (text,) = list_texts(replace(healthy, **changes))
        assert phrase in text
