"""One look at a node serves every operation until something changes, and no change rests on an old answer."""

import inspect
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
from webha.run import pyinfra_patches

from ..converged import INSTALL, learned, run
from ..stubs import NAMES


@pytest.fixture(scope="module")
def cluster():
    """A cluster that a run has nothing to change of."""
    return learned()


@pytest.fixture
def converged(cluster):
    cluster.forget()
    return cluster


def changed(state):
    """Which operations changed something, and where."""
    return {
        (next(iter(state.get_op_meta(one).names)).rpartition("| ")[2], host.name)
        for host in state.inventory
        for one, data in state.ops[host].items()
        if data.operation_meta.did_change()
    }


@pytest.mark.parametrize("yes", [True, False])
def test_deploy_without_changes_sends_at_most_12_commands_to_each_node(converged, yes):
    assert changed(run(converged, yes=yes)) == set()
    trips = Counter(name for name, _ in converged.sent)
    assert set(trips) == set(NAMES)
    assert max(trips.values()) <= 12, trips


def test_deploy_without_yes_gets_through_change_detection_on_machines_without_packages(converged):
    """What only a program tells that the run installs counts as a change."""
    converged.bare, begun = True, []

    def begins(name):
        converged.bare = False
        begun.append(name)

    run(converged, yes=False, begins=begins)
    assert begun


def test_package_missing_on_one_node_is_installed_only_on_that_node(converged):
    converged.missing = {(NAMES[1], "corosync")}
    assert changed(run(converged, "tasks/cluster.py")) == {("Cluster: packages", NAMES[1])}
    (sent,) = [text for _, text in converged.sent if INSTALL in text]
    assert sent.rstrip().endswith("corosync")


DEFECTS = [
    ("missing", "corosync"),
    ("absent", COROSYNC_CONF_PATH),
    ("absent", COROSYNC_DROP_IN),
    ("absent", f"{UNIT_DIR}/{SELF_ISOLATION_UNIT}"),
    ("absent", f"{UNIT_DIR}/{KEEPER_UNIT}"),
]


@pytest.mark.parametrize(("kind", "what"), DEFECTS)
def test_deploy_changes_nothing_if_a_defect_is_repaired_by_hand_just_before_its_operation(converged, kind, what):
    """Somebody mends a node behind the run's back, at the last moment: as the operation begins that would do so."""
    defect = {(NAMES[1], what)}
    setattr(converged, kind, defect)
    first = []
    run(converged, "tasks/cluster.py", begins=lambda name: converged.changes() or first.append(name))
    assert converged.changes()
    converged.forget()
    setattr(converged, kind, defect)
    run(converged, "tasks/cluster.py", begins=lambda name: name == first[-1] and setattr(converged, kind, set()))
    assert converged.changes() == []


@pytest.mark.parametrize("point", range(9))
def test_deploy_does_not_install_a_package_that_was_installed_by_hand_during_the_checks(converged, point):
    """At each command that is sent to a node before it would be changed."""
    converged.missing = {(NAMES[1], "corosync")}

    def somebody(_name, _text):
        if len(converged.sent) == point:
            converged.missing = set()

    converged.before = somebody
    run(converged, "tasks/cluster.py")
    assert converged.changes() == []


def test_deploy_discards_cached_facts_of_all_nodes_after_a_change_on_one_node(converged):
    """Whoever places one file takes another one away with it, on another node: a later step of the same run sees
    that.
    """
    first, then = "/etc/apache2/webha-site.pem", GLUSTERD_DROP_IN
    converged.absent = {(NAMES[0], first)}

    def takes_away(_name, text):
        if "base64 -d" in text and (first in text or then in text):
            converged.absent = {(NAMES[2], then)} if first in text else set()

    converged.before = takes_away
    assert ("Gluster: systemd drop-in for glusterd", NAMES[2]) in changed(run(converged))


def test_batched_fact_queries_return_separate_results_even_if_one_query_hangs():
    asked = [
        probe.build_script({"word": "echo it\\'s; echo; printf '%s\\n' \"$((1 + 1))\""}),
        "sleep 9",
        Packages().command("x"),
    ]
    done = subprocess.run(
        ["sh", "-s"], input=probe.build_batch_script(asked, 1), capture_output=True, text=True, check=True
    )
    said = probe.split_batch_output(done.stdout.splitlines())
    assert sorted(said) == [0, 2]
    assert probe.parse_answers(said[0])["word"].text == "it's\n\n2"


def test_fast_stack_inspection_gives_pyinfra_the_same_operation_order_as_the_standard_library(monkeypatch):
    def lines():
        class State:
            current_deploy_filename = __file__
            current_op_file_number = 0

        return util.get_operation_order_from_stack(State), util.get_call_location()

    monkeypatch.setattr(util, "stack", inspect.stack)
    monkeypatch.setattr(util, "getframeinfo", inspect.getframeinfo)
    found = []
    for short in (False, True):
        if short:
            monkeypatch.setattr(util, "stack", pyinfra_patches.get_stack)
            monkeypatch.setattr(util, "getframeinfo", pyinfra_patches.get_frame_location)
        found.append(lines())
    assert found[0] == found[1]
    assert len(found[0][0]) > 1
