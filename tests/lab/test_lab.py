"""The commands of script/lab. These tests take the machine's lab down and up."""

import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab import disk
from lab.cgroup import Cgroup
from lab.patience import scale_timeout, wait_for_condition
from tests.faults.node_commands import BY_NAME

ROOT = Path(__file__).parents[2]
LAB = ROOT / "script" / "lab"
NODES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134", "nodoha3": "10.0.0.135"}


def lab(*arguments: str, check: bool = True, timeout: float = 180) -> subprocess.CompletedProcess[str]:
    result = subprocess.run(
        [str(LAB), *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=scale_timeout(timeout),
        check=False,
    )
    assert not check or result.returncode == 0, f"script/lab {' '.join(arguments)}: {result.stdout}{result.stderr}"
    return result


def on(node: str, command: str) -> str:
    return lab("ssh", node, command).stdout.strip()


def can_ping(node: str, address: str, tries: int = 1) -> bool:
    return lab("ssh", node, f"ping -c {tries} -W 1 {address}", check=False).returncode == 0


def read_boot_id(node: str) -> str:
    return lab("ssh", node, "cat /proc/sys/kernel/random/boot_id", check=False).stdout.strip()


def list_leftovers() -> dict[str, list[str]]:
    """Return all lab resources that still exist on the host."""
    mounts = Path("/proc/self/mounts").read_text().splitlines()
    resources = {
        "namespaces": [str(path) for name in ("webha-lab", *NODES) if (path := Path("/run/netns", name)).exists()],
        "mounts": [line for line in mounts if "webha-lab" in line or "nspawn" in line],
        "loops": [
            line for line in subprocess.check_output(["losetup", "-a"], text=True).split() if "webha-lab" in line
        ],
        "groups": [str(path) for path in Path("/sys/fs/cgroup").glob("**/webha-lab")],
        "disks": [str(path) for path in Path("/var/lib/webha-lab").glob("nodes/*")],
        "run": [str(path) for path in (Path("/run/webha-lab"), Path("/etc/netns/webha-lab")) if path.exists()],
        "links": [
            line for line in subprocess.check_output(["ip", "-o", "link"], text=True).split() if "nodoha" in line
        ],
    }
    return {kind: items for kind, items in resources.items() if items}


@pytest.fixture(autouse=True, scope="module")
def _ready() -> Iterator[None]:
    """The first `up` on a machine builds the base image, which must not count against a test's timeout."""
    lab("up", "--variant", "plain", timeout=600)
    lab("reset")
    yield
    lab("up")


def test_starting_the_test_cluster_prints_the_site_url_and_does_not_hang_when_piped():
    result = subprocess.run(
        ["sh", "-c", f"{LAB} up | cat"], capture_output=True, text=True, timeout=scale_timeout(30), check=True
    )
    assert "http://localhost:" in result.stdout
    assert lab("status").stdout == result.stdout


@pytest.mark.parametrize("node", NODES)
def test_new_test_cluster_node_boots_with_the_expected_hostname_and_ip_address(node):
    facts = on(
        node, "systemctl is-system-running; hostname; hostname -f; cat /etc/hosts; dpkg --audit; systemctl --failed -q"
    )
    assert facts.splitlines()[:4] == ["running", node, f"{node}.gonzalonazareno.com", "127.0.0.1 localhost"]
    assert f"127.0.1.1 {node}.gonzalonazareno.com {node}" in facts
    assert NODES[node] in on(node, "ip -br address show eth0")


def test_nodes_of_the_test_cluster_have_distinct_machine_ids():
    assert len({on(node, "cat /etc/machine-id") for node in NODES}) == len(NODES)


def test_nodes_of_the_test_cluster_have_no_route_out_of_their_network():
    assert on("nodoha", "ip route show default; ip -6 route show default") == ""
    assert not can_ping("nodoha", "192.0.2.1")
    assert "10.0.0." not in subprocess.check_output(["ip", "-br", "address"], text=True)


def test_http_proxy_of_the_test_cluster_allows_debian_mirrors_and_forbids_other_hosts():
    on("nodoha", "apt-get update -qq && apt-get install -qq --download-only --reinstall hostname")
    curl = ["curl", "-s", "-o", "/dev/null", "-w", "%{http_code}", "-x", "http://10.0.0.1:3142"]
    assert lab("run", *curl, "http://deb.debian.org/debian/dists/trixie/Release").stdout == "200"
    assert lab("run", *curl, "http://localhost/").stdout == "403"


def test_debian_user_on_a_test_cluster_node_has_sudo_and_cannot_log_in_without_an_ssh_key():
    login = (
        'ssh -F none -i "$WEBHA_SSH_KEY" -o UserKnownHostsFile="$WEBHA_SSH_KNOWN_HOSTS" -o BatchMode=yes {} '
        "debian@nodoha2"
    )
    assert lab("run", "sh", "-c", login.format("") + " sudo -n id -u").stdout == "0\n"
    assert lab("run", "sh", "-c", login.format("-o PubkeyAuthentication=no") + " true", check=False).returncode == 255


def test_command_run_in_the_test_cluster_network_gets_the_project_virtualenv_and_returns_its_exit_code(tmp_path):
    script = 'pwd; command -v python; echo "$WEBHA_LAB $PYINFRA_PROGRESS"; getent hosts nodoha3; exit 7'
    result = subprocess.run([LAB, "run", "sh", "-c", script], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == 7
    directory, python, variables, hosts = result.stdout.splitlines()
    assert (directory, python, variables) == (str(tmp_path), str(ROOT / ".venv/bin/python"), "1 off")
    assert hosts.split()[0] == NODES["nodoha3"]


def test_node_of_the_test_cluster_cannot_use_sysrq_or_set_the_host_clock():
    script = (
        "test ! -w /proc/sysrq-trigger; test -c /dev/fuse; sysctl -qw net.ipv4.ip_nonlocal_bind=1; date -s 2001-01-01"
    )
    result = lab("ssh", "nodoha", f"set -e; {script}", check=False)
    assert "cannot set date" in result.stderr


def test_isolating_a_test_cluster_node_makes_it_unreachable_until_it_is_reconnected():
    lab("isolate", "nodoha2")
    assert not can_ping("nodoha", NODES["nodoha2"])
    assert "unplugged" in lab("status").stdout
    lab("rejoin", "nodoha2")
    assert can_ping("nodoha", NODES["nodoha2"], tries=4), "the peer may still be waiting for its last ARP question"


def test_pausing_a_test_cluster_node_freezes_its_processes_until_it_is_resumed_or_power_cycled():
    count = 'systemd-run -q --unit count sh -c "while sleep 0.05; do echo >> /root/count; done"; sleep 0.3'
    on("nodoha2", f"rm -f /root/count; {count}")
    lab("pause", "nodoha2")
    disk = Path("/var/lib/webha-lab/nodes/nodoha2/root/root/count")
    before = disk.stat().st_size
    time.sleep(0.5)
    assert disk.stat().st_size == before > 0
    assert can_ping("nodoha", NODES["nodoha2"]), "its kernel's network lives on, as under a hypervisor it would not"
    assert "paused" in lab("status").stdout
    lab("resume", "nodoha2")
    time.sleep(0.5)
    assert disk.stat().st_size > before
    lab("pause", "nodoha2")
    lab("cut", "nodoha2")
    lab("boot", "nodoha2")
    assert "paused" not in lab("status").stdout


def test_packets_between_test_cluster_nodes_can_be_dropped_in_one_direction_and_allowed_again():
    """The echo request arrives, but its reply does not."""
    count_echoes = "awk '/^Icmp: [0-9]/ {print $10}' /proc/net/snmp"  # InEchos
    assert can_ping("nodoha2", NODES["nodoha"], tries=4)
    lab("drop", "nodoha", "nodoha2")
    before = int(on("nodoha", count_echoes))
    assert not can_ping("nodoha2", NODES["nodoha"])
    assert int(on("nodoha", count_echoes)) == before + 1
    assert can_ping("nodoha3", NODES["nodoha"])
    assert "loses packets" in lab("status").stdout
    lab("undrop", "nodoha")
    assert can_ping("nodoha2", NODES["nodoha"], tries=4)
    lab("drop", "all", "nodoha3")
    assert not can_ping("nodoha", NODES["nodoha3"])
    lab("cut", "nodoha3")
    lab("boot", "nodoha3")
    assert can_ping("nodoha", NODES["nodoha3"], tries=4)


def test_simulated_power_cut_of_a_test_node_keeps_its_disk_and_does_not_close_peers_tcp_connections():
    """The peer's connection must stay open. A kernel that kept running would have closed it."""
    on("nodoha3", "echo kept > /root/kept; ip address add 10.0.0.250/24 dev eth0")
    before = read_boot_id("nodoha3")
    connection = subprocess.Popen(
        [LAB, "run", "bash", "-c", "exec 3<>/dev/tcp/10.0.0.135/22; read -ru3; sleep 4; ss -Htn dst 10.0.0.135"],
        stdout=subprocess.PIPE,
        text=True,
    )
    time.sleep(1.5)
    lab("cut", "nodoha3")
    assert "ESTAB" in connection.communicate()[0]
    assert not can_ping("nodoha", NODES["nodoha3"])
    assert lab("status").stdout.count(" off") == 1
    lab("cut", "nodoha3")
    lab("boot", "nodoha3")
    assert read_boot_id("nodoha3") not in ("", before)
    assert on("nodoha3", "cat /root/kept") == "kept"
    assert "10.0.0.250" not in on("nodoha3", "ip -br address")
    assert can_ping("nodoha", NODES["nodoha3"])


def test_node_of_the_test_cluster_can_reboot_and_power_off_by_itself():
    before = read_boot_id("nodoha")
    on("nodoha", "ip address add 10.0.0.250/24 dev eth0")
    lab("ssh", "nodoha", "systemctl reboot", check=False)
    wait_for_condition(lambda: read_boot_id("nodoha") not in ("", before), 20, "it does not reboot")
    addresses = on("nodoha", "ip -br address")
    assert "10.0.0.133/24" in addresses
    assert "10.0.0.250" not in addresses
    lab("ssh", "nodoha", "systemctl poweroff", check=False)
    wait_for_condition(lambda: "off" in lab("status").stdout, 20, "it does not power off")
    lab("boot", "nodoha")
    assert can_ping("nodoha2", NODES["nodoha"])


def test_isolated_test_cluster_node_stays_disconnected_after_a_power_cycle():
    lab("isolate", "nodoha2")
    lab("cut", "nodoha2")
    lab("boot", "nodoha2")
    time.sleep(2)
    assert not can_ping("nodoha", NODES["nodoha2"])
    lab("up")
    assert can_ping("nodoha", NODES["nodoha2"], tries=4)


def test_resetting_the_test_cluster_quickly_gives_clean_nodes_with_the_same_ssh_host_keys():
    on("nodoha", "touch /root/dirt")
    lab("cut", "nodoha2")
    lab("isolate", "nodoha3")
    lab("reset", timeout=20)
    assert [on(node, "ls /root") for node in NODES] == ["", "", ""]


@pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="this machine has no loop devices")
def test_simulated_full_or_failed_disk_affects_one_test_cluster_node_and_can_be_repaired():
    node = BY_NAME["nodoha2"]
    on("nodoha2", "echo kept > /root/kept")
    lab("cut", "nodoha2")
    disk.limit_disk_size(node, 60)
    lab("boot", "nodoha2")
    output = on(
        "nodoha2", "LC_ALL=C cat /dev/zero 2>&1 > /root/full; LC_ALL=C cp /etc/passwd /root/more 2>&1; rm /root/full"
    )
    assert "No space left on device" in output
    assert on("nodoha2", "cat /root/kept; echo room > /root/room; sync /root/room") == "kept"
    disk.simulate_disk_failure(node)
    assert "Read-only" in on("nodoha2", "LC_ALL=C touch /root/x 2>&1 || :")
    assert on("nodoha3", "touch /root/x && echo fine") == "fine"
    lab("cut", "nodoha2")
    disk.repair_file_system(node)
    lab("boot", "nodoha2")
    assert on("nodoha2", "touch /root/x; cat /root/kept /root/room").split() == ["kept", "room"]


def test_shutting_down_the_test_cluster_leaves_nothing_on_the_host_and_the_next_start_is_fast():
    lab("down")
    assert list_leftovers() == {}
    lab("down")
    assert lab("status", check=False).returncode == 1
    for verb in (["reset"], ["run", "true"], ["ssh", "nodoha"], ["cut", "nodoha"], ["boot", "nodoha"]):
        result = lab(*verb, check=False)
        assert (result.returncode, result.stderr) == (1, "lab: the lab is down: script/lab up\n")
    assert list_leftovers() == {}
    lab("up", timeout=30)


@pytest.mark.parametrize("stop_signal", [signal.SIGKILL, signal.SIGTERM])
@pytest.mark.parametrize("delay", [0.6, 1.2])
def test_starting_the_test_cluster_succeeds_after_an_earlier_start_was_killed(stop_signal, delay):
    lab("down")
    first_up = subprocess.Popen([LAB, "up"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    time.sleep(delay)
    first_up.send_signal(stop_signal)
    first_up.wait(30)
    if stop_signal is signal.SIGTERM:
        assert list_leftovers() == {}
    lab("up")
    assert on("nodoha3", "systemctl is-system-running") == "running"


@pytest.mark.parametrize("command", ["up", "reset"])
def test_nodes_reach_the_package_cache_again_after_all_lab_processes_were_killed(command: str) -> None:
    Cgroup("").kill()
    lab(command)
    assert "Reading package lists" in on("nodoha2", "apt-get -q --error-on=any update")


def test_starting_the_test_cluster_with_another_debian_version_switches_to_it_and_prints_a_notice():
    suites = {"trixie": "bookworm", "bookworm": "trixie"}
    before = lab("status").stdout.split()[3]
    result = lab("up", "--suite", suites[before], timeout=600)
    assert "switching" in result.stderr
    assert f"VERSION_CODENAME={suites[before]}" in on("nodoha", "cat /etc/os-release")
    assert "Debian " + suites[before] in lab("up").stdout
    lab("up", "--suite", before)


def test_starting_the_test_cluster_without_root_fails_with_a_one_line_error():
    result = subprocess.run(
        ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", LAB, "up"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 1
    assert result.stderr.count("\n") == 1
    assert "root" in result.stderr


def test_killing_a_cgroup_also_kills_a_process_that_joins_it_at_that_moment(monkeypatch: pytest.MonkeyPatch) -> None:
    """A test may open an SSH connection while a fence agent cuts the node's power."""
    group, is_populated = Cgroup("late-process"), Cgroup.is_populated
    process = subprocess.Popen(["sleep", "60"])

    def join_and_check(_group: Cgroup) -> bool:
        monkeypatch.undo()
        (group.path / "cgroup.procs").write_text(str(process.pid))
        return is_populated(group)

    group.path.mkdir(parents=True, exist_ok=True)
    monkeypatch.setattr(Cgroup, "is_populated", join_and_check)
    group.kill()
    assert process.wait() == -signal.SIGKILL
