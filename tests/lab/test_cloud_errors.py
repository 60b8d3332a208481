"""OpenStack errors and outages: each is reported in one line, and completed work is not lost."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.patience import scale_timeout
from lab.tenant import PASSWORD
from tests.lab import nodes
from tests.lab.nodes import ADDRESSES, VIP, converge, expect_refusal, lab, start
from tests.lab.tenant import (
    CLOUD_OPTIONS,
    FLOATING_IP,
    OTHER_CLOUD_OPTIONS,
    list_floating_ips,
    list_nodes_allowing_vip,
    list_ports,
    query_neutron,
)

pytestmark = [pytest.mark.usefixtures("cloud"), pytest.mark.any_release]


@pytest.fixture
def clouds_file() -> Iterator[Path]:
    """The lab's clouds.yaml, which is restored after the test."""
    path = Path("/run/webha-lab/clouds.yaml")
    before = path.read_text()
    yield path
    path.write_text(before)


def test_wrong_openstack_password_is_reported_but_never_printed(clouds_file: Path) -> None:
    line = next(line for line in clouds_file.read_text().splitlines() if line.startswith("  lab:"))
    clouds_file.write_text(
        f"{clouds_file.read_text()}{line.replace('  lab:', '  wrong:').replace(PASSWORD, 'not-it')}\n"
    )
    text = expect_refusal("tasks/cloud.py", "--data", "openstack_cloud=wrong", "-vvv", "--debug")
    assert "refuses the user or the password" in text
    assert "Traceback" not in text
    assert PASSWORD not in text
    assert "not-it" not in text


@pytest.mark.usefixtures("associated_floating_ip")
def test_an_exceeded_quota_is_reported_with_openstacks_message() -> None:
    project = query_neutron("next(n.ports()).project_id")
    try:
        used = query_neutron(f"len(list(n.ports(project_id={project!r})))", "lab-admin")
        query_neutron(f"n.update_quota({project!r}, port={used}).id", "lab-admin")
        output = expect_refusal("tasks/cloud.py", *CLOUD_OPTIONS, "--data", "vip=10.0.0.68")
        assert "Quota exceeded" in output
        assert "ask the cloud's administrator" in output
    finally:
        query_neutron(f"n.delete_quota({project!r})", "lab-admin")


def test_member_who_asks_for_a_specific_floating_ip_is_told_to_take_any() -> None:
    output = expect_refusal("tasks/cloud.py", "--data", "openstack_cloud=lab-other", "--data", "floating_ip=172.22.9.9")
    assert "set floating_ip = None" in output
    assert list_floating_ips("lab-other") == {}
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *OTHER_CLOUD_OPTIONS)


@pytest.mark.long
def test_a_router_without_a_gateway_is_reported_with_openstacks_message() -> None:
    before = query_neutron("[(r.id, r.external_gateway_info['network_id']) for r in n.routers()]", "lab-other")
    ((router, external),) = before
    query_neutron(f"n.update_router({router!r}, external_gateway_info={{}}).id", "lab-other")
    try:
        output = expect_refusal("tasks/cloud.py", *OTHER_CLOUD_OPTIONS)
        assert "not reachable from subnet" in output
        assert "give the router" in output
    finally:
        query_neutron(
            f"n.update_router({router!r}, external_gateway_info={{'network_id': {external!r}}}).id", "lab-other"
        )
    converge("tasks/cloud.py", *OTHER_CLOUD_OPTIONS)
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *OTHER_CLOUD_OPTIONS)


@pytest.mark.usefixtures("associated_floating_ip")
@pytest.mark.long
def test_openstack_step_fails_if_the_neutron_api_dies_midway_and_the_next_run_finishes_the_setup() -> None:
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *CLOUD_OPTIONS)
    run = start("tasks/cloud.py", *CLOUD_OPTIONS, "-y")
    nodes.wait_until(lambda: VIP in list_ports(), 30, "the port is there", pause=0)
    lab("ssh", "cloud", "systemctl kill -s KILL neutron-api; systemctl stop neutron-api")
    out, err = run.communicate(timeout=scale_timeout(120))
    assert run.returncode == 1, out + err
    assert "cloud 'lab'" in out + err
    lab("ssh", "cloud", "systemctl start neutron-api")
    nodes.wait_until(_is_neutron_ready, 90, "Neutron")
    converge("tasks/cloud.py", *CLOUD_OPTIONS)
    assert list_nodes_allowing_vip() == set(ADDRESSES)
    assert list_floating_ips()[FLOATING_IP] == VIP
    assert converge("tasks/cloud.py", *CLOUD_OPTIONS).converged


def _is_neutron_ready() -> bool:
    """Return True if Neutron answers an authenticated request. It rejects the first ones after a start."""
    try:
        return bool(query_neutron("[network.id for network in n.networks()]"))
    except AssertionError:
        return False
