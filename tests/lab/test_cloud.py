"""The OpenStack step against the lab's real Keystone and Neutron.

The nodes' packets are the lab's, the API is Neutron's.
"""

import pytest

from lab.tenant import PASSWORD
from tests.lab.nodes import ADDRESSES, VIP, converge, lab, pyinfra
from tests.lab.tenant import (
    FLOATING,
    FLOATING_IP,
    ON,
    OTHER,
    PAIRS,
    PORT,
    allowed,
    ask,
    everything,
    floating,
    foreign,
    ports,
)

pytestmark = [pytest.mark.usefixtures("cloud"), pytest.mark.any_release]


@pytest.fixture
def nothing_of_ours() -> None:
    if VIP in ports():
        converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON)


def test_openstack_step_is_skipped_with_a_notice_if_no_cloud_is_configured() -> None:
    run = converge("tasks/cloud.py")
    assert run.json is not None
    assert run.json["results"]["totals"]["hosts"] == 0
    assert "openstack_cloud is None" in run.text


@pytest.mark.usefixtures("nothing_of_ours")
def test_openstack_dry_run_lists_planned_changes_and_changes_nothing() -> None:
    before = everything("lab")
    run = pyinfra("tasks/cloud.py", "--dry", *ON)
    assert run.code == 0
    assert f"to do: make port vip-hacloud with {VIP}" in run.text
    assert f"to do: allow {VIP} on the port of nodoha3" in run.text
    assert everything("lab") == before


@pytest.mark.core
@pytest.mark.usefixtures("nothing_of_ours")
def test_first_openstack_run_associates_the_floating_ip_and_a_second_run_changes_nothing() -> None:
    assert VIP not in ports()
    first = converge("tasks/cloud.py", *ON)
    assert set(first.changed) == {PORT, PAIRS, FLOATING}
    port = ports()[VIP]
    assert (port["name"], port["tags"]) == ("vip-hacloud", ["webha-hacloud"])
    assert "hacloud" in port["description"]
    assert allowed() == set(ADDRESSES)
    assert floating()[FLOATING_IP] == VIP
    before = everything("lab")
    assert converge("tasks/cloud.py", *ON).converged
    assert everything("lab") == before
    assert PASSWORD not in first.text


@pytest.mark.usefixtures("associated")
def test_openstack_step_is_fast_when_nothing_needs_changing() -> None:
    """The best of three, beside the best of the same step without a cloud."""

    def seconds(*data: str) -> float:
        step = f"pyinfra inventory.py tasks/cloud.py -y {' '.join(data)} >/dev/null 2>&1"
        timed = lab("run", "bash", "-c", f"TIMEFORMAT=%R; for i in 1 2 3; do {{ time {step}; }} 2>&1; done")
        return min(map(float, timed.split()))

    assert seconds(*ON) < 4 * seconds()


@pytest.mark.usefixtures("associated")
def test_pyinfra_fact_command_shows_the_openstack_port_of_the_virtual_ip() -> None:
    shown = lab(
        "run", "sh", "-c",
        (
"pyinfra inventory.py --limit control fact webha.cloud.facts.OpenStackProject cloud=lab addresses=10.0.0.250 "
        "2>&1"
),
    )  # fmt: skip
    assert "vip-hacloud" in shown


@pytest.mark.usefixtures("associated")
def test_openstack_step_repairs_manual_removals_and_keeps_manually_added_address_pairs() -> None:
    here = ports()
    own = [{"ip_address": "10.0.0.77"}]
    ask(f"n.update_port({here['10.0.0.134']['id']!r}, allowed_address_pairs={own}).id")
    ask(f"n.update_port({here[VIP]['id']!r}, name='mine', description='gone').id")
    assert set(converge("tasks/cloud.py", *ON).changed) == {PORT, PAIRS}
    assert {pair["ip_address"] for pair in ports()["10.0.0.134"]["pairs"]} == {"10.0.0.77", VIP}
    assert ports()[VIP]["name"] == "vip-hacloud"
    ask(f"[n.update_ip(f.id, port_id=None).id for f in n.ips() if f.floating_ip_address == {FLOATING_IP!r}]")
    assert set(converge("tasks/cloud.py", *ON).changed) == {FLOATING}
    assert converge("tasks/cloud.py", *ON).converged


