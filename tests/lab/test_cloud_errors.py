"""The OpenStack step where OpenStack says no, or nothing: one line each, and what was done stays good."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.patience import scale_timeout
from lab.tenant import PASSWORD
from tests.lab import nodes
from tests.lab.nodes import ADDRESSES, VIP, converge, lab, refused, start
from tests.lab.tenant import FLOATING_IP, ON, OTHER, allowed, ask, floating, ports

pytestmark = [pytest.mark.usefixtures("cloud"), pytest.mark.any_release]


@pytest.fixture
def clouds() -> Iterator[Path]:
    """The lab's clouds.yaml, to add to."""
    given = Path("/run/webha-lab/clouds.yaml")
    before = given.read_text()
    yield given
    given.write_text(before)


def test_wrong_openstack_password_is_reported_but_never_printed(clouds: Path) -> None:
    line = next(line for line in clouds.read_text().splitlines() if line.startswith("  lab:"))
    clouds.write_text(f"{clouds.read_text()}{line.replace('  lab:', '  wrong:').replace(PASSWORD, 'not-it')}\n")
    text = refused("tasks/cloud.py", "--data", "openstack_cloud=wrong", "-vvv", "--debug")
    assert "refuses the user or the password" in text
    assert "Traceback" not in text
    assert PASSWORD not in text
    assert "not-it" not in text


@pytest.mark.usefixtures("associated")
def test_an_exceeded_quota_is_reported_with_openstacks_message() -> None:
    project = ask("next(n.ports()).project_id")
    try:
        used = ask(f"len(list(n.ports(project_id={project!r})))", "lab-admin")
        ask(f"n.update_quota({project!r}, port={used}).id", "lab-admin")
        said = refused("tasks/cloud.py", *ON, "--data", "vip=10.0.0.68")
        assert "Quota exceeded" in said
        assert "ask the cloud's administrator" in said
    finally:
        ask(f"n.delete_quota({project!r})", "lab-admin")


@pytest.mark.long
def test_a_router_without_a_gateway_is_reported_with_openstacks_message() -> None:
    before = ask("[(r.id, r.external_gateway_info['network_id']) for r in n.routers()]", "lab-other")
    ((router, external),) = before
    ask(f"n.update_router({router!r}, external_gateway_info={{}}).id", "lab-other")
    try:
        said = refused("tasks/cloud.py", *OTHER)
        assert "not reachable from subnet" in said
        assert "give the router" in said
    finally:
        ask(f"n.update_router({router!r}, external_gateway_info={{'network_id': {external!r}}}).id", "lab-other")
    converge("tasks/cloud.py", *OTHER)
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *OTHER)


@pytest.mark.usefixtures("associated")
@pytest.mark.long
def test_openstack_step_fails_when_neutron_stops_midway_and_the_next_run_completes_it() -> None:
    converge("tasks/reset.py", "--data", "confirm=hacloud", "--data", "layer=cloud", *ON)
    run = start("tasks/cloud.py", *ON, "-y")
    nodes.eventually(lambda: VIP in ports(), 30, "the port is there", pause=0)
    lab("ssh", "cloud", "systemctl kill -s KILL neutron-api; systemctl stop neutron-api")
    out, err = run.communicate(timeout=scale_timeout(120))
    assert run.returncode == 1, out + err
    assert "cloud 'lab'" in out + err
    lab("ssh", "cloud", "systemctl start neutron-api")
    nodes.eventually(_answers, 90, "Neutron")
    converge("tasks/cloud.py", *ON)
    assert allowed() == set(ADDRESSES)
    assert floating()[FLOATING_IP] == VIP
    assert converge("tasks/cloud.py", *ON).converged


def _answers() -> bool:
    """Whether Neutron answers a question that needs a login; the first ones after its start it refuses."""
    try:
        return bool(ask("[network.id for network in n.networks()]"))
    except AssertionError:
        return False
