"""The OpenStack step against a real Keystone and Neutron.

The nodes are not plugged into the cloud here. test_cloud_deploy.py does that.
"""

import pytest

from lab.tenant import PASSWORD
from tests.lab.nodes import ADDRESSES, VIP, converge, lab, pyinfra
from tests.lab.tenant import (
    CLOUD_OPTIONS,
    FLOATING_IP,
    FLOATING_IP_OPERATION,
    OTHER_CLOUD_OPTIONS,
    PAIRS_OPERATION,
    PORT_OPERATION,
    create_foreign_port,
    dump_project,
    list_floating_ips,
    list_nodes_allowing_vip,
    list_ports,
    query_neutron,
)

pytestmark = [pytest.mark.usefixtures("cloud"), pytest.mark.any_release]


@pytest.fixture
def no_managed_resources() -> None:
    if VIP in list_ports():
        converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS)


def test_openstack_step_is_skipped_with_a_notice_if_no_cloud_is_configured() -> None:
    run = converge("tasks/cloud.py")
    assert run.json is not None
    assert run.json["results"]["totals"]["hosts"] == 0
    assert "openstack_cloud is None" in run.text


@pytest.mark.usefixtures("no_managed_resources")
def test_openstack_dry_run_lists_planned_changes_and_changes_nothing() -> None:
    before = dump_project("lab")
    run = pyinfra("tasks/cloud.py", "--dry", *CLOUD_OPTIONS)
    assert run.code == 0
    assert f"to do: make port vip-hacloud with {VIP}" in run.text
    assert f"to do: allow {VIP} on the port of nodoha3" in run.text
    assert dump_project("lab") == before


@pytest.mark.core
@pytest.mark.usefixtures("no_managed_resources")
def test_first_openstack_run_associates_the_floating_ip_and_a_second_run_changes_nothing() -> None:
    assert VIP not in list_ports()
    first_run = converge("tasks/cloud.py", *CLOUD_OPTIONS)
    assert set(first_run.changed) == {PORT_OPERATION, PAIRS_OPERATION, FLOATING_IP_OPERATION}
    port = list_ports()[VIP]
    assert (port["name"], port["tags"]) == ("vip-hacloud", ["webha-hacloud"])
    assert "hacloud" in port["description"]
    assert list_nodes_allowing_vip() == set(ADDRESSES)
    assert list_floating_ips()[FLOATING_IP] == VIP
    before = dump_project("lab")
    assert converge("tasks/cloud.py", *CLOUD_OPTIONS).converged
    assert dump_project("lab") == before
    assert PASSWORD not in first_run.text


@pytest.mark.usefixtures("associated_floating_ip")
def test_openstack_step_without_changes_takes_less_than_four_times_as_long_as_skipping_it() -> None:
    """Compare the fastest of three runs with the fastest of three runs without a cloud."""

    def measure_seconds(*data: str) -> float:
        step = f"pyinfra inventory.py tasks/cloud.py -y {' '.join(data)} >/dev/null 2>&1"
        timed = lab("run", "bash", "-c", f"TIMEFORMAT=%R; for i in 1 2 3; do {{ time {step}; }} 2>&1; done")
        return min(map(float, timed.split()))

    assert measure_seconds(*CLOUD_OPTIONS) < 4 * measure_seconds()


@pytest.mark.usefixtures("associated_floating_ip")
def test_pyinfra_fact_command_shows_the_openstack_port_of_the_virtual_ip() -> None:
    output = lab(
        "run", "sh", "-c",
        (
"pyinfra inventory.py --limit control fact webha.cloud.facts.OpenStackProject cloud=lab addresses=10.0.0.250 "
        "2>&1"
),
    )  # fmt: skip
    assert "vip-hacloud" in output


@pytest.mark.usefixtures("associated_floating_ip")
def test_openstack_step_repairs_manually_changed_ports_and_keeps_manually_added_address_pairs() -> None:
    ports_before = list_ports()
    manual_pairs = [{"ip_address": "10.0.0.77"}]
    query_neutron(f"n.update_port({ports_before['10.0.0.134']['id']!r}, allowed_address_pairs={manual_pairs}).id")
    query_neutron(f"n.update_port({ports_before[VIP]['id']!r}, name='mine', description='gone').id")
    assert set(converge("tasks/cloud.py", *CLOUD_OPTIONS).changed) == {PORT_OPERATION, PAIRS_OPERATION}
    assert {pair["ip_address"] for pair in list_ports()["10.0.0.134"]["pairs"]} == {"10.0.0.77", VIP}
    assert list_ports()[VIP]["name"] == "vip-hacloud"
    query_neutron(f"[n.update_ip(f.id, port_id=None).id for f in n.ips() if f.floating_ip_address == {FLOATING_IP!r}]")
    assert set(converge("tasks/cloud.py", *CLOUD_OPTIONS).changed) == {FLOATING_IP_OPERATION}
    assert converge("tasks/cloud.py", *CLOUD_OPTIONS).converged


