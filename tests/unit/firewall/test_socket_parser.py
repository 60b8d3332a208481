"""The firewall fact reads the sockets of real machines."""

import pytest
from pyinfra.api.exceptions import FactProcessError

from webha.firewall.facts import Connections, FirewallState
from webha.firewall.state import Listener

from ..captured_facts import read_capture
from ..prepared import frame_answers


def read_listeners(*lines):
    opening = "@@webha-begin sockets\n"
    output = read_capture("trixie-bare", "firewall").replace(opening, opening + "".join(f"{line}\n" for line in lines))
    return set(FirewallState().process(output.splitlines()).listeners)


@pytest.mark.parametrize(
    "line",
    [
        'icmp6 UNCONN 0 0 *%ens3:58 *:* users:(("systemd-network",pid=412,fd=18))',
        'raw UNCONN 0 0 *%ens3:58 *:* users:(("systemd-network",pid=412,fd=18))',
        'raw UNCONN 0 0 0.0.0.0:17 0.0.0.0:* users:(("dhcpcd",pid=520,fd=7))',
        'mptcp LISTEN 0 4096 *:9100 *:* users:(("node_exporter",pid=700,fd=3))',
        "udp UNCONN 0 0 0.0.0.0:* 0.0.0.0:*",
        "tcp LISTEN somewhere",
        'udp UNCONN 0 0 ??? users:(("chronyd",pid=600,fd=5))',
        "RTNETLINK answers: Invalid argument",
    ],
)
def test_listening_port_scan_skips_lines_of_ss_output_that_are_irrelevant_to_the_firewall(line):
    assert read_listeners(line) == read_listeners()


def test_listening_port_scan_includes_the_raw_vrrp_socket_of_keepalived():
    line = 'raw UNCONN 0 0 0.0.0.0%ens3:112 0.0.0.0:* users:(("keepalived",pid=800,fd=13))'
    assert read_listeners(line) - read_listeners() == {Listener("vrrp", 0, "keepalived")}


def test_listening_port_scan_fails_on_an_unparsable_sshd_line_and_quotes_it_in_the_error():
    with pytest.raises(FactProcessError, match=r"'sockets'.*tcp LISTEN somewhere"):
        read_listeners('tcp LISTEN somewhere users:(("sshd",pid=600,fd=3))')


def test_open_connections_count_as_unknown_if_a_line_of_ss_output_cannot_be_parsed():
    assert Connections().process(frame_answers({"connections": "0 0 somewhere"}).splitlines()) is None
