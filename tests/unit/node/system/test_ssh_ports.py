"""Detect the SSH ports, whichever program listens on them."""

import pytest

from webha_node.system.ssh_ports import parse_ssh_ports

DEFAULT_CONFIG = ["port 22", "listenaddress [::]:22", "listenaddress 10.0.0.133:22"]
SOCKET = 'LISTEN 0 128 {}:{} 0.0.0.0:* users:(("{}",pid=62,fd=6),("systemd",pid=1,fd=99))'


@pytest.mark.parametrize(
    ("configured", "sockets", "ports"),
    [
        (DEFAULT_CONFIG, [], (22,)),
        (["port 2222"], [], (2222,)),
        (["port 22", "listenaddress 10.0.0.133:2222"], [], (2222,)),
        (DEFAULT_CONFIG, [SOCKET.format("[::]", 2200, "sshd")], (22, 2200)),  # not restarted yet, or started by hand
        ([], [SOCKET.format("*", 2222, "dropbear"), SOCKET.format("*", 80, "apache2")], (2222,)),
        # systemd listens in sshd's place (ssh.socket) until the first connection.
        ([*DEFAULT_CONFIG, "Listen=[::]:2222 (Stream)", "ActiveState=active"], [], (22, 2222)),
        ([*DEFAULT_CONFIG, "Listen=[::]:2222 (Stream)", "ActiveState=inactive"], [], (22,)),
        (
            [*DEFAULT_CONFIG, "Listen=0.0.0.0:2222 (Stream)", "Listen=/run/x (Stream)", "ActiveState=active"],
            [],
            (22, 2222),
        ),
        (["sshd: no hostkeys available"], [], ()),
    ],
)
def test_ssh_ports_are_found_in_sshd_config_listening_sockets_and_the_socket_unit(configured, sockets, ports):
    assert parse_ssh_ports(configured, sockets) == ports


def test_port_forwarded_by_sshd_does_not_count_as_an_ssh_port():
    forwarded = 'tcp LISTEN 0 128 {}:6010 0.0.0.0:* users:(("sshd",pid=900,fd=7))'
    assert parse_ssh_ports(["port 22"], [forwarded.format("127.0.0.1"), forwarded.format("[::1]")]) == (22,)
