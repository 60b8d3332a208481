"""Databases of ours without a history: which are the newest is not known, and nobody's are copied over."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha.galera.decisions import decide_bootstrap, decide_join, find_deploy_blockers
from webha.galera.recovery import describe_recovery_options
from webha.galera.state import GaleraNodeState
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

from .test_galera import BARE, OTHER, OURS, WAS_MEMBER, status, stopped, synced

NAMES = ("a", "b", "c")
DENIED = "ERROR 1045 (28000): Access denied"
MARKED = replace(BARE, databases=("drupal",), made=("drupal",))
ZERO = replace(MARKED, grastate=Grastate(NO_HISTORY_UUID, -1, False))
UNMARKED = replace(BARE, databases=("drupal",))
CUT = replace(ZERO, joining=True)


def of(*members):
    return dict(zip(NAMES, members, strict=True))


@pytest.mark.parametrize(
    "members",
    [
        of(MARKED, MARKED, MARKED),
        of(MARKED, MARKED, BARE),
        of(MARKED, BARE, ZERO),
        of(BARE, MARKED, ZERO),
        of(MARKED, CUT, BARE),
    ],
)
def test_where_several_nodes_hold_ours_and_none_a_history_nothing_is_bootstrapped(members):
    verdict = decide_bootstrap(members)
    assert verdict.action == "refuse"
    assert find_deploy_blockers(members) == [verdict.reason]
    for name, member in members.items():
        assert (f"{name} (drupal" in verdict.reason) is bool(member.made)
    assert "Cannot tell which node has the newest data" in verdict.reason
    assert "'galera_recovery' prints --wsrep_start_position=UUID:seqno" in verdict.reason
    assert "'rm -f /var/lib/mysql/grastate.dat; galera_new_cluster', then run this again" in verdict.reason


def test_a_copy_that_was_cut_off_is_said_beside_its_node():
    assert "b (drupal, a copy that was cut off)" in decide_bootstrap(of(MARKED, CUT, BARE)).reason


@pytest.mark.parametrize("others", [(BARE, BARE), (stopped(Grastate(NO_HISTORY_UUID, -1, False)), BARE)])
@pytest.mark.parametrize("first", [MARKED, ZERO])
def test_the_first_alone_brings_its_databases_to_machines_that_hold_none(first, others):
    members = of(first, *others)
    assert decide_bootstrap(members).action == "bootstrap"
    assert find_deploy_blockers(members, "drupal") == []


def test_another_node_alone_is_not_copied_over_by_an_empty_first():
    for members in (of(BARE, MARKED, BARE), of(stopped(databases=("old",)), MARKED, BARE)):
        reason = decide_bootstrap(members).reason
        assert decide_bootstrap(members).action == "refuse"
        assert "Bootstrapping on a would overwrite them, so it was not done. On b: 'rm -f" in reason
        assert find_deploy_blockers(members) == [reason]


def test_copies_that_were_cut_off_make_no_cluster():
    for members in (of(CUT, BARE, BARE), of(CUT, CUT, BARE)):
        assert "none of them is complete. Restore a backup" in decide_bootstrap(members).reason
        assert "galera_new_cluster" not in decide_bootstrap(members).reason


def test_without_our_configuration_the_way_is_the_inventorys_order():
    bare = replace(MARKED, configured=None)
    (said,) = find_deploy_blockers(of(bare, bare, BARE))
    assert (
        "Put the node whose data you keep first in inventory.py, save the content of /var/lib/mysql on the others"
        in said
    )
    assert "galera_new_cluster" not in said
    (said,) = find_deploy_blockers(of(BARE, bare, BARE))
    assert "Put b first in inventory.py, then run this again" in said


def test_the_sites_database_of_before_the_mark_counts_and_is_not_told_to_be_dropped():
    (said,) = find_deploy_blockers(of(UNMARKED, UNMARKED, UNMARKED), "drupal")
    assert "a (drupal); b (drupal); c (drupal)" in said
    assert "drop" not in said
    assert any(
        "move them out of /var/lib/mysql" in one for one in find_deploy_blockers(of(UNMARKED, UNMARKED, BARE), "other")
    )


def test_one_that_starts_may_be_primary_when_its_turn_comes():
    members = of(replace(MARKED, unit="activating"), MARKED, MARKED)
    assert find_deploy_blockers(members) == []
    verdict = decide_bootstrap(members)
    assert verdict.action == "refuse"
    assert "a: no cluster history, database drupal, activating" in verdict.reason
    assert "Cannot tell which node has the newest data" in verdict.reason


def test_who_never_was_a_member_and_runs_is_stopped_first():
    assert "No node was ever in a cluster: stop MariaDB where it runs" in describe_recovery_options(
        of(replace(BARE, unit="active"), BARE, BARE)
    )


def test_beside_a_history_a_node_without_one_is_compared_by_hand_and_not_called_behind():
    words = describe_recovery_options(of(stopped(Grastate(OURS, 12, True)), MARKED, BARE))
    assert "No grastate.dat records the position of b, so webha-galera-keeper leaves the decision to you" in words
    assert "was the last to stop" not in words
    assert "is the most advanced" not in words
    assert "on a, b 'systemctl stop webha-galera-keeper" in words
    assert "(on b 'rm -f /var/lib/mysql/grastate.dat; galera_new_cluster')" in words


def test_a_join_says_what_it_copies_over():
    assert decide_join("c", of(synced(), synced(), MARKED)).reason == (
        "c can join a, b, with a full copy that replaces its own databases of unknown age (drupal)"
    )
    assert "full copy" not in decide_join("c", of(synced(), synced(), WAS_MEMBER)).reason


GRASTATES = st.sampled_from(
    [
        None,
        *(
            Grastate(uuid, seqno, safe)
            for uuid in (NO_HISTORY_UUID, OURS, OTHER)
            for seqno in (-1, 7)
            for safe in (True, False)
        ),
    ]
)
STOPPED = st.builds(
    GaleraNodeState,
    installed=st.booleans(),
    unit=st.sampled_from(["inactive", "failed", "activating", "active"]),
    status=st.sampled_from([{}, {}, {}, status(cluster="non-Primary", comment="Initialized")]),
    grastate=GRASTATES,
    here=st.booleans(),
    databases=st.sampled_from([(), ("drupal",), ("drupal", "shop")]),
    made=st.sampled_from([(), ("drupal",)]),
    strangers=st.sampled_from([(), (), ("x.sql",)]),
    joining=st.booleans(),
    configured=st.sampled_from([None, "x"]),
    shut_out=st.sampled_from([None, None, None, DENIED]),
)
MEMBERS = st.tuples(*[st.one_of(STOPPED, st.just(BARE), st.just(MARKED), st.none())] * 3)


@given(MEMBERS)
def test_no_bootstrap_is_followed_by_a_copy_over_databases_of_ours(found):
    """Whatever the three hold while none is primary."""
    members = of(*found)
    verdict = decide_bootstrap(members)
    if verdict.action != "bootstrap":
        assert verdict.action == "refuse"
        return
    assert not (set(members["a"].made) & set(members["a"].databases) and members["a"].joining)
    after = members | {"a": synced(size=1)}
    for name in ("b", "c"):
        if decide_join(name, after).action == "join":
            assert not set(members[name].databases) & set(members[name].made)
            assert members[name].joining or not members[name].databases
    one = {name: member for name, member in members.items() if member is not None and member.databases_of_unknown_age}
    assert set(one) <= {"a"}


@given(MEMBERS)
def test_what_the_bootstrap_refuses_for_its_age_was_refused_before_anything_changed(found):
    members = of(*found)
    verdict = decide_bootstrap(members)
    if "of unknown age" in verdict.reason and not any(one and one.unit == "activating" for one in found):
        assert any("of unknown age" in line for line in find_deploy_blockers(members))
