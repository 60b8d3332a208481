"""The name check before an order sees DNS, although /etc/hosts maps the site's names to the node itself."""

import socket

import pytest

from webha_node.acme.dns_check import LOCAL_SITE_ADDRESS, describe_name_problem

from ...stubs import fake_program

VIP = "192.0.2.10"
GETENT = "printf '%s STREAM www.example.org\\n%s DGRAM\\n' {0} {0}"
RESOLVECTL = f"printf 'www.example.org: 2001:db8::1   -- link: eth0\\n                 {VIP}    -- link: eth0\\n'"


@pytest.mark.parametrize(
    ("getent", "resolvectl", "problem"),
    [
        (GETENT.format(VIP), "exit 1", ""),
        ("exit 2", "exit 1", "has no address"),
        (GETENT.format(LOCAL_SITE_ADDRESS), RESOLVECTL, ""),
        (GETENT.format(LOCAL_SITE_ADDRESS), "exit 1", "has no address"),
    ],
    ids=["DNS", "not in DNS", "systemd-resolved", "not in systemd-resolved"],
)
def test_acme_dns_check_ignores_the_clusters_own_entry_in_etc_hosts(tmp_path, monkeypatch, getent, resolvectl, problem):
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [(0, 0, 0, "", (LOCAL_SITE_ADDRESS, 80))])
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    fake_program(tmp_path, "getent", getent)
    fake_program(tmp_path, "resolvectl", resolvectl)
    message = describe_name_problem("www.example.org", [VIP, "2001:db8::1"])
    assert message == (problem and f"waiting for DNS: www.example.org {problem}")
