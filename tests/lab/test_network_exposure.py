"""What an untrusted machine on the nodes' network can reach: by default, only SSH and the site."""

import subprocess
import time
from collections.abc import Iterator

import pytest

from lab.patience import scale_timeout
from lab.visitor import STRANGER
from tests.attack.stranger import ADDRESS, connect_intruder, scan_ports
from tests.lab.nodes import ADDRESSES, VIP, converge, everywhere, expect_refusal, on, pyinfra, wait_until

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.usefixtures("stranger")]
NODE = ADDRESSES["nodoha2"]
# Prints whether the target's kernel refuses a datagram, because the port is filtered or closed.
UDP_PROBE = """
import socket, sys
one = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); one.settimeout(3); one.connect((sys.argv[1], int(sys.argv[2])))
one.send(b"x" * 64)
try:
    one.recv(1); print("answered")
except TimeoutError:
    print("taken")
except ConnectionRefusedError:
    print("refused")
"""

# Connects, and waits until the connection is closed.
IDLE_CONNECTION = """
import socket, sys
one = socket.create_connection((sys.argv[1], int(sys.argv[2])))
try:
    one.recv(1)
except ConnectionResetError:
    pass
print("ended")
"""


@pytest.fixture(scope="module")
def stranger() -> Iterator[None]:
    with connect_intruder():
        yield


def run_as_stranger(*command: str) -> str:
    result = subprocess.run(
        ["ip", "netns", "exec", STRANGER.namespace, *command],
        capture_output=True,
        text=True,
        timeout=scale_timeout(240),
        check=False,
    )
    return result.stdout


def fetch_status(url: str) -> str:
    return run_as_stranger("curl", "-sk", "-m", "10", "-o", "/dev/null", "-w", "%{http_code}", url)


@pytest.mark.core
def test_port_scan_finds_only_ssh_on_a_node_and_ssh_http_and_https_on_the_virtual_ip() -> None:
    """test_attack.py scans all 65535 ports."""
    assert scan_ports(NODE, VIP, last=5000) == {NODE: {22}, VIP: {22, 80, 443}}
    assert [fetch_status(f"{scheme}://{address}/") for address in (VIP, NODE) for scheme in ("http", "https")] == [
        "200",
        "200",
        "000",
        "000",
    ]


def test_ipv6_link_local_port_scan_of_a_node_finds_only_ssh() -> None:
    link = on("nodoha2", "ip -6 -o address show dev eth0 scope link | awk '{print $4}' | cut -d/ -f1")
    assert link.startswith("fe80::")
    show_addresses = (
        "ip",
        "-6",
        "address",
        "show",
        "dev",
        "eth0",
        "-tentative",
    )  # ip-address(8): duplicate address detection has finished
    wait_until(lambda: "fe80::" in run_as_stranger(*show_addresses), 10, "the stranger has an IPv6 address")
    assert scan_ports(f"{link}%eth0") == {f"{link}%eth0": {22}}


def test_corosync_port_refuses_packets_from_outside_the_cluster() -> None:
    assert run_as_stranger("python3", "-c", UDP_PROBE, NODE, "5405").strip() == "refused"


# Replies to the first datagram from the requested port and from another one. The client prints the sizes that it
# receives.
UDP_SERVER = """
import socket, sys
here, other = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
here.bind(("0.0.0.0", 5300)); other.bind(("0.0.0.0", 5301)); here.settimeout(20)
_, who = here.recvfrom(10)
other.sendto(b"uninvited", who); here.sendto(b"x" * 6000, who)
"""
UDP_CLIENT = """
import socket, sys
one = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); one.settimeout(3)
one.sendto(b"?", (sys.argv[1], 5300))
heard = []
try:
    while True: heard.append(len(one.recv(9000)))
except TimeoutError: print(heard)
"""


def test_firewall_accepts_fragmented_udp_replies_but_no_unsolicited_udp() -> None:
    server = subprocess.Popen(["ip", "netns", "exec", STRANGER.namespace, "python3", "-c", UDP_SERVER])
    try:
        time.sleep(1)
        assert on("nodoha2", f"python3 -c '{UDP_CLIENT}' {ADDRESS}") == "[6000]"
    finally:
        server.wait(30)


def test_nodes_reach_each_others_http_galera_and_gluster_ports() -> None:
    probe = 'for port in 80 4567 24007; do timeout 3 bash -c "</dev/tcp/{}/$port" && echo $port; done'
    for name in ADDRESSES:
        other = next(address for node, address in ADDRESSES.items() if node != name)
        assert on(name, probe.format(other)).split() == ["80", "4567", "24007"], name


