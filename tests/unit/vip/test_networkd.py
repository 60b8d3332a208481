"""systemd-networkd must keep the virtual IP, although it did not configure that address."""

import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from webha.ground import probe
from webha.ground.problem import list_messages
from webha.ground.render import render
from webha.machine import networkd
from webha.machine.decisions import find_networkd_vip_problems
from webha.machine.facts import Files, Machine
from webha.machine.networkd import Link
from webha.machine.state import FileState
from webha.vip.facts import VipLink
from webha.vip.manifest import FAILOVER_SERVICES, PREFIX_LENGTH
from webha.vip.operations import support_files

from ..captured_facts import read_capture
from ..stubs import execute_operation, fake_program, get_stdin

VIP = "10.0.0.250"
NETPLAN_FILE = "/run/systemd/network/10-netplan-eth0.network"
DROP_IN = "/etc/systemd/network/10-netplan-eth0.network.d/webha.conf"
ABSENT = FileState(None, None, None)


def install_support_files(link):
    return execute_operation(
        support_files, VIP, [], render("vip/networkd.conf.j2"), facts={VipLink: link, Files: {DROP_IN: ABSENT}}
    )


def run_in_folder(folder, command, stdin=""):
    """Run ``command`` with ``folder`` in place of /etc/systemd/network."""
    command = command.replace("/etc/systemd/network", str(folder))
    return subprocess.run(["sh", "-c", command], input=stdin, capture_output=True, text=True, check=False)


def test_networkd_drop_in_for_the_virtual_ip_is_installed_if_networkd_manages_the_link():
    assert install_support_files(Link("eth0", NETPLAN_FILE)).text.endswith(f" {DROP_IN} 644 root:root")


def test_networkd_drop_in_is_skipped_if_networkd_does_not_run_the_link_and_refused_if_that_is_unknown():
    assert install_support_files(Link("eth0")).idle
    assert "cannot tell" in install_support_files(None).refused


needs_namespaces = pytest.mark.skipif(
    subprocess.run(["unshare", "--net", "--mount", "true"], capture_output=True, check=False).returncode != 0,
    reason="needs root, and not that of an ordinary container: it makes name spaces",
)


@needs_namespaces
@pytest.mark.skipif(not Path("/lib/systemd/systemd-networkd").exists(), reason="needs this machine's systemd-networkd")
@pytest.mark.parametrize(
    ("link", "after"), [(Link("eth0"), "10.0.0.133/24"), (Link("eth0", NETPLAN_FILE), "10.0.0.133/24 10.0.0.250/32")]
)
def test_virtual_ip_survives_a_networkd_restart_only_with_the_deployed_drop_in(tmp_path, link, after):
    for command in install_support_files(link).commands:
        assert run_in_folder(tmp_path, command.get_raw_value(), get_stdin(command)).returncode == 0
    tmp_path.chmod(0o755)  # networkd is no longer root when it reads
    script = Path(__file__).with_name("networkd_restarted.sh")
    result = subprocess.run(["sh", script, tmp_path], capture_output=True, text=True, check=False, timeout=60)
    assert result.stdout.splitlines() == ["10.0.0.133/24 10.0.0.250/32", after], result.stderr


