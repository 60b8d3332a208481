"""Two machines that answer for one node's address."""

from webha.status.facts import Status

from .healthy_stack import MAC_ADDRESSES, A, B, build_nodes_with, find_problems_by_layer
from .test_status_fact import CONVERGED, build_status_output


def test_status_reports_a_second_machine_that_answers_for_a_nodes_ip_address():
    old_mac = "52:54:00:00:00:01"
    (problem,) = find_problems_by_layer(build_nodes_with(A, neighbour=(MAC_ADDRESSES[B], old_mac)))["hosts"]
    assert problem.startswith(f"{old_mac}, not in the inventory, answers for the address of {B}, too")
    assert find_problems_by_layer(build_nodes_with(A, neighbour=(old_mac,))) == {}, "a network with proxy ARP"
    assert find_problems_by_layer(build_nodes_with(A, neighbour=(MAC_ADDRESSES[B], MAC_ADDRESSES[A]))) == {}, (
        "a node with two network cards"
    )


def test_status_keeps_arp_replies_for_the_virtual_ip_apart_from_those_for_a_neighbour_nodes_ip():
    output = "02:00:0A:00:00:85\nnext 02:00:0A:00:00:86\nnext 52:54:00:00:00:01"
    status = Status().process(build_status_output(CONVERGED[0], claimants=(output, 0)))
    assert status.vip.claimants == ("02:00:0a:00:00:85",)
    assert status.vip.neighbour == ("02:00:0a:00:00:86", "52:54:00:00:00:01")
