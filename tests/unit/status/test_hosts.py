"""Two machines that answer for one node's address."""

from webha.status.facts import Status

from .healthy_stack import HARDWARE, A, B, found, with_
from .test_status_fact import CONVERGED, answered


def test_status_reports_a_second_machine_that_answers_for_a_nodes_ip_address():
    old = "52:54:00:00:00:01"
    (said,) = found(with_(A, neighbour=(HARDWARE[B], old)))["hosts"]
    assert said.startswith(f"{old}, not in the inventory, answers for the address of {B}, too")
    assert found(with_(A, neighbour=(old,))) == {}, "a network with proxy ARP"
    assert found(with_(A, neighbour=(HARDWARE[B], HARDWARE[A]))) == {}, "a node with two network cards"


def test_status_fact_separates_mac_addresses_of_the_virtual_ip_from_those_of_the_next_node():
    said = "02:00:0A:00:00:85\nnext 02:00:0A:00:00:86\nnext 52:54:00:00:00:01"
    seen = Status().process(answered(CONVERGED[0], claimants=(said, 0)))
    assert seen.vip.claimants == ("02:00:0a:00:00:85",)
    assert seen.vip.neighbour == ("02:00:0a:00:00:86", "52:54:00:00:00:01")
