"""A wheel installed in a new folder: its deploy produces the same cluster as the repository's."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.lab.nodes import ROOT, VIP, lab
from tests.unit.settings.test_data_rendered import DEFAULTS

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]


@pytest.fixture(scope="module")
def project_folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder from ``webha init``, with the lab's secrets, next to a clean environment with the wheel."""
    directory = tmp_path_factory.mktemp("wheel")
    run_command(sys.executable, "-m", "pip", "wheel", "-q", "--no-deps", "-w", str(directory), str(ROOT))
    run_command(sys.executable, "-m", "venv", str(directory / "venv"))
    run_command(str(directory / "venv/bin/pip"), "install", "-q", *map(str, directory.glob("*.whl")))
    run_command(str(directory / "venv/bin/webha"), "init", str(directory / "own"))
    with (directory / "own/group_data/all.py").open("a") as settings:  # replace the placeholders with the lab's values
        keys = ("domain", "server_name", "floating_ip", "update_checks")
        settings.writelines(f"{key} = {DEFAULTS[key]!r}\n" for key in keys)
    (directory / "own/secrets").symlink_to(ROOT / "secrets")
    return directory / "own"


def run_command(*arguments: str, cwd: Path = ROOT, check: bool = True) -> subprocess.CompletedProcess[str]:
    result = subprocess.run(arguments, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


def run_pyinfra(project_folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return run_command(
        str(ROOT / "script/lab"),
        "run",
        str(project_folder.parent / "venv/bin/pyinfra"),
        "inventory.py",
        *arguments,
        cwd=project_folder,
    )


def test_deploy_run_from_the_installed_python_wheel_changes_nothing_on_an_already_deployed_cluster(
    project_folder: Path,
) -> None:
    totals = json.loads(run_pyinfra(project_folder, "deploy.py", "-y", "--json").stdout)["results"]["totals"]
    assert (totals["success"], totals["error"]) == (0, 0)
    assert totals["no_change"] > 0


def test_status_run_from_an_installed_wheel_reports_a_healthy_cluster(project_folder: Path) -> None:
    assert "vip      healthy" in run_pyinfra(project_folder, "tasks/status.py").stdout


def test_setting_added_to_a_project_created_by_webha_init_is_applied_to_the_cluster(project_folder: Path) -> None:
    """The setting is applied, checked, and reverted by a run without it."""
    data = project_folder / "group_data/all.py"
    before = data.read_text()
    data.write_text(f"{before}vip_monitor_interval = '33s'\n")
    try:
        run_pyinfra(project_folder, "tasks/vip.py", "-y")
        assert "monitor interval=33s" in lab("ssh", "nodoha", "crm configure show HA_VIP").replace("\\\n", " ")
    finally:
        data.write_text(before)
        run_pyinfra(project_folder, "tasks/vip.py", "-y")
    assert "<title>" in lab("run", "curl", "-s", "-m", "30", f"http://{VIP}/")


# A user's own deploy: another group name, a non-root login, and sudo given only to the operations.
CUSTOM_DEPLOY_FILES = {
    "inventory.py": """
web = [(name, {"ssh_hostname": address, "ssh_user": "debian", "ssh_key": KEY, "ssh_known_hosts_file": HOSTS,
        "nodes_group": "web", "domain": "lan", "vip": "10.0.0.250", "vip_netmask": 24})
       for name, address in (("nodoha", "10.0.0.133"), ("nodoha2", "10.0.0.134"), ("nodoha3", "10.0.0.135"))]
""",
    "volume.py": """
from webha.gluster import operations as gluster
from webha.run import context

names = [one.name for one in context.start_run()]
gluster.volume(name="Their volume", volume="fs_ha", nodes=names, brick="/gluster", root="/var/www/html/drupal", options={},
               _sudo=True, _if=context.is_first_node)
""",  # noqa: E501
    "fails.py": """
from pyinfra.operations import server
from webha.run import context

context.start_run()
server.shell(name="One fails", commands=["[ $(hostname) != nodoha2 ]"])
server.shell(name="The others go on", commands=["touch /tmp/webha-went-on"])
""",
}


@pytest.fixture
def custom_folder(project_folder: Path) -> Path:
    folder = project_folder.parent / "theirs"
    folder.mkdir(exist_ok=True)
    values = run_command(
        str(ROOT / "script/lab"), "run", "sh", "-c", "echo $WEBHA_SSH_KEY $WEBHA_SSH_KNOWN_HOSTS"
    ).stdout.split()
    for name, text in CUSTOM_DEPLOY_FILES.items():
        filled = text.replace("KEY", repr(values[0])).replace("HOSTS", repr(values[1]))
        (folder / name).write_text(filled if name == "inventory.py" else text)
    return folder


def run_custom_deploy(project_folder: Path, custom_folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = (
        str(ROOT / "script/lab"),
        "run",
        str(project_folder.parent / "venv/bin/pyinfra"),
        "inventory.py",
        *arguments,
    )
    return run_command(*command, cwd=custom_folder, check=False)


def test_webha_operation_in_a_users_own_deploy_script_uses_its_sudo_option_on_all_nodes(
    project_folder: Path, custom_folder: Path
) -> None:
    result = run_custom_deploy(project_folder, custom_folder, "volume.py", "-y", "--json")
    totals = json.loads(result.stdout)["results"]["totals"]
    assert (totals["success"], totals["error"], totals["no_change"]) == (0, 0, 3), result.stdout + result.stderr


def test_failure_on_one_node_stops_a_users_own_deploy_script_even_without_a_pyinfra_config_py(
    project_folder: Path, custom_folder: Path
) -> None:
    assert not (custom_folder / "config.py").exists()
    result = run_custom_deploy(project_folder, custom_folder, "fails.py", "-y")
    assert result.returncode == 1, result.stdout + result.stderr
    assert lab("ssh", "nodoha", "ls /tmp/webha-went-on 2>/dev/null || true") == ""


def test_installing_the_wheel_does_not_install_the_optional_openstacksdk(project_folder: Path) -> None:
    listed = run_command(str(project_folder.parent / "venv/bin/pip"), "list", "--format=freeze").stdout
    assert "pyinfra-webha" in listed
    assert "openstacksdk" not in listed, "the cloud step alone needs it: an extra"
