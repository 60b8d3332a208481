"""Where Pacemaker runs the resources, and what is said where they are not in their places."""

import pytest

from webha.cluster.decisions import find_placement_problems
from webha.cluster.state import CrmResource, CrmStatus

NAMES = ("a", "b", "c")


def instance(identity, *nodes, failed=False, blocked=False):
    return CrmResource(identity, nodes, failed, blocked)


def resources(*found):
    return CrmStatus("a", True, (), found)


def test_instances_of_a_cloned_resource_are_found_with_or_without_a_number_suffix():
    found = (instance("Web", "a"), instance("Web:1", "b"), instance("Web:2"))
    status = resources(*found, instance("Website", "c"), instance("VIP", "a"))
    assert status.get_instances("Web") == found
    assert status.get_active_nodes("Web") == {"a", "b"}


def test_missing_or_stopped_pacemaker_resource_has_no_active_nodes():
    assert resources(instance("VIP")).get_active_nodes("VIP") == set()
    assert resources().get_instances("VIP") == ()
    assert resources().get_active_nodes("VIP") == set()


WEBS = tuple(instance("Web", name) for name in NAMES)
ADDRESS = instance("VIP", "b")
LOOK = "crm_mon -1rf"


@pytest.mark.parametrize(
    ("found", "words"),
    [
        ((*WEBS, ADDRESS), []),
        ((instance("Web:0", "a"), instance("Web:1", "b"), instance("Web:2", "c"), ADDRESS), []),
        ((*WEBS[:2], instance("Web"), ADDRESS), [f"Web does not run on c: {LOOK}"]),
        ((WEBS[1], ADDRESS), [f"Web does not run on a, c: {LOOK}"]),
        ((*WEBS, instance("VIP")), [f"VIP runs nowhere: {LOOK}"]),
        ((*WEBS, instance("VIP", "c", "a")), [f"VIP runs on a and c: {LOOK}"]),
        ((instance("Web"), instance("VIP")), [f"VIP runs nowhere: {LOOK}", f"Web does not run on a, b, c: {LOOK}"]),
        ((*WEBS[:2], instance("Web", "c", failed=True), ADDRESS), [f"Web has failed on c: {LOOK}"]),
        ((*WEBS, instance("VIP", "b", blocked=True)), [f"VIP is blocked on b: {LOOK}"]),
        ((*WEBS, instance("VIP", "b", failed=True, blocked=True)), [f"VIP is blocked on b: {LOOK}"]),
        (
            (*WEBS, instance("VIP", failed=True)),
            [f"VIP runs nowhere: {LOOK}", f"VIP has failed on a node: {LOOK}"],
        ),
        (WEBS, ["VIP is configured nowhere: run tasks/vip.py"]),
        ((ADDRESS,), ["Web is configured nowhere: run tasks/vip.py"]),
        ((), [f"{one} is configured nowhere: run tasks/vip.py" for one in ("VIP", "Web")]),
    ],
)
def test_placement_check_reports_missing_stopped_duplicated_failed_and_blocked_resources(found, words):
    assert find_placement_problems(resources(*found), "Web", "VIP", NAMES) == words


def test_placement_check_ignores_a_web_server_on_a_node_outside_the_inventory():
    assert find_placement_problems(resources(*WEBS, instance("Web", "other"), ADDRESS), "Web", "VIP", NAMES) == []
