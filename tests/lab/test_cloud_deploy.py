"""A cluster on instances of the lab's OpenStack, whose packets pass Neutron's OVN. ``-rP`` shows the gaps.

The tests follow each other on one cluster: first as docs/openstack.md sets it up, then with only SSH allowed.
"""

import re
from collections.abc import Iterator

import pytest

from lab.layout import run_command
from tests.lab import nodes
from tests.lab.instances import MACHINES, Project, fetch_page, find_floating_ip, run_shell, watch_site
from tests.lab.nodes import VIP
from tests.lab.states import Machines
from tests.lab.tenant import list_floating_ips, query_neutron

pytestmark = [pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long, pytest.mark.very_long]
READ_TRUSTED_HOSTS = f"""cd {nodes.DOCROOT}; php -r '$app_root = getcwd(); $site_path = "sites/default";
require "$site_path/settings.php"; echo implode(" ", $settings["trusted_host_patterns"]);'"""
SCAN_PORTS = """import asyncio, sys
async def is_open(port):
    try:
        await asyncio.wait_for(asyncio.open_connection(sys.argv[1], port), 2)
        print(port)
    except OSError:
        pass
async def scan(ports):
    for start in range(0, len(ports), 500):
        await asyncio.gather(*map(is_open, ports[start:start + 500]))
asyncio.run(scan([*range(1, 1025), *map(int, sys.argv[2:])]))"""
NEW_VIP = "10.0.0.251"


@pytest.fixture(scope="class")
def project(
    request: pytest.FixtureRequest, machines: Machines, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Project]:
    machines.state = None
    yield Project.create(tmp_path_factory.mktemp("cloud") / "cluster", only_ssh=request.cls.only_ssh)
    read_boot_id = "cat /proc/sys/kernel/random/boot_id"
    boot_id = nodes.on("cloud", read_boot_id)
    nodes.lab("reset", timeout=900)
    assert nodes.on("cloud", read_boot_id) != boot_id, "a reset must also replace the cloud"
    assert run_command("pgrep", "-fc", "lab[.]keeper cloud$").strip() == "1"


def list_paired_ports(vip: str) -> set[str]:
    pairs = query_neutron("{p.name: [pair['ip_address'] for pair in p.allowed_address_pairs] for p in n.ports()}")
    return {name for name, addresses in pairs.items() if vip in addresses}


class Deployment:
    only_ssh: bool

    def test_deploy_serves_the_site_at_a_floating_ip_and_a_second_run_changes_nothing(self, project: Project) -> None:
        assert project.deploy()
        address, log = find_floating_ip(VIP), (project.folder / "log").read_text()
        assert f"The floating IP is {address}" in log
        assert "could NOT be checked" not in log
        assert "<title>" in fetch_page(address)
        for patterns in nodes.everywhere(READ_TRUSTED_HOSTS).values():  # the stand-in for Drupal accepts any host
            assert f"^{re.escape(address)}$" in patterns.split()
        assert project.deploy() == 0

    def test_any_node_can_be_the_first_active_one(self, project: Project) -> None:
        """The inventory's first node checks the page. Pacemaker prefers web1, which takes each place in turn."""
        for order in ((2, 3, 1), (3, 1, 2)):
            project.run("webha reset -y --confirm hacloud --layer vip")
            run_shell("openstack port delete vip-hacloud")
            run_shell("for n in 1 2 3; do openstack port set --no-allowed-address web$n; done")
            nodes.everywhere("ip neighbour flush all")
            project.set_inventory(*order)
            project.deploy()
            assert project.find_active_node() == "web1"
            assert "<title>" in fetch_page(find_floating_ip(VIP))

    def test_only_ssh_and_the_web_ports_answer_from_outside(self, project: Project) -> None:
        listening = nodes.on(MACHINES[project.find_active_node()], "ss -Hltn | awk '{print $4}' | sed 's/.*://'")
        for address, expected in ((VIP, {"22", "80", "443"}), ("10.0.0.12", {"22"})):
            answers = nodes.lab("run", "python", "-c", SCAN_PORTS, find_floating_ip(address), *listening.split())
            assert set(answers.split()) == expected


