"""A new ``webha init`` folder on OpenStack, with the rights of a project's member."""

import re
import subprocess
from pathlib import Path

import pytest

from lab import access, network
from lab.layout import run_command
from lab.patience import scale_timeout
from tests.lab import nodes, tenant
from tests.lab.states import Machines
from webha.settings.folder import create_project_folder

pytestmark = [pytest.mark.needs("bare"), pytest.mark.spoils, pytest.mark.long]
READ_TRUSTED_HOSTS = f"""cd {nodes.DOCROOT}; php -r '$app_root = getcwd(); $site_path = "sites/default";
require "$site_path/settings.php"; echo implode(" ", $settings["trusted_host_patterns"]);'"""


def run_pyinfra(folder: Path, *arguments: str) -> str:
    command = network.build_hub_command("pyinfra", "inventory.py", *arguments, "-y", *tenant.CLOUD_OPTIONS)
    result = subprocess.run(
        command,
        cwd=folder,
        env=access.build_environment(),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=scale_timeout(1200),
        check=False,
    )
    return f"{result.stdout}{result.stderr}exit code {result.returncode}"


def test_deploy_from_a_new_project_folder_allocates_a_floating_ip_that_serves_the_site(
    machines: Machines, tmp_path: Path
) -> None:
    nodes.lab("up", "--cloud", timeout=900)
    tenant.query_neutron("[n.delete_ip(ip.id) for ip in n.ips()]")
    create_project_folder(tmp_path)
    nodes.disable_update_checks(tmp_path)
    try:
        output = run_pyinfra(tmp_path, "deploy.py")
        assert output.endswith("exit code 0"), output[-3000:]
        (address,) = tenant.list_floating_ips()
        assert f"The floating IP is {address}" in output
        nodes.lab("forward")
        curl = ("ip", "netns", "exec", network.CLIENT_NAMESPACE, "curl", "-s", "-m", "60", f"http://{address}/")
        assert "<title>" in run_command(*curl)
        for patterns in nodes.everywhere(READ_TRUSTED_HOSTS).values():  # the stand-in for Drupal accepts any host
            assert f"^{re.escape(address)}$" in patterns.split()
        assert '"success": 0' in run_pyinfra(tmp_path, "deploy.py", "--json").partition('"totals"')[2]
        refusal = run_pyinfra(tmp_path, "tasks/cloud.py", "--data", f"floating_ip={tenant.FLOATING_IP}")
        assert "set floating_ip = None" in refusal, refusal[-2000:]
        assert tenant.list_floating_ips() == {address: nodes.VIP}
    finally:
        machines.spoil(failed=True)
