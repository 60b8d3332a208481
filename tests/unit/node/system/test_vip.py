"""Whether an address is this node's."""

import pytest

from webha_node.system import vip

FIB_TRIE = """Main:
  +-- 0.0.0.0/0 3 0 5
     |-- 0.0.0.0
        /0 universe UNICAST
        |-- 10.0.0.0
           /24 link UNICAST
        |-- 10.0.0.25
           /32 host LOCAL
        |-- 10.0.0.133
           /32 host LOCAL
        |-- 10.0.0.251
           /32 universe UNICAST
        |-- 10.0.0.255
           /32 link BROADCAST
"""


@pytest.mark.parametrize(("ip", "is_local"), [("127.0.0.1", True), ("192.0.2.1", False)])
def test_node_counts_as_holding_the_vip_only_if_its_kernel_has_the_address(ip, is_local):
    assert vip.is_vip_local(ip) is is_local


@pytest.mark.parametrize(
    ("ip", "is_local"),
    [
        ("10.0.0.133", True),
        ("10.0.0.25", True),
        ("10.0.0.250", False),  # only its prefix is in the table
        ("0.0.0.25", False),
        ("10.0.0.251", False),  # a route to another host
        ("10.0.0.255", False),
        ("10.0.0.0", False),
        ("10x0.0.133", False),
    ],
)
def test_node_counts_as_holding_the_vip_only_if_the_routing_table_has_that_exact_local_address(
    tmp_path, monkeypatch, ip, is_local
):
    monkeypatch.setattr(vip, "FIB_TRIE_PATH", tmp_path / "fib_trie")
    vip.FIB_TRIE_PATH.write_text(FIB_TRIE)
    assert vip.is_vip_local(ip) is is_local


def test_node_assumes_that_it_holds_the_vip_if_the_routing_table_is_unreadable(tmp_path, monkeypatch):
    """The guard then checks with ip and removes the address if it is there. The docroot stays mounted."""
    monkeypatch.setattr(vip, "FIB_TRIE_PATH", tmp_path / "gone")
    assert vip.is_vip_local("10.0.0.250") is True
