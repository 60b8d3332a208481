"""The setting ``sbd_nodes``: refusals, restarts, the order of the steps and Pacemaker's objects."""

import subprocess
from dataclasses import replace

import pytest

from webha.cluster.address_resources import build_vip_resource
from webha.cluster.cib import Cib, merge_desired_objects
from webha.fencing.devices import build_fencing_cib, read_devices
from webha.fencing.sbd import (
    Sbd,
    SbdState,
    find_sbd_problems,
    has_sbd_leftovers,
    list_nodes_to_restart,
    render_sbd_config,
)
from webha.secrets import credentials
from webha.settings.schema import Settings

from ..prepared import prepare
from ..stubs import NAMES
from .test_devices import EMPTY, IPMI

CONFIG = render_sbd_config(5)
WITHOUT_SBD = SbdState(has_watchdog=True, is_corosync_running=True)
WITH_SBD = replace(WITHOUT_SBD, configuration=CONFIG, is_watchdog_open=True, is_enabled=True, is_running=True)


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (replace(WITHOUT_SBD, is_container=True), "it is a container"),
        (replace(WITHOUT_SBD, has_watchdog=False), "it has no /dev/watchdog"),
        (replace(WITHOUT_SBD, is_watchdog_open=True), "another program uses its watchdog"),
        (replace(WITH_SBD, configuration=""), "SBD was set up there by hand"),
        (None, "the state of its watchdog cannot be read"),
    ],
)
def test_node_that_cannot_run_sbd_is_refused_only_if_it_is_listed_in_sbd_nodes(state, message):
    states = {"web1": WITH_SBD, "web2": state}
    (problem,) = find_sbd_problems(states, ["web1", "web2"], CONFIG)
    assert problem.startswith(f"web2 is in sbd_nodes, but {message}")
    assert find_sbd_problems(states, ["web1"], CONFIG) == []


@pytest.mark.parametrize(
    ("state", "is_listed", "expected"),
    [
        (WITH_SBD, True, False),
        (WITHOUT_SBD, True, True),
        (replace(WITH_SBD, is_stale=True), True, True),
        (replace(WITH_SBD, configuration=render_sbd_config(10)), True, True),
        (SbdState(has_watchdog=True), True, False),
        (WITH_SBD, False, True),
        (replace(WITH_SBD, is_enabled=False), False, True),
        (replace(WITH_SBD, configuration=""), False, False),
        (WITHOUT_SBD, False, False),
    ],
)
def test_corosync_restarts_only_on_nodes_where_sbd_must_start_stop_or_be_reconfigured(state, is_listed, expected):
    assert bool(list_nodes_to_restart({"web1": state}, ["web1"] if is_listed else [], CONFIG)) == expected


def test_sbd_change_that_needs_restarts_is_refused_while_corosync_is_down_on_a_node():
    states = {"web1": WITHOUT_SBD, "web2": WITHOUT_SBD, "web3": SbdState(has_watchdog=True)}
    (problem,) = find_sbd_problems(states, list(states), CONFIG)
    assert "it is not running on web3" in problem
    assert find_sbd_problems(states | {"web1": WITH_SBD, "web2": WITH_SBD}, list(states), CONFIG) == []


def test_sbd_configuration_is_read_as_empty_on_a_machine_where_the_deploy_never_set_up_sbd():
    output = subprocess.run(["sh"], input=Sbd().command(), capture_output=True, text=True, check=True).stdout
    assert Sbd().process(output.splitlines()).configuration == ""


def test_sbd_is_the_fallback_for_a_fence_device_and_remains_when_the_device_is_removed(tmp_path, monkeypatch):
    monkeypatch.setattr(credentials, "SECRETS_DIR", tmp_path)
    first = NAMES[0]
    devices = read_devices({first: IPMI[first]}, NAMES, NAMES)
    ids = [devices[0].id, "watchdog"]
    both = Cib("0.2", merge_desired_objects(EMPTY, build_fencing_cib(devices, (), NAMES, 7))[0])
    assert f'target="{first}" index="1" devices="webha-fence-{first}"' in both.configuration
    assert f'target="{first}" index="2" devices="watchdog"' in both.configuration
    assert 'name="stonith-watchdog-timeout" value="14s"' in both.configuration
    assert merge_desired_objects(both, build_fencing_cib(devices, ids, NAMES, 7))[1] == []
    only_sbd = merge_desired_objects(both, build_fencing_cib([], ids, NAMES, 7))[0]
    assert ("webha-fence" in only_sbd, "fence_watchdog" in only_sbd) == (False, True)


def test_node_with_neither_a_fence_device_nor_sbd_is_refused():
    with pytest.raises(ValueError, match="every node needs a fence device, SBD or both"):
        read_devices({}, NAMES, NAMES[:2])


def test_sbd_starts_with_corosync_and_is_checked_before_fencing_is_enabled():
    steps = prepare("deploy.py", sbd_nodes=list(NAMES)).operations
    expected = [
        "SBD: starts with Corosync",
        "Cluster: Corosync is running",
        "Fencing: SBD runs",
        "Fencing: devices configured and enabled",
    ]
    assert [step for step in steps if step in expected] == expected


def test_virtual_ip_resource_gets_a_pacemaker_priority_if_sbd_is_the_only_fencing_method():
    assert build_vip_resource(Settings({"sbd_nodes": NAMES}), "10s").meta == {"priority": "1"}
    assert build_vip_resource(Settings({}), "10s").meta == {}


def test_sbd_nodes_load_the_watchdog_kernel_module_at_boot():
    rendered = prepare("tasks/cluster.py", sbd_nodes=list(NAMES)).rendered
    modules = {host: text.splitlines()[1:] for host, template, _, text in rendered if "watchdog" in template}
    assert modules == {name: ["softdog"] for name in NAMES}


@pytest.mark.parametrize(
    ("state", "has_resource", "expected"),
    [
        (WITH_SBD, False, True),
        (replace(WITH_SBD, configuration="", is_enabled=False), True, True),  # after 0.4.0's tasks/fencing.py alone
        (replace(WITH_SBD, configuration=""), True, False),  # set up by hand
        (None, True, False),
        (WITHOUT_SBD, False, False),
    ],
)
def test_leftover_sbd_setup_is_cleaned_up_unless_it_may_have_been_made_by_hand(state, has_resource, expected):
    assert has_sbd_leftovers({"web1": state, "web2": WITHOUT_SBD}, has_resource) == expected
