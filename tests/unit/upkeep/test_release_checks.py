"""The checks before an upgrade to the next Debian release, and their messages."""

from dataclasses import replace

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.ground.problem import list_messages
from webha.machine.decisions import describe_unfinished_upgrade
from webha.upkeep import decisions, release_checks
from webha.upkeep.release_checks import NodeUpgradeState

from ..captured_facts import parse_capture
from ..prepared import prepare
from ..stubs import NAMES

A, B, C = NAMES
OLD = NodeUpgradeState("bookworm", False, 9000, (), (), 20 << 20, 256 << 20)
NEW = replace(OLD, release="trixie")


def decide(*nodes, **arguments):
    return release_checks.decide_release_upgrade(dict(zip(NAMES, nodes, strict=True)), "trixie", **arguments)


def test_debian_release_upgrade_runs_only_if_a_node_has_the_old_release():
    assert decide(OLD, OLD, OLD).action == "move"
    assert decide(NEW, OLD, NEW).action == "move"
    assert decide(NEW, NEW, NEW).action == "nothing"


@pytest.mark.parametrize(
    ("second", "gcache", "rejected"), [(NEW, None, [C]), (NEW, 1, []), (OLD, None, []), (None, None, [])]
)
def test_only_the_last_old_node_is_upgraded_without_waiting_for_its_database(second, gcache, rejected):
    nodes = {A: NEW, B: second, C: replace(OLD, kept=gcache)}
    assert release_checks.find_nodes_rejected_by_galera(nodes, "trixie") == rejected


def test_debian_release_upgrade_interrupted_at_its_last_step_is_resumed():
    assert decide(NEW, NEW, replace(NEW, begun=True)).action == "move"


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (None, f"{B}: cannot read its Debian release and package state"),
        (replace(OLD, release="bullseye"), f"{B} runs bullseye: only Debian 12 can be upgraded to 13"),
        (replace(OLD, free=900), f"{B} has 900 MB of free disk, 3000 MB are needed"),
        (replace(OLD, boot=90), f"{B} has 90 MB free on /boot, 300 MB are needed"),
        (replace(OLD, boot_loader="has no disk configured"), f"{B} has no disk configured"),
        (replace(OLD, held=("apache2",)), "apt-mark unhold apache2"),
        (
            replace(OLD, newer=("bash", "tar")),
            f"{B} has 2 pending package updates for its current Debian release: run tasks/upgrade.py",
        ),
        (replace(OLD, hour=900 << 20), 'wsrep_provider_options = {"gcache.size": "1G"}'),
        (replace(OLD, hour=0, kept=None), f"{B}: MariaDB does not answer"),
    ],
)
def test_debian_release_upgrade_is_refused_with_the_reason_if_a_node_is_not_ready(state, message):
    refused = decide(OLD, state, OLD)
    assert refused.action == "refuse"
    assert message in refused.reason


def test_debian_release_upgrade_skips_the_checks_on_an_already_upgraded_node():
    assert decide(replace(NEW, free=10, held=("x",)), OLD, OLD).action == "move"


def test_resumed_debian_release_upgrade_skips_the_free_space_checks():
    assert decide(NEW, replace(OLD, begun=True, free=900, boot=90), OLD).action == "move"


def test_debian_release_upgrade_is_refused_if_drupal_does_not_support_the_new_php():
    assert (
        "Drupal 10.3.1 does not support the PHP of Debian 13" in decide(OLD, OLD, OLD, drupal=["10.3.1", None]).reason
    )
    for version in ("10.6.2", "11.4.7", "1.0.0", None):
        assert decide(OLD, OLD, OLD, drupal=[version]).action == "move"


def test_debian_release_upgrade_without_backups_needs_confirmation_only_at_the_start():
    assert "--data confirm=hacloud" in decide(OLD, OLD, OLD, safe=False, cluster="hacloud").reason
    assert decide(OLD, replace(NEW, begun=True), OLD, safe=False).action == "move"


@pytest.mark.parametrize("release", ["trixie", "13", 13])
def test_target_debian_release_may_be_given_by_codename_or_number(release):
    assert release_checks.parse_target_release(release) == "trixie"


def test_upgrade_to_an_unsupported_debian_release_is_refused():
    with pytest.raises(PyinfraError, match=r"release=forky: only an upgrade to trixie \(Debian 13\) is supported"):
        prepare("tasks/upgrade.py", release="forky")


def test_debian_release_upgrade_is_refused_if_reboots_are_disabled():
    with pytest.raises(PyinfraError, match="reboot=False cannot be combined with release"):
        prepare("tasks/upgrade.py", release="trixie", reboot=False)


def test_node_offline_in_pacemaker_is_detected_from_another_nodes_status():
    peer = parse_capture("trixie", "cluster")
    nodes = tuple(replace(node, online=node.name != C) for node in peer.status.nodes)
    other_peer = replace(peer, status=replace(peer.status, nodes=nodes))
    assert decisions.find_nodes_offline_in_pacemaker({A: other_peer, B: None, C: None}) == [C]
    assert decisions.find_nodes_offline_in_pacemaker(dict.fromkeys(NAMES, peer)) == []


def test_status_reports_an_unfinished_debian_upgrade_and_how_to_finish_it():
    assert list_messages(describe_unfinished_upgrade({A: 13, B: 12, C: 12}, recorded=True)) == [
        f"an upgrade to Debian 13 is under way, {B}, {C} still to go: finish it with tasks/upgrade.py --data release=13"
    ]
    assert (
        "its last step is left"
        in list_messages(describe_unfinished_upgrade(dict.fromkeys(NAMES, 13), recorded=True))[0]
    )
    assert list_messages(describe_unfinished_upgrade(dict.fromkeys(NAMES, 13), recorded=False)) == []
    assert "do not work together" in list_messages(describe_unfinished_upgrade({A: 13, B: 12}, recorded=False))[0]


def test_debian_release_upgrade_checks_nodes_then_writes_php_settings_then_upgrades():
    names = prepare("tasks/upgrade.py", release="trixie", confirm="hacloud").operations
    assert [name for name in names if "Debian 13" in name] == [
        "Upgrade: nodes can go to Debian 13",
        "Upgrade: PHP settings for Debian 13",
        "Upgrade: Debian 13, one node after the other",
    ]
