"""At which port ssh answers, whoever listens for it."""

import pytest

from webha_node.system.ssh_ports import parse_ssh_ports

USUAL = ["port 22", "listenaddress [::]:22", "listenaddress 10.0.0.133:22"]
SOCKET = 'LISTEN 0 128 {}:{} 0.0.0.0:* users:(("{}",pid=62,fd=6),("systemd",pid=1,fd=99))'


@pytest.mark.parametrize(
    ("configured", "sockets", "found"),
    [
        (USUAL, [], (22,)),
        (["port 2222"], [], (2222,)),
        (["port 22", "listenaddress 10.0.0.133:2222"], [], (2222,)),
        (USUAL, [SOCKET.format("[::]", 2200, "sshd")], (22, 2200)),  # not restarted yet, or started by hand
        ([], [SOCKET.format("*", 2222, "dropbear"), SOCKET.format("*", 80, "apache2")], (2222,)),
        # systemd listens in sshd's place (ssh.socket), until somebody comes.
        ([*USUAL, "Listen=[::]:2222 (Stream)", "ActiveState=active"], [], (22, 2222)),
        ([*USUAL, "Listen=[::]:2222 (Stream)", "ActiveState=inactive"], [], (22,)),
        ([*USUAL, "Listen=0.0.0.0:2222 (Stream)", "Listen=/run/x (Stream)", "ActiveState=active"], [], (22, 2222)),
        (["sshd: no hostkeys available"], [], ()),
    ],
)
def test_where_ssh_answers(configured, sockets, found):
    assert parse_ssh_ports(configured, sockets) == found


def test_a_forwarded_port_is_no_port_of_sshd():
    forwarded = 'tcp LISTEN 0 128 {}:6010 0.0.0.0:* users:(("sshd",pid=900,fd=7))'
    assert parse_ssh_ports(["port 22"], [forwarded.format("127.0.0.1"), forwarded.format("[::1]")]) == (22,)
