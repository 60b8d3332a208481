"""Fencing with the real fence_ipmilan, against the lab's IPMI controllers. The tests build on each other."""

import json
import re
import shlex
from collections.abc import Iterator

import pytest

from lab import bmc, topology
from tests.lab import nodes
from tests.lab.restorepoints import CONFIRM
from tests.lab.states import Machines
from tests.lab.topologies import deploy_in_topology
from webha.fencing.devices import FenceDevice, list_agent_packages
from webha.ground.manifest import build_program_command

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
WATCH_STATE = "cat /run/webha-watch/state.json"
IS_ENABLED = "crm_attribute --name stonith-enabled --query --quiet"


@pytest.fixture(scope="module", autouse=True)
def fenced_cluster(machines: Machines) -> Iterator[None]:
    with deploy_in_topology(topology.FENCED, machines):
        yield


def count_power_requests() -> int:
    return sum((bmc.DIRECTORY / "log").read_text().count(f" {verb} nodoha") for verb in ("cut", "boot"))


def find_node_with_vip(names: list[str]) -> str | None:
    return next((name for name in names if nodes.on(name, f"ip -o address show to {nodes.VIP}/32")), None)


def test_second_fencing_deploy_changes_nothing_and_only_root_can_read_the_ipmi_password() -> None:
    run = nodes.converge("deploy.py")
    assert (run.converged, "at risk" in run.text) == (True, False)
    assert nodes.pyinfra("tasks/status.py").code == 0
    assert nodes.on("nodoha", IS_ENABLED) == "true"
    search = "grep -rlF '$bmc' /etc /var/lib/pacemaker /var/log /run/webha | xargs stat -c '%a %h %U' | sort -u"
    assert set(nodes.everywhere(search).values()) == {"700 1 root"}


def test_fence_agents_accept_the_documented_example_options_and_try_to_connect() -> None:
    node = "nodoha3"
    debian = int(nodes.on(node, ". /etc/os-release; echo $VERSION_ID"))
    closed_port = {"ip": "127.0.0.1", "ipport": "1"}
    replacements = {"auth_url": "https://127.0.0.1:1/v3", "identity_file": "/etc/hostname"}
    examples = re.findall(r'\| `(\{"agent".*?\})`', (nodes.ROOT / "docs/fencing.md").read_text())
    assert examples
    nodes.on(node, "apt-get -q update")
    for options in map(json.loads, examples):
        agent = options.pop("agent")
        packages = " ".join(list_agent_packages([FenceDevice(node, agent, options)], debian))
        nodes.on(node, f"DEBIAN_FRONTEND=noninteractive apt-get -qy install --no-install-recommends {packages}")
        options.update(closed_port if "ip" in options else {})
        options.update({key: value for key, value in replacements.items() if key in options})
        lines = [*(f"{key}={value}" for key, value in options.items()), "password=unused", "action=status"]
        output = nodes.on(node, f"printf '%s\\n' {shlex.join(lines)} | {agent} 2>&1 || :")
        assert "connect" in output.lower(), output
        assert "unknown option" not in output


def test_clean_reboot_of_the_active_node_triggers_no_fencing() -> None:
    active = nodes.find_active_node()
    boot_time = "stat -c %Y /run/webha/corosync.conf"
    before = nodes.on(active, boot_time)
    nodes.on(active, "systemctl reboot", check=False)
    nodes.wait_until(lambda: nodes.on(active, boot_time, check=False) not in ("", before), 120, "it is back")
    nodes.wait_for_healthy_cluster()
    assert count_power_requests() == 0


def test_hung_node_is_fenced_once_and_status_reports_the_fencing() -> None:
    active = nodes.find_active_node()
    others = [name for name in nodes.ADDRESSES if name != active]
    nodes.on(active, "pkill -STOP -x corosync")
    nodes.wait_until(lambda: find_node_with_vip(others) is not None, 60, "another node has the address")
    nodes.wait_until(lambda: f"{active} was fenced" in nodes.on(others[0], WATCH_STATE), 60, "the report")
    nodes.wait_for_healthy_cluster(240)
    assert count_power_requests() == 2
    assert f"{active} was fenced on " in nodes.pyinfra("tasks/status.py").text


def test_permanently_broken_link_between_two_nodes_gets_one_of_them_fenced_once() -> None:
    first, second, witness = nodes.ADDRESSES
    before = count_power_requests()
    # The lab's own packet loss would end when a node boots.
    ends = f"{{ {nodes.ADDRESSES[first]}, {nodes.ADDRESSES[second]} }}"
    chain = f"chain forward {{ type filter hook forward priority 0; ip saddr {ends} ip daddr {ends} drop; }}"
    nodes.lab("run", "nft", f"table bridge fencing-test {{ {chain}; }}")
    try:
        journal = "journalctl -b -u corosync | grep -c 'Corosync waits' || :"
        nodes.wait_until(
            lambda: any(int(nodes.on(name, journal, check=False) or 0) > 4 for name in (first, second)), 150, "it waits"
        )
        assert count_power_requests() == before + 2
        for name, peer in ((first, second), (second, first)):  # either end may be the one that is fenced
            assert f"cannot reach {peer}," in nodes.on(name, build_program_command("join-check"), check=False)
        assert nodes.on(witness, "crm_node -q") == "1"
    finally:
        nodes.lab("run", "nft", "delete table bridge fencing-test")
    nodes.wait_for_healthy_cluster(240)
    assert count_power_requests() == before + 2


