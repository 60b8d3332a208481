"""Cached facts serve every operation until something changes, and no change is based on a cached fact."""

import inspect
import math
import subprocess
from collections import Counter

import pytest
from pyinfra.api import util

from webha.cluster.facts import COROSYNC_CONF_PATH
from webha.cluster.manifest import COROSYNC_DROP_IN, SELF_ISOLATION_UNIT
from webha.galera.manifest import KEEPER_UNIT
from webha.gluster.manifest import GLUSTERD_DROP_IN
from webha.ground import probe
from webha.ground.manifest import UNIT_DIR
from webha.machine.facts import Packages
from webha.run import deploy_lock, fact_cache, pyinfra_patches

from ..converged import INSTALL, build_converged_cluster, run
from ..stubs import NAMES


@pytest.fixture(scope="module")
def cluster():
    """A fully deployed cluster, on which a deploy changes nothing."""
    return build_converged_cluster()


@pytest.fixture
def converged(cluster):
    cluster.forget()
    return cluster


def list_changes(state):
    """Return the operations that changed something, as pairs of name and host."""
    return {
        (next(iter(state.get_op_meta(op_hash).names)).rpartition("| ")[2], host.name)
        for host in state.inventory
        for op_hash, data in state.ops[host].items()
        if data.operation_meta.did_change()
    }


@pytest.mark.parametrize("yes", [True, False])
def test_deploy_without_changes_sends_at_most_12_commands_to_each_node(converged, yes, monkeypatch):
    # On a busy machine, time alone would cause further checks.
    monkeypatch.setattr(deploy_lock, "MIN_RECHECK_SECONDS", math.inf)
    monkeypatch.setattr(fact_cache, "CACHE_TTL_SECONDS", math.inf)
    assert list_changes(run(converged, yes=yes)) == set()
    commands_by_node = Counter(name for name, _ in converged.sent)
    assert set(commands_by_node) == set(NAMES)
    assert max(commands_by_node.values()) <= 12, commands_by_node


def test_deploy_without_the_yes_flag_passes_pyinfras_change_preview_on_nodes_with_no_packages_yet(converged):
    """An operation counts as a change if its fact needs a program that the run has yet to install."""
    converged.bare, started = True, []

    def on_operation_start(name):
        converged.bare = False
        started.append(name)

    run(converged, yes=False, begins=on_operation_start)
    assert started


def test_package_missing_on_one_node_is_installed_only_on_that_node(converged):
    converged.missing = {(NAMES[1], "corosync")}
    assert list_changes(run(converged, "tasks/cluster.py")) == {("Cluster: packages", NAMES[1])}
    (sent,) = [text for _, text in converged.sent if INSTALL in text]
    assert sent.rstrip().endswith("corosync")


DEFECTS = [
    ("missing", "corosync"),
    ("absent", COROSYNC_CONF_PATH),
    ("absent", COROSYNC_DROP_IN),
    ("absent", f"{UNIT_DIR}/{SELF_ISOLATION_UNIT}"),
    ("absent", f"{UNIT_DIR}/{KEEPER_UNIT}"),
]


@pytest.mark.parametrize(("kind", "item"), DEFECTS)
def test_deploy_skips_a_repair_that_an_admin_made_by_hand_a_moment_earlier(converged, kind, item):
    """The repair happens at the last moment: just as the operation that would make it starts."""
    defect = {(NAMES[1], item)}
    setattr(converged, kind, defect)
    names_until_change = []
    run(converged, "tasks/cluster.py", begins=lambda name: converged.changes() or names_until_change.append(name))
    assert converged.changes()
    converged.forget()
    setattr(converged, kind, defect)
    run(
        converged,
        "tasks/cluster.py",
        begins=lambda name: name == names_until_change[-1] and setattr(converged, kind, set()),
    )
    assert converged.changes() == []


@pytest.mark.parametrize("point", range(9))
def test_deploy_does_not_install_a_package_that_was_installed_by_hand_during_the_checks(converged, point):
    """The package appears at each of the commands that are sent before it would be installed."""
    converged.missing = {(NAMES[1], "corosync")}

    def install_by_hand(_name, _text):
        if len(converged.sent) == point:
            converged.missing = set()

    converged.before = install_by_hand
    run(converged, "tasks/cluster.py")
    assert converged.changes() == []


def test_deploy_reads_the_state_of_all_nodes_again_after_it_changes_one_node(converged):
    """Writing one file also removes another on a different node. A later step of the same run must notice."""
    first, second = "/etc/apache2/webha-site.pem", GLUSTERD_DROP_IN
    converged.absent = {(NAMES[0], first)}

    def remove_other_file(_name, text):
        if "base64 -d" in text and (first in text or second in text):
            converged.absent = {(NAMES[2], second)} if first in text else set()

    converged.before = remove_other_file
    assert ("Gluster: systemd drop-in for glusterd", NAMES[2]) in list_changes(run(converged))


def test_queries_sent_to_a_node_in_one_batch_return_their_results_even_if_one_of_them_hangs():
    scripts = [
        probe.build_script({"word": "echo it\\'s; echo; printf '%s\\n' \"$((1 + 1))\""}),
        "sleep 9",
        Packages().command("x"),
    ]
    result = subprocess.run(
        ["sh", "-s"], input=probe.build_batch_script(scripts, 1), capture_output=True, text=True, check=True
    )
    outputs = probe.split_batch_output(result.stdout.splitlines())
    assert sorted(outputs) == [0, 2]
    assert probe.parse_answers(outputs[0])["word"].text == "it's\n\n2"


def test_speed_patch_for_pyinfras_call_stack_lookup_does_not_change_the_order_of_operations(monkeypatch):
    def get_call_order():
        class State:
            current_deploy_filename = __file__
            current_op_file_number = 0

        return util.get_operation_order_from_stack(State), util.get_call_location()

    monkeypatch.setattr(util, "stack", inspect.stack)
    monkeypatch.setattr(util, "getframeinfo", inspect.getframeinfo)
    results = []
    for is_patched in (False, True):
        if is_patched:
            monkeypatch.setattr(util, "stack", pyinfra_patches.get_stack)
            monkeypatch.setattr(util, "getframeinfo", pyinfra_patches.get_frame_location)
        results.append(get_call_order())
    assert results[0] == results[1]
    assert len(results[0][0]) > 1