@pytest.mark.long
def test_existing_unbound_neutron_port_with_the_virtual_ip_is_reused_unchanged() -> None:
    foreign("10.0.0.67", bound=False)
    before = ports()["10.0.0.67"]
    data = (*ON, "--data", "vip=10.0.0.67")
    converge("tasks/cloud.py", *data)
    assert ports()["10.0.0.67"] == before
    assert floating()[FLOATING_IP] == "10.0.0.67"
    assert converge("tasks/cloud.py", *data).converged
    assert VIP not in ports(), "the port of the former vip was ours"
    assert allowed() == set()
    converge("tasks/cloud.py", *ON, "--data", "floating_ip_takeover=true")
    assert allowed() == set(ADDRESSES)
    assert "10.0.0.67" in ports()


@pytest.mark.usefixtures("associated")
def test_floating_ip_in_use_is_reassigned_when_takeover_is_enabled() -> None:
    elsewhere = ports()["10.0.0.135"]["id"]
    ask(f"[n.update_ip(f.id, port_id={elsewhere!r}).id for f in n.ips() if f.floating_ip_address == {FLOATING_IP!r}]")
    assert floating()[FLOATING_IP] == "10.0.0.135"
    converge("tasks/cloud.py", *ON, "--data", "floating_ip_takeover=true")
    assert floating()[FLOATING_IP] == VIP


@pytest.mark.usefixtures("associated")
def test_openstack_security_group_opens_only_web_ports_publicly_and_keeps_other_groups() -> None:
    data = (*ON, "--data", "openstack_security_group=webha")
    before = {address: set(port["groups"]) for address, port in ports().items()}
    converge("tasks/cloud.py", *data)
    ours = ask("[g.id for g in n.security_groups(name='webha')]")
    for address in ADDRESSES.values():
        assert set(ports()[address]["groups"]) == before[address] | set(ours)
    rules = ask(
        "sorted([r.protocol, r.port_range_min, r.remote_group_id is None] for g in n.security_groups(name='webha')"
        " for r in n.security_group_rules(security_group_id=g.id, direction='ingress'))"
    )
    assert ["tcp", 80, True] in rules
    assert ["udp", 5405, False] in rules
    assert [rule for rule in rules if rule[2]] == [["tcp", 80, True], ["tcp", 443, True]]
    assert converge("tasks/cloud.py", *data).converged


@pytest.mark.usefixtures("associated")
@pytest.mark.long
def test_deploying_to_one_openstack_cloud_leaves_another_cloud_unchanged() -> None:
    before = everything("lab")
    inventory = everything("lab-other")
    converge("tasks/cloud.py", *OTHER)
    assert allowed("lab-other") == set(ADDRESSES)
    assert list(floating("lab-other").values()) == [VIP]
    assert converge("tasks/cloud.py", *OTHER).converged
    assert everything("lab") == before
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *OTHER)
    assert everything("lab-other") == inventory


def test_reset_removes_only_the_openstack_resources_that_the_deploy_created() -> None:
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON)
    before = everything("lab")
    converge("tasks/cloud.py", *ON, "--data", "openstack_security_group=webha")
    assert everything("lab") != before
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON)
    assert everything("lab") == before
    assert converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON).converged


RANGE = f"{VIP}/32"


def _have(address: str, pairs: list[str], tagged: bool) -> None:
    """Leave a node's port with these pairs, and with our tag or without."""
    port = ports()[address]
    kept = [one for one in port["tags"] if "-pair-" not in one]
    ask(f"n.update_port({port['id']!r}, allowed_address_pairs={[{'ip_address': one} for one in pairs]}).id")
    ask(f"n.set_tags(n.get_port({port['id']!r}), {[*kept, *([f'webha-hacloud-pair-{VIP}'] if tagged else [])]}).id")


@pytest.mark.usefixtures("associated")
def test_managed_cidr_address_pair_becomes_a_plain_ip_and_unmanaged_pairs_are_kept() -> None:
    """Neutron's OVN driver knows the virtual IP's port by the plain address alone."""
    first, second, third = ADDRESSES.values()
    try:
        _have(first, [RANGE], tagged=True)
        _have(second, [RANGE], tagged=False)
        _have(third, ["10.9.0.0/16", RANGE], tagged=True)
        assert set(converge("tasks/cloud.py", *ON).changed) == {PAIRS}
        found = {address: {pair["ip_address"] for pair in ports()[address]["pairs"]} for address in ADDRESSES.values()}
        assert found == {first: {VIP}, second: {RANGE, VIP}, third: {"10.9.0.0/16", VIP}}
        assert converge("tasks/cloud.py", *ON).converged
    finally:
        for address in ADDRESSES.values():
            _have(address, [], tagged=False)
        converge("tasks/cloud.py", *ON)
