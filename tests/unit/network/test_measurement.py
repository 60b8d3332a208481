"""The paths are measured with real packets, in a network namespace that has only its loopback device."""

import json
import subprocess
import sys

import pytest

from webha_node.network import paths

PROGRAM = """
import json, select, socket, subprocess, sys
from webha_node.network import packets, paths
subprocess.run("ip link set lo mtu 1500 up; " + sys.argv[2], shell=True, check=True)
glusterd, transfer = (socket.create_server(("127.0.0.1", port)) for port in (24007, 4444))
old_connection = socket.create_connection(("127.0.0.1", 24007)), glusterd.accept()
rules = "table ip t {\\nchain c { type filter hook input priority 0; %s\\n}\\n}\\n" % sys.argv[1]
subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)
report = vars(paths.measure_paths({"peer": "127.0.0.1"}, 8083)["peer"])
report["is_udp_received"] = bool(packets.exchange_datagrams("127.0.0.1", ["127.0.0.1"], 5405, 1))
assert not select.select([glusterd, transfer], [], [], 0)[0], "a daemon has seen a connection"
print(json.dumps(report))
"""
ALL_PORTS = ["694", "4444", "4567", "4568", "8083", "24007", "49152-60999"]


def measure(rule: str, setup: str = ":") -> paths.PathReport:
    if subprocess.run(["sh", "-c", "unshare -n nft list tables"], capture_output=True, check=False).returncode:
        pytest.skip("needs root and nftables")
    output = subprocess.check_output(["unshare", "-n", sys.executable, "-c", PROGRAM, rule, setup])
    return paths.PathReport(**json.loads(output))


@pytest.mark.parametrize(
    "rule",
    [
        "",
        "ip protocol icmp drop",
        pytest.param("tcp flags syn ip length > 100 drop", id="a firewall drops SYNs with data"),
        pytest.param("tcp flags syn numgen inc mod 3 == 0 drop", id="every third packet is lost"),
    ],
)
def test_working_path_has_no_fault(rule):
    report = measure(rule)
    assert (report.blocked_ports, report.carried_bytes, report.mtu, report.is_udp_received) == ([], None, 1500, True)
    assert report.milliseconds is not None


@pytest.mark.parametrize(
    ("rule", "ports"),
    [
        ("tcp flags syn drop", ALL_PORTS),
        ("tcp dport { 4444, 4568 } reject with icmp admin-prohibited", ["4444", "4568"]),
        ("tcp flags syn tcp dport 49252-60999 drop", ["49152-60999"]),
        ("tcp flags syn tcp dport 24007 reject with tcp reset", ["24007"]),
    ],
)
def test_blocked_ports_are_named_although_an_old_connection_survives(rule, ports):
    report = measure(rule)
    assert (report.blocked_ports, report.carried_bytes) == (ports, None)


def test_blocked_corosync_port_is_noticed():
    assert not measure("udp dport 5405 drop").is_udp_received


@pytest.mark.parametrize(("mtu", "limit"), [(1500, 1400), (1500, 1499), (1500, 1280), (9000, 1500)])
def test_largest_packet_that_arrives_is_found_exactly(mtu, limit):
    report = measure(f"ip length > {limit} drop", f"ip link set lo mtu {mtu}")
    assert (report.mtu, report.carried_bytes) == (mtu, limit)


def test_small_mtu_that_is_configured_is_no_fault():
    report = measure("ip length > 1400 drop", "ip link set lo mtu 1400")
    assert (report.mtu, report.carried_bytes) == (1400, None)


def test_brick_ports_follow_the_configuration_of_glusterd(tmp_path, monkeypatch):
    monkeypatch.setattr(paths, "GLUSTERD_CONF_PATH", tmp_path / "glusterd.vol")
    paths.GLUSTERD_CONF_PATH.write_text("#   option base-port 50000\n    option max-port  49251\n")
    assert paths.read_brick_port_range() == [49152, 49251]
