"""A node stays out of Corosync for a broken link, but not for a dead node."""

import socket

import pytest

from webha_node.failover import join_check
from webha_node.gluster import peers

VALUES = join_check.Values("web1", {"web1": "192.0.2.11", "web2": "192.0.2.12", "web3": "192.0.2.13"})
POOL = (
    "UUID\t\t\t\t\tHostname \tState\n"
    "a7f8c1d2-0b3e-4f5a-8c6d-7e8f9a0b1c2d\tweb2  \t{} \n"
    "f741c1d2-0b3e-4f5a-8c6d-7e8f9a0b1c2d\tweb1   \tConnected \n"
    "81c3c1d2-0b3e-4f5a-8c6d-7e8f9a0b1c2d\tlocalhost\tConnected \n"
)
HOSTS = {**VALUES.nodes, "web2.example.org": "192.0.2.12", "192.0.2.12": "192.0.2.12", "localhost": "127.0.0.1"}


@pytest.fixture(autouse=True)
def open_port(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(peers, "probe_tcp_port", lambda *_arguments: True)


def resolve(hostname: str) -> str:
    if hostname not in HOSTS:
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    return HOSTS[hostname]


@pytest.mark.parametrize(
    ("unreachable", "pool", "broken"),
    [
        (["web2"], POOL.format("Connected"), ["web2"]),
        (["web2"], POOL.format("Connected").replace("web2", "web2.example.org"), ["web2"]),
        (["web2"], POOL.format("Connected").replace("web2", "192.0.2.12"), ["web2"]),
        (["web2"], POOL.format("Connected").replace("web2", "unknown"), []),
        (["web2"], POOL.format("Disconnected"), []),
        (["web2"], None, []),
        (["web2", "web3"], POOL.format("Connected"), []),
        ([], POOL.format("Connected"), []),
    ],
)
def test_corosync_start_check_reports_a_broken_link_only_if_another_node_can_reach_the_missing_node(
    monkeypatch: pytest.MonkeyPatch, unreachable: list[str], pool: str | None, broken: list[str]
) -> None:
    monkeypatch.setattr(join_check, "find_unreachable_nodes", lambda _nodes: unreachable)
    monkeypatch.setattr(peers, "capture_stdout", lambda *_command: pool)
    monkeypatch.setattr(socket, "gethostbyname", resolve)
    assert join_check.find_broken_links(VALUES) == broken


def test_broken_link_is_reported_although_the_first_queries_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = iter([None, "", POOL.format("Connected")])
    monkeypatch.setattr(join_check, "find_unreachable_nodes", lambda _nodes: ["web2"])
    monkeypatch.setattr(peers, "capture_stdout", lambda *_command: next(answers))
    monkeypatch.setattr(socket, "gethostbyname", resolve)
    assert join_check.find_broken_links(VALUES) == ["web2"]