class TestAsInTheManual(Deployment):
    only_ssh = False

    def test_status_notices_a_missing_pair_and_a_detached_floating_ip(self, project: Project) -> None:
        address = find_floating_ip(VIP)
        run_shell(f"openstack port set --no-allowed-address web3; openstack floating ip unset --port {address}")
        output = " ".join(project.run("webha status", code=1).split())
        assert f"the OpenStack port of web3 does not allow {VIP}" in output
        assert f"no floating IP is associated with {VIP}" in output
        assert "no floating IP" not in project.run("OS_CLIENT_CONFIG_FILE=/nonexistent webha status")
        project.run("webha deploy -y --step cloud; webha status")
        assert "<title>" in fetch_page(address)

    def test_deploy_tells_a_control_machine_without_a_route_from_a_closed_security_group(
        self, project: Project
    ) -> None:
        route = f"unreachable {find_floating_ip(VIP)}"
        without_route = f"ip route add {route}; trap 'ip route del {route}' EXIT;"
        step = "pyinfra inventory.py tasks/vip.py -y"
        assert "this machine does not reach the floating IPs" in project.run(f"{without_route} {step}")
        group = query_neutron("n.find_security_group('web').id")
        rules = f"n.security_group_rules(security_group_id={group!r})"
        query_neutron(f"[n.delete_security_group_rule(rule) for rule in {rules} if rule.port_range_min == 443]")
        for prefix in ("", without_route):
            assert "does not admit TCP port 443" in project.run(f"{prefix} {step}", code=1)
        command = "openstack security group rule create web --protocol tcp --dst-port 443"
        assert command in " ".join(project.run("webha status", code=1).split())
        run_shell(f"{command} --remote-ip 192.0.2.0/24")
        assert "admit only some addresses" in project.run(f"{step}; webha status")
        run_shell(command)


class TestWithOnlySsh(Deployment):
    only_ssh = True

    def test_floating_ip_follows_a_switchover_and_a_changed_vip(self, project: Project) -> None:
        address = find_floating_ip(VIP)
        with watch_site("switchover", address):
            project.run("webha maintenance web1 -y; webha back web1 -y")
        assert project.find_active_node() != "web1"
        project.set_values(vip=NEW_VIP)
        with watch_site("changed vip", address):
            project.deploy()
        assert find_floating_ip(NEW_VIP) == address
        assert (list_paired_ports(VIP), list_paired_ports(NEW_VIP)) == (set(), {"web1", "web2", "web3"})

    def test_floating_ip_follows_a_power_cut_and_reaches_the_replacement(self, project: Project) -> None:
        address, active = find_floating_ip(NEW_VIP), project.find_active_node(NEW_VIP)
        with watch_site("power cut", address):
            nodes.lab("cut", MACHINES[active])
        project.create_instance(int(active[-1]))
        project.set_inventory(1, 2, 3)
        with watch_site("replace", address):
            project.run(f"webha replace {active} -y")
            project.activate(active, NEW_VIP)

    def test_floating_ip_reaches_added_nodes_and_removed_ones_lose_their_pair(self, project: Project) -> None:
        address = find_floating_ip(NEW_VIP)
        for number in (4, 5):
            project.create_instance(number)
        project.set_inventory(1, 2, 3, 4, 5)
        with watch_site("five nodes", address):
            project.run("webha nodes -y")
            project.activate("web5", NEW_VIP)
        project.activate("web1", NEW_VIP)
        nodes.lab("cut", MACHINES["web4"], MACHINES["web5"])
        project.set_inventory(1, 2, 3)
        with watch_site("three nodes", address):
            project.run("webha nodes -y")
        assert list_paired_ports(NEW_VIP) == {"web1", "web2", "web3"}

    def test_reset_saves_the_site_before_it_removes_the_security_group(self, project: Project) -> None:
        address = find_floating_ip(NEW_VIP)
        assert "The erased data is saved" in project.run("webha reset -y --confirm hacloud")
        assert address not in list_floating_ips()
        assert list_paired_ports(NEW_VIP) == set()
        assert query_neutron("[g.id for g in n.security_groups(name='webha')]") == []