@pytest.mark.any_release
class TestFirewallSettings:
    def test_firewall_settings_open_ports_to_the_listed_source_addresses(self) -> None:
        options = (
            *("--data", f'web_sources=["{ADDRESS}"]', "--data", f'database_sources=["{ADDRESS}"]'),
            *("--data", 'firewall_open=["tcp 24007 from 10.0.0.64/29"]'),
        )
        converge("tasks/firewall.py", *options)
        try:
            assert converge("tasks/firewall.py", *options).converged
            assert scan_ports(NODE) == {NODE: {22, 80, 443, 3306, 24007}}
        finally:
            converge("tasks/firewall.py")
        assert converge("tasks/firewall.py").converged
        assert fetch_status(f"http://{NODE}/") == "000"

    def test_firewall_rules_that_would_block_the_operators_ssh_are_rolled_back(self) -> None:
        before = everywhere("nft list table inet webha; cat /etc/webha/firewall.nft")
        output = expect_refusal("tasks/firewall.py", "--data", 'ssh_sources=["192.0.2.0/24"]')
        assert "the new firewall rules blocked new ssh connections" in output
        assert "ssh_sources is 192.0.2.0/24" in output
        assert "Traceback" not in output
        assert everywhere("nft list table inet webha; cat /etc/webha/firewall.nft") == before
        assert set(everywhere("systemctl is-active webha-firewall-undo.timer || true").values()) == {"inactive"}
        assert converge("tasks/firewall.py").converged

    @pytest.mark.long
    def test_disabling_the_firewall_warns_and_reenabling_it_closes_forbidden_connections(self) -> None:
        opened = converge("tasks/firewall.py", "--data", "firewall=False")
        assert "everybody on the nodes' network reaches" in opened.text
        try:
            assert {80, 3306, 4567, 24007} < scan_ports(NODE)[NODE]
            assert converge("tasks/firewall.py", "--data", "firewall=False").converged
            assert pyinfra("tasks/status.py", "--data", "firewall=False").code == 0
            connection = subprocess.Popen(
                ["ip", "netns", "exec", STRANGER.namespace, "python3", "-c", IDLE_CONNECTION, NODE, "24007"],
                stdout=subprocess.PIPE,
                text=True,
            )
            time.sleep(2)
            assert connection.poll() is None
        finally:
            closed = converge("tasks/firewall.py")
        assert connection.communicate(timeout=scale_timeout(20))[0].strip() == "ended"
        assert f"closed connections that the new rules forbid: {ADDRESS} at 24007" in closed.text
        assert scan_ports(NODE) == {NODE: {22}}


@pytest.mark.any_release
def test_cluster_firewall_rules_are_restored_after_an_nftables_flush_and_custom_tables_are_kept() -> None:
    foreign_table = "table inet theirs { chain input { type filter hook input priority 10; tcp dport 9 drop; }; }"
    on("nodoha2", f"nft flush ruleset; nft '{foreign_table}'")
    try:
        assert converge("tasks/firewall.py").changed == {"Firewall: rules, closed by default": ["nodoha2"]}
        assert "table inet theirs" in on("nodoha2", "nft list tables")
        # Debian's nftables service flushes all rules when it starts. The cluster's table must be reloaded with it.
        for verb in ("start", "reload", "restart", "stop"):
            on("nodoha2", f"systemctl {verb} nftables")
            assert "table inet webha" in on("nodoha2", "nft list tables"), verb
        on("nodoha2", "nft insert rule inet webha input tcp dport 3306 accept")
        assert converge("tasks/firewall.py").changed
    finally:
        on(
            "nodoha2",
            "nft delete table inet theirs 2>/dev/null; systemctl stop nftables",
        )
    assert converge("tasks/firewall.py").converged


@pytest.mark.any_release
def test_established_cluster_connections_survive_enabling_the_firewall() -> None:
    """A node's connection to a brick predates the rules, and the next packet may come from either end."""
    converge("tasks/firewall.py", "--data", "firewall=False")
    list_connections = "ss -Htn state established '( dport = :24007 or dport = :4567 )' | awk '{print $3, $4}' | sort"
    before = on("nodoha", list_connections)
    assert before
    converge("tasks/firewall.py")
    assert set(before.splitlines()) <= set(on("nodoha", f"sleep 12; {list_connections}").splitlines())
