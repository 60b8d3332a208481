"""Whether a cluster may go from one Debian release to the next: each reason is a sentence with the way out."""

import json
from dataclasses import replace

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.machine.decisions import describe_unfinished_upgrade
from webha.upkeep import decisions, release_checks
from webha.upkeep.facts import ReleaseUpgradeReadiness
from webha.upkeep.release_checks import NodeUpgradeState

from ..captured_facts import fact
from ..prepared import prepare
from ..stubs import NAMES

A, B, C = NAMES
OLD = NodeUpgradeState("bookworm", False, 9000, (), (), 20 << 20, 256 << 20)
NEW = replace(OLD, release="trixie")


def verdict(*nodes, **more):
    return release_checks.decide_release_upgrade(dict(zip(NAMES, nodes, strict=True)), "trixie", **more)


def test_a_whole_cluster_goes_and_one_that_is_there_does_not():
    assert verdict(OLD, OLD, OLD).action == "move"
    assert verdict(NEW, OLD, NEW).action == "move"
    assert verdict(NEW, NEW, NEW).action == "nothing"


def test_what_was_cut_off_at_its_last_step_is_gone_on_with():
    assert verdict(NEW, NEW, replace(NEW, begun=True)).action == "move"


@pytest.mark.parametrize(
    ("one", "words"),
    [
        (None, f"{B}: cannot tell what it runs"),
        (replace(OLD, release="bullseye"), f"{B} runs bullseye: only Debian 12 goes to 13"),
        (replace(OLD, free=900), f"{B} has 900 MB of free disk, 3000 MB are needed"),
        (replace(OLD, boot=90), f"{B} has 90 MB free on /boot, 300 MB are needed"),
        (replace(OLD, boot_loader="has no disk configured"), f"{B} has no disk configured"),
        (replace(OLD, held=("apache2",)), "apt-mark unhold apache2"),
        (replace(OLD, newer=("bash", "tar")), f"{B} lacks 2 newer packages of its own release: run tasks/upgrade.py"),
        (replace(OLD, hour=900 << 20), 'wsrep_provider_options = {"gcache.size": "1G"}'),
        (replace(OLD, hour=0, kept=None), f"{B}: MariaDB does not answer"),
    ],
)
def test_a_node_that_is_not_fit_is_refused_with_the_way(one, words):
    refused = verdict(OLD, one, OLD)
    assert refused.action == "refuse"
    assert words in refused.reason


def test_a_node_that_is_there_already_is_asked_nothing_more():
    assert verdict(replace(NEW, free=10, held=("x",)), OLD, OLD).action == "move"


def test_what_a_node_has_fetched_is_not_counted_against_it():
    assert verdict(NEW, replace(OLD, begun=True, free=900, boot=90), OLD).action == "move"


def test_a_site_that_the_newer_php_does_not_run_goes_first():
    assert (
        "Drupal 10.3.1 does not support the PHP of Debian 13" in verdict(OLD, OLD, OLD, drupal=["10.3.1", None]).reason
    )
    for fits in ("10.6.2", "11.4.7", "1.0.0", None):
        assert verdict(OLD, OLD, OLD, drupal=[fits]).action == "move"


def test_without_restore_points_a_person_has_to_know_but_once():
    assert "--data confirm=hacloud" in verdict(OLD, OLD, OLD, safe=False, cluster="hacloud").reason
    assert verdict(OLD, replace(NEW, begun=True), OLD, safe=False).action == "move"


@pytest.mark.parametrize("asked", ["trixie", "13", 13])
def test_the_release_has_a_name_and_a_number(asked):
    assert release_checks.parse_target_release(asked) == "trixie"


def test_another_release_is_refused():
    with pytest.raises(PyinfraError, match=r"release=forky: there is a way to trixie \(Debian 13\) only"):
        prepare("tasks/upgrade.py", release="forky")


def test_a_machine_that_may_not_start_anew_stays_where_it_is():
    with pytest.raises(PyinfraError, match="reboot=False does not go with release"):
        prepare("tasks/upgrade.py", release="trixie", reboot=False)


def test_a_node_that_pacemaker_lacks_is_known():
    peer = fact("trixie", "cluster")
    nodes = tuple(replace(one, online=one.name != C) for one in peer.status.nodes)
    seen = replace(peer, status=replace(peer.status, nodes=nodes))
    assert decisions.find_nodes_offline_in_pacemaker({A: seen, B: None, C: None}) == [C]
    assert decisions.find_nodes_offline_in_pacemaker(dict.fromkeys(NAMES, peer)) == []


def test_the_status_says_how_an_upgrade_goes_on():
    assert describe_unfinished_upgrade({A: 13, B: 12, C: 12}, recorded=True) == [
        f"an upgrade to Debian 13 is under way, {B}, {C} still to go: finish it by tasks/upgrade.py --data release=13"
    ]
    assert "its last step is left" in describe_unfinished_upgrade(dict.fromkeys(NAMES, 13), recorded=True)[0]
    assert describe_unfinished_upgrade(dict.fromkeys(NAMES, 13), recorded=False) == []
    assert "do not work together" in describe_unfinished_upgrade({A: 13, B: 12}, recorded=False)[0]


def test_the_upgrade_is_planned_in_its_order():
    names = prepare("tasks/upgrade.py", release="trixie", confirm="hacloud").operations
    assert [name for name in names if "Debian 13" in name] == [
        "Upgrade: nodes can go to Debian 13",
        "Upgrade: PHP settings for Debian 13",
        "Upgrade: Debian 13, one node after the other",
    ]


@pytest.mark.parametrize("disks", [[], ["/dev/sdx"]])
def test_the_answer_of_the_previous_releases_program_is_read(disks):
    answer = {"release": "bookworm", "begun": False, "free": 9000, "boot": 900, "no_disks": disks}
    answer |= {"held": [], "newer": [], "hour": 0, "kept": 1}
    standing = ReleaseUpgradeReadiness().process(
        ["@@webha-begin examine", f"done {json.dumps(answer)}", "@@webha-end examine 0"]
    )
    assert ("/dev/sdx" in standing.boot_loader) == bool(disks)
