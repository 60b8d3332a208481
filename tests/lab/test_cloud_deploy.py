"""A complete deploy with the OpenStack step.

This has its own module because loading a saved cluster also resets the lab's cloud.
"""

import subprocess

import pytest

from lab.layout import run_command
from tests.lab.nodes import VIP, converge, lab, on
from tests.lab.states import Machines
from tests.lab.tenant import CLOUD_OPTIONS, FLOATING_IP

pytestmark = [
    pytest.mark.needs("deployed"),
    pytest.mark.spoils,
    pytest.mark.usefixtures("cloud"),
    pytest.mark.any_release,
]


def test_site_is_served_at_the_openstack_floating_ip_after_a_deploy() -> None:
    converge("deploy.py", *CLOUD_OPTIONS)
    lab("forward")
    fetched = subprocess.run(
        ["ip", "netns", "exec", "client", "curl", "-s", "-m", "20", f"http://{FLOATING_IP}/"],
        capture_output=True, text=True, check=True,
    )  # fmt: skip
    assert "<title>" in fetched.stdout
    listed = lab("run", "openstack", "--os-cloud", "lab", "floating", "ip", "list", "-f", "value")
    assert f"{FLOATING_IP} {VIP}" in listed


def test_resetting_the_test_cluster_also_replaces_its_openstack_container(machines: Machines) -> None:
    read_boot_id = "cat /proc/sys/kernel/random/boot_id"
    boot_id = on("cloud", read_boot_id)
    machines.state = None
    lab("reset")
    assert on("cloud", read_boot_id) != boot_id
    assert run_command("pgrep", "-fc", "lab[.]keeper cloud$").strip() == "1"