@pytest.mark.long
def test_existing_unattached_openstack_port_that_has_the_virtual_ip_is_reused_without_changes() -> None:
    create_foreign_port("10.0.0.67", bound=False)
    before = list_ports()["10.0.0.67"]
    data = (*CLOUD_OPTIONS, "--data", "vip=10.0.0.67")
    converge("tasks/cloud.py", *data)
    assert list_ports()["10.0.0.67"] == before
    assert list_floating_ips()[FLOATING_IP] == "10.0.0.67"
    assert converge("tasks/cloud.py", *data).converged
    assert VIP not in list_ports(), "the port of the former vip was ours"
    assert list_nodes_allowing_vip() == set()
    converge("tasks/cloud.py", *CLOUD_OPTIONS, "--data", "floating_ip_takeover=true")
    assert list_nodes_allowing_vip() == set(ADDRESSES)
    assert "10.0.0.67" in list_ports()


@pytest.mark.usefixtures("associated_floating_ip")
def test_floating_ip_used_by_another_port_moves_to_the_virtual_ip_if_floating_ip_takeover_is_set() -> None:
    other_port = list_ports()["10.0.0.135"]["id"]
    query_neutron(
        f"[n.update_ip(f.id, port_id={other_port!r}).id for f in n.ips() if f.floating_ip_address == {FLOATING_IP!r}]"
    )
    assert list_floating_ips()[FLOATING_IP] == "10.0.0.135"
    converge("tasks/cloud.py", *CLOUD_OPTIONS, "--data", "floating_ip_takeover=true")
    assert list_floating_ips()[FLOATING_IP] == VIP


@pytest.mark.usefixtures("associated_floating_ip")
def test_openstack_security_group_opens_only_web_ports_publicly_and_keeps_other_groups() -> None:
    data = (*CLOUD_OPTIONS, "--data", "openstack_security_group=webha")
    before = {address: set(port["groups"]) for address, port in list_ports().items()}
    converge("tasks/cloud.py", *data)
    managed_groups = query_neutron("[g.id for g in n.security_groups(name='webha')]")
    for address in ADDRESSES.values():
        assert set(list_ports()[address]["groups"]) == before[address] | set(managed_groups)
    rules = query_neutron(
        "sorted([r.protocol, r.port_range_min, r.remote_group_id is None] for g in n.security_groups(name='webha')"
        " for r in n.security_group_rules(security_group_id=g.id, direction='ingress'))"
    )
    assert ["tcp", 80, True] in rules
    assert ["udp", 5405, False] in rules
    assert [rule for rule in rules if rule[2]] == [["tcp", 80, True], ["tcp", 443, True]]
    assert converge("tasks/cloud.py", *data).converged


@pytest.mark.usefixtures("associated_floating_ip")
@pytest.mark.long
def test_deploying_to_one_openstack_cloud_leaves_another_cloud_unchanged() -> None:
    before = dump_project("lab")
    other_before = dump_project("lab-other")
    converge("tasks/cloud.py", *OTHER_CLOUD_OPTIONS)
    assert list_nodes_allowing_vip("lab-other") == set(ADDRESSES)
    assert list(list_floating_ips("lab-other").values()) == [VIP]
    assert converge("tasks/cloud.py", *OTHER_CLOUD_OPTIONS).converged
    assert dump_project("lab") == before
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *OTHER_CLOUD_OPTIONS)
    assert dump_project("lab-other") == other_before


def test_reset_removes_only_the_openstack_resources_that_the_deploy_created() -> None:
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS)
    before = dump_project("lab")
    converge("tasks/cloud.py", *CLOUD_OPTIONS, "--data", "openstack_security_group=webha")
    assert dump_project("lab") != before
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS)
    assert dump_project("lab") == before
    assert converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS).converged


VIP_CIDR = f"{VIP}/32"


def _set_address_pairs(address: str, pairs: list[str], tagged: bool) -> None:
    """Set the allowed address pairs of a node's port, with or without the tag that marks them as managed."""
    port = list_ports()[address]
    other_tags = [tag for tag in port["tags"] if "-pair-" not in tag]
    query_neutron(f"n.update_port({port['id']!r}, allowed_address_pairs={[{'ip_address': cidr} for cidr in pairs]}).id")
    query_neutron(
        f"n.set_tags(n.get_port({port['id']!r}), "
        f"{[*other_tags, *([f'webha-hacloud-pair-{VIP}'] if tagged else [])]}).id"
    )


@pytest.mark.usefixtures("associated_floating_ip")
def test_deploy_drops_the_netmask_from_its_own_openstack_address_pair_and_keeps_other_pairs() -> None:
    """Neutron's OVN driver recognizes the virtual IP's port only by the plain address."""
    first, second, third = ADDRESSES.values()
    try:
        _set_address_pairs(first, [VIP_CIDR], tagged=True)
        _set_address_pairs(second, [VIP_CIDR], tagged=False)
        _set_address_pairs(third, ["10.9.0.0/16", VIP_CIDR], tagged=True)
        assert set(converge("tasks/cloud.py", *CLOUD_OPTIONS).changed) == {PAIRS_OPERATION}
        pairs_by_node = {
            address: {pair["ip_address"] for pair in list_ports()[address]["pairs"]} for address in ADDRESSES.values()
        }
        assert pairs_by_node == {first: {VIP}, second: {VIP_CIDR, VIP}, third: {"10.9.0.0/16", VIP}}
        assert converge("tasks/cloud.py", *CLOUD_OPTIONS).converged
    finally:
        for address in ADDRESSES.values():
            _set_address_pairs(address, [], tagged=False)
        converge("tasks/cloud.py", *CLOUD_OPTIONS)
