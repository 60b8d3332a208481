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
def test_vip_is_local_only_if_the_kernel_has_the_address(ip, is_local):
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
def test_only_an_exact_local_entry_in_the_routing_table_makes_the_vip_local(tmp_path, monkeypatch, ip, is_local):
    monkeypatch.setattr(vip, "FIB_TRIE_PATH", tmp_path / "fib_trie")
    vip.FIB_TRIE_PATH.write_text(FIB_TRIE)
    assert vip.is_vip_local(ip) is is_local


def test_vip_counts_as_local_if_the_routing_table_is_unreadable(tmp_path, monkeypatch):
    """The guard then checks with ip and removes the address if it is there. The docroot stays mounted."""
    monkeypatch.setattr(vip, "FIB_TRIE_PATH", tmp_path / "gone")
    assert vip.is_vip_local("10.0.0.250") is True
