"""Where Pacemaker runs the resources, and the messages for misplaced ones."""

import pytest

from webha.cluster.decisions import find_placement_problems
from webha.ground.problem import list_messages
from webha_node.system.crm_mon import CrmResource, CrmStatus

NAMES = ("a", "b", "c")


def build_instance(resource_id, *nodes, failed=False, blocked=False):
    return CrmResource(resource_id, nodes, failed, blocked)


def build_status(*instances):
    return CrmStatus("a", True, (), instances)


def test_instances_of_a_cloned_resource_are_found_with_or_without_a_number_suffix():
    instances = (build_instance("Web", "a"), build_instance("Web:1", "b"), build_instance("Web:2"))
    status = build_status(*instances, build_instance("Website", "c"), build_instance("VIP", "a"))
    assert status.get_instances("Web") == instances
    assert status.get_active_nodes("Web") == {"a", "b"}


def test_missing_or_stopped_pacemaker_resource_has_no_active_nodes():
    assert build_status(build_instance("VIP")).get_active_nodes("VIP") == set()
    assert build_status().get_instances("VIP") == ()
    assert build_status().get_active_nodes("VIP") == set()


WEB_INSTANCES = tuple(build_instance("Web", name) for name in NAMES)
ADDRESS = build_instance("VIP", "b")
HINT = "crm_mon -1rf"


@pytest.mark.parametrize(
    ("instances", "problems"),
    [
        ((*WEB_INSTANCES, ADDRESS), []),
        ((build_instance("Web:0", "a"), build_instance("Web:1", "b"), build_instance("Web:2", "c"), ADDRESS), []),
        ((*WEB_INSTANCES[:2], build_instance("Web"), ADDRESS), [f"Web does not run on c: see {HINT}"]),
        ((WEB_INSTANCES[1], ADDRESS), [f"Web does not run on a, c: see {HINT}"]),
        ((*WEB_INSTANCES, build_instance("VIP")), [f"VIP runs nowhere, but must run on exactly one node: see {HINT}"]),
        (
            (*WEB_INSTANCES, build_instance("VIP", "c", "a")),
            [f"VIP runs on a and c, but must run on exactly one node: see {HINT}"],
        ),
        (
            (build_instance("Web"), build_instance("VIP")),
            [
                f"VIP runs nowhere, but must run on exactly one node: see {HINT}",
                f"Web does not run on a, b, c: see {HINT}",
            ],
        ),
        ((*WEB_INSTANCES[:2], build_instance("Web", "c", failed=True), ADDRESS), [f"Web has failed on c: {HINT}"]),
        ((*WEB_INSTANCES, build_instance("VIP", "b", blocked=True)), [f"VIP is blocked on b: {HINT}"]),
        ((*WEB_INSTANCES, build_instance("VIP", "b", failed=True, blocked=True)), [f"VIP is blocked on b: {HINT}"]),
        (
            (*WEB_INSTANCES, build_instance("VIP", failed=True)),
            [f"VIP runs nowhere, but must run on exactly one node: see {HINT}", f"VIP has failed on a node: {HINT}"],
        ),
        (WEB_INSTANCES, ["VIP is configured nowhere: run tasks/vip.py"]),
        ((ADDRESS,), ["Web is configured nowhere: run tasks/vip.py"]),
        ((), [f"{resource_id} is configured nowhere: run tasks/vip.py" for resource_id in ("VIP", "Web")]),
    ],
)
def test_pacemaker_resource_check_reports_missing_stopped_duplicated_failed_and_blocked_resources(instances, problems):
    assert list_messages(find_placement_problems(build_status(*instances), "Web", "VIP", NAMES)) == problems


def test_pacemaker_resource_check_ignores_apache_on_a_node_that_is_not_in_the_inventory():
    assert (
        list_messages(
            find_placement_problems(
                build_status(*WEB_INSTANCES, build_instance("Web", "other"), ADDRESS), "Web", "VIP", NAMES
            )
        )
        == []
    )