@needs_namespaces
@pytest.mark.parametrize(("prefix", "source_address"), [("24", VIP), (PREFIX_LENGTH, "10.0.0.133")])
def test_32_bit_prefix_keeps_the_virtual_ip_from_becoming_the_source_address_after_a_link_flap(prefix, source_address):
    link = f"""
        ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up
        sysctl -qw net.ipv4.conf.eth0.promote_secondaries=1 # as networkd does on each of its links
        ip address add 10.0.0.133/24 dev eth0; ip address add {VIP}/{prefix} dev eth0
        ip address del 10.0.0.133/24 dev eth0; ip address add 10.0.0.133/24 dev eth0
        ip -4 route get 10.0.0.134"""
    result = subprocess.run(["unshare", "--net", "sh", "-ec", link], capture_output=True, text=True, check=False)
    assert f" src {source_address} " in result.stdout, result.stderr


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Fake a node that runs networkd, does not have the virtual IP, and routes to it through eth0."""
    fake_program(tmp_path / "bin", "ip", 'case "$*" in *route*) echo "10.0.0.250 dev eth0 src 10.0.0.133 uid 0";; esac')
    fake_program(tmp_path / "bin", "systemctl", "true")
    link_json = f'{{"Index":2,"Name":"eth0","AdministrativeState":"configured","NetworkFile":"{NETPLAN_FILE}"}}'
    fake_program(tmp_path / "bin", "networkctl", f"echo '{link_json}'")
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    return tmp_path


def read_link(folder):
    answers = probe.parse_answers(run_in_folder(folder, VipLink().command(VIP)).stdout.splitlines())
    return networkd.parse_link(
        {
            name: probe.Answer(answer.text.replace(str(folder), "/etc/systemd/network"), answer.status)
            for name, answer in answers.items()
        }
    )


def test_vip_interface_query_reports_the_networkd_file_and_whether_the_deploys_drop_in_exists(node):
    assert read_link(node) == Link("eth0", NETPLAN_FILE, kept=False)
    assert read_link(node).can_drop_address
    (node / "10-netplan-eth0.network.d").mkdir()
    (node / "10-netplan-eth0.network.d/webha.conf").touch()
    assert read_link(node) == Link("eth0", NETPLAN_FILE, kept=True)
    assert not read_link(node).can_drop_address


def test_vip_interface_query_prefers_the_interface_that_has_the_address_to_the_one_that_routes_to_it(node):
    fake_program(
        node / "bin", "ip", 'case "$*" in *address*) echo "4: br0    inet 10.0.0.250/32 scope global br0";; esac'
    )
    assert read_link(node).device == "br0"


def test_vip_interface_query_reports_no_network_file_if_networkd_does_not_manage_the_interface(node):
    fake_program(node / "bin", "networkctl", 'echo \'{"Name":"eth0","AdministrativeState":"unmanaged"}\'')
    assert read_link(node) == Link("eth0")
    fake_program(node / "bin", "systemctl", "exit 3")
    fake_program(node / "bin", "networkctl", "exit 1")
    assert read_link(node) == Link("eth0")


def test_networkctl_failure_makes_only_the_vip_interface_unknown_and_other_machine_data_is_kept(node):
    fake_program(node / "bin", "networkctl", "exit 1")
    assert read_link(node) is None
    machine = Machine().process(
        read_capture("trixie", "machine").replace("@@webha-end device 0", "@@webha-end device 1").splitlines()
    )
    assert machine.ram_mb
    assert machine.vip_link is None


def test_node_whose_networkd_link_lacks_the_virtual_ip_drop_in_is_reported():
    """This happens, for example, when netplan renames its file."""
    machine = Machine().process(read_capture("trixie", "machine").splitlines())
    links = {"a": None, "b": Link("eth0"), "c": Link("eth0", NETPLAN_FILE), "d": Link("eth0", NETPLAN_FILE, kept=True)}
    machines = {name: replace(machine, vip_link=link) for name, link in links.items()}
    (problem,) = list_messages(find_networkd_vip_problems({**machines, "e": None}, VIP))
    assert problem.startswith("c: systemd-networkd takes 10.0.0.250 off eth0 whenever it is restarted")


def test_reset_removes_the_networkd_drop_in_written_by_the_deploy_and_keeps_the_admins_own(node):
    managed, foreign = node / "10-netplan-eth0.network.d", node / "20-lan.network.d"
    for folder, content in ((managed, "# Written by pyinfra-webha.\n"), (foreign, "# Mine\n")):
        folder.mkdir()
        (folder / "webha.conf").write_text(content)
    fake_program(node / "bin", "attrd_updater", "true")
    assert run_in_folder(node, FAILOVER_SERVICES.stop).returncode == 0
    assert not managed.exists()
    assert (foreign / "webha.conf").exists()
