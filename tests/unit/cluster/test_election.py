"""A first deploy continues while Pacemaker elects its coordinator; other runs wait in the cluster step."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from webha.cluster import election, operations
from webha.cluster.cib import Cib, DesiredCib, merge_desired_objects
from webha.cluster.state import ClusterNodeState
from webha.ground.manifest import MANAGED_HEADER
from webha.run import context
from webha.run.current import Run

from ..prepared import prepare
from .test_cib import EMPTY, VIP

BARE = ClusterNodeState(installed=False, corosync="inactive", pacemaker="inactive")
DEBIAN_DEFAULT = ClusterNodeState(
    installed=True, corosync="active", pacemaker="active", configuration="totem {}", has_cib=True
)
INITIAL_PROPERTIES = DesiredCib(first_properties={"stonith-enabled": "false", "no-quorum-policy": "stop"})


@pytest.mark.parametrize(
    ("file", "waiting"),
    [
        ("deploy.py", {"VIP: all nodes online"}),
        ("tasks/cluster.py", {"Cluster: all nodes online"}),
        ("tasks/vip.py", set()),
        ("examples/whole-stack/deploy.py", {"Cluster: all nodes online"}),
    ],
)
def test_full_deploy_delays_the_wait_for_pacemaker_nodes_until_the_virtual_ip_step_and_others_do_not(file, waiting):
    plan = Run()
    with (
        patch.object(operations, "wait_for_nodes_online") as online,
        patch.object(context, "get_run", return_value=plan),
    ):
        prepare(file)
        calls = [call.kwargs for call in online.call_args_list]
        assert {call["name"] for call in calls if call.get("wait", True) and call.get("_if", lambda: True)()} == waiting


@pytest.mark.parametrize(
    ("third", "postponed"),
    [
        (BARE, True),
        (DEBIAN_DEFAULT, True),
        (None, False),
        (replace(BARE, configuration=f"# {MANAGED_HEADER}"), False),
        (replace(DEBIAN_DEFAULT, running_configuration=f"# {MANAGED_HEADER}"), False),
        (replace(DEBIAN_DEFAULT, agent=True), False),
    ],
)
def test_deploy_delays_waiting_for_pacemakers_dc_election_only_if_no_node_can_be_serving_the_site(third, postponed):
    with patch.object(election, "is_wait_deferred", return_value=True):
        assert election.can_skip_election_wait([BARE, BARE, third]) is postponed


@pytest.mark.parametrize(
    ("before", "changes"),
    [
        (DesiredCib(), ["stonith-enabled=false (was not set)", "no-quorum-policy=stop (was not set)"]),
        (DesiredCib(properties={"stonith-enabled": "true"}), ["no-quorum-policy=stop (was not set)"]),
        (DesiredCib(primitives=(VIP,)), []),
    ],
)
def test_initial_pacemaker_properties_are_added_only_to_a_new_cluster_and_never_overwritten(before, changes):
    assert merge_desired_objects(Cib("0.2", merge_desired_objects(EMPTY, before)[0]), INITIAL_PROPERTIES)[1] == changes