def test_failover_still_completes_with_a_slow_fence_device() -> None:
    active = nodes.find_active_node()
    others = [name for name in nodes.ADDRESSES if name != active]
    (bmc.DIRECTORY / f"{active}.delay").write_text("3")
    nodes.on(active, "pkill -STOP -x corosync")
    print(f"moved after {nodes.wait_until(lambda: find_node_with_vip(others) is not None, 180, 'the failover'):.0f} s")
    (bmc.DIRECTORY / f"{active}.delay").unlink()
    nodes.wait_for_healthy_cluster(240)


def test_failover_waits_for_manual_confirmation_if_a_node_and_its_fence_device_both_fail() -> None:
    active = nodes.find_active_node()
    others = [name for name in nodes.ADDRESSES if name != active]
    (bmc.DIRECTORY / f"{active}.dead").touch()
    nodes.lab("cut", active)
    nodes.wait_until(lambda: "could not be fenced" in nodes.on(others[0], WATCH_STATE), 120, "the report")
    assert f"stonith_admin --confirm {active}" in nodes.pyinfra("tasks/status.py").text
    assert find_node_with_vip(others) is None
    nodes.on(others[0], f"stonith_admin --confirm {active}")
    nodes.wait_until(lambda: find_node_with_vip(others) is not None, 120, "another node has the address")
    device_problem = f"the fence device webha-fence-{active} does not work"
    nodes.wait_until(lambda: device_problem in nodes.on(others[0], WATCH_STATE), 180, "the device is reported")
    (bmc.DIRECTORY / f"{active}.dead").unlink()
    nodes.on(others[0], "crm resource cleanup")  # as docs/fencing.md says; Pacemaker keeps the failure for minutes
    nodes.lab("boot", active)
    nodes.wait_for_healthy_cluster(240)
    nodes.wait_until(lambda: nodes.pyinfra("tasks/status.py").code == 0, 120, "the status is healthy")


def test_wrong_fence_device_password_is_refused_and_the_working_one_is_kept() -> None:
    read_scripts = "cd /etc/webha/fencing; sha256sum $(ls -A)"
    before = nodes.everywhere(read_scripts)
    assert "cannot be used from this node" in nodes.expect_refusal("tasks/fencing.py", WEBHA_FENCE_PASSWORD="wrong")
    assert nodes.everywhere(read_scripts) == before
    run = nodes.converge("tasks/fencing.py")
    assert run.converged, run.changed


def test_fencing_can_be_turned_off_and_turning_it_on_with_a_wrong_fence_password_is_refused() -> None:
    nodes.converge("tasks/fencing.py", "--data", "fencing={}")
    assert nodes.on("nodoha", f"{IS_ENABLED}; cibadmin -Q -o resources | grep -c webha-fence || :") == "false\n0"
    assert set(nodes.everywhere("ls /etc/webha | grep fencing || :").values()) == {""}
    message = nodes.expect_refusal("tasks/fencing.py", WEBHA_FENCE_PASSWORD="wrong")
    print(message[-700:])
    assert "cannot be used from this node: check the setting fencing and secrets/fence_password" in message
    assert nodes.on("nodoha", IS_ENABLED) == "false"
    nodes.converge("tasks/fencing.py")
    assert nodes.on("nodoha", IS_ENABLED) == "true"


def test_rolling_upgrade_with_reboots_triggers_no_fencing() -> None:
    before = count_power_requests()
    nodes.converge("tasks/upgrade.py", "--data", "reboot=True")
    assert count_power_requests() == before


def test_single_node_recovery_powers_off_the_lost_nodes_and_adding_new_nodes_turns_fencing_back_on() -> None:
    (bmc.DIRECTORY / "nodoha3.dead").touch()
    (bmc.DIRECTORY / "nodoha2.dead").touch()  # or Pacemaker could reboot it before it loses quorum
    nodes.lab("isolate", "nodoha2")
    nodes.lab("cut", "nodoha3")
    nodes.wait_until(lambda: nodes.on("nodoha", "crm_node -q", check=False) == "0", 60, "the loss of quorum")
    nodes.wait_until(lambda: "non-Primary" in nodes.on("nodoha", 'mariadb -e "SHOW STATUS"'), 60, "Galera notices")
    (bmc.DIRECTORY / "nodoha2.dead").unlink()
    assert "nodoha3 could not be fenced. Make sure that it is off" in nodes.expect_refusal("tasks/recover.py", *CONFIRM)
    nodes.converge("tasks/recover.py", *CONFIRM, "--data", "off=nodoha3")
    (bmc.DIRECTORY / "nodoha3.dead").unlink()
    assert [(bmc.DIRECTORY / f"{name}.power").read_text() for name in nodes.ADDRESSES] == ["1", "0", "0"]
    before = count_power_requests()
    for name in ("nodoha2", "nodoha3"):
        nodes.lab("renew", name)
    nodes.converge("tasks/nodes.py")
    assert (nodes.on("nodoha", IS_ENABLED), count_power_requests()) == ("true", before)
    assert nodes.pyinfra("tasks/status.py").code == 0
