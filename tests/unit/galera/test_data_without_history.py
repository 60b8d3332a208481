"""Managed databases without a cluster history are never overwritten, because it is unknown which are the newest."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from webha.galera.decisions import decide_bootstrap, decide_join, find_deploy_blockers
from webha.galera.recovery import describe_recovery_options
from webha.galera.state import GaleraNodeState
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

from .test_galera import BARE, OTHER, OURS, WAS_MEMBER, build_status, stopped, synced

NAMES = ("a", "b", "c")
DENIED = "ERROR 1045 (28000): Access denied"
MARKED = replace(BARE, databases=("drupal",), made=("drupal",))
ZERO_UUID = replace(MARKED, grastate=Grastate(NO_HISTORY_UUID, -1, False))
UNMARKED = replace(BARE, databases=("drupal",))
INTERRUPTED_COPY = replace(ZERO_UUID, joining=True)


def by_node(*members):
    return dict(zip(NAMES, members, strict=True))


@pytest.mark.parametrize(
    "members",
    [
        by_node(MARKED, MARKED, MARKED),
        by_node(MARKED, MARKED, BARE),
        by_node(MARKED, BARE, ZERO_UUID),
        by_node(BARE, MARKED, ZERO_UUID),
        by_node(MARKED, INTERRUPTED_COPY, BARE),
    ],
)
def test_galera_bootstrap_is_refused_if_several_nodes_have_site_data_but_no_cluster_history(members):
    verdict = decide_bootstrap(members)
    assert verdict.action == "refuse"
    assert find_deploy_blockers(members) == [verdict.reason]
    for name, member in members.items():
        assert (f"{name} (drupal" in verdict.reason) is bool(member.made)
    assert "Cannot tell which node has the newest data" in verdict.reason
    assert "'galera_recovery' prints --wsrep_start_position=UUID:seqno" in verdict.reason
    assert "'rm -f /var/lib/mysql/grastate.dat; galera_new_cluster', then run this again" in verdict.reason


def test_error_refusing_a_galera_bootstrap_points_out_a_node_whose_state_transfer_was_interrupted():
    assert "b (drupal, a copy that was cut off)" in decide_bootstrap(by_node(MARKED, INTERRUPTED_COPY, BARE)).reason


@pytest.mark.parametrize("others", [(BARE, BARE), (stopped(Grastate(NO_HISTORY_UUID, -1, False)), BARE)])
@pytest.mark.parametrize("first", [MARKED, ZERO_UUID])
def test_galera_is_bootstrapped_if_only_the_first_node_has_databases(first, others):
    members = by_node(first, *others)
    assert decide_bootstrap(members).action == "bootstrap"
    assert find_deploy_blockers(members, "drupal") == []


def test_galera_bootstrap_is_refused_if_the_first_node_would_overwrite_another_nodes_database():
    for members in (by_node(BARE, MARKED, BARE), by_node(stopped(databases=("old",)), MARKED, BARE)):
        reason = decide_bootstrap(members).reason
        assert decide_bootstrap(members).action == "refuse"
        assert "Bootstrapping on a would overwrite them, so it was not done. On b: 'rm -f" in reason
        assert find_deploy_blockers(members) == [reason]


def test_galera_bootstrap_advises_a_restore_if_only_incomplete_database_copies_exist():
    for members in (by_node(INTERRUPTED_COPY, BARE, BARE), by_node(INTERRUPTED_COPY, INTERRUPTED_COPY, BARE)):
        assert "none of them is complete. Restore a backup" in decide_bootstrap(members).reason
        assert "galera_new_cluster" not in decide_bootstrap(members).reason


def test_deploy_advises_listing_the_node_with_the_database_first_if_galera_is_not_configured():
    unconfigured = replace(MARKED, configured=None)
    (message,) = find_deploy_blockers(by_node(unconfigured, unconfigured, BARE))
    assert (
        "Put the node whose data you keep first in inventory.py, save the content of /var/lib/mysql on the others"
        in message
    )
    assert "galera_new_cluster" not in message
    (message,) = find_deploy_blockers(by_node(BARE, unconfigured, BARE))
    assert "Put b first in inventory.py, then run this again" in message


def test_site_database_not_labelled_as_created_by_the_deploy_blocks_it_without_advice_to_drop_it():
    (message,) = find_deploy_blockers(by_node(UNMARKED, UNMARKED, UNMARKED), "drupal")
    assert "a (drupal); b (drupal); c (drupal)" in message
    assert "drop" not in message
    assert any(
        "move them out of /var/lib/mysql" in blocker
        for blocker in find_deploy_blockers(by_node(UNMARKED, UNMARKED, BARE), "other")
    )


def test_mariadb_still_starting_with_data_of_unknown_age_passes_preflight_but_blocks_galera_bootstrap():
    members = by_node(replace(MARKED, unit="activating"), MARKED, MARKED)
    assert find_deploy_blockers(members) == []
    verdict = decide_bootstrap(members)
    assert verdict.action == "refuse"
    assert "a: no cluster history, database drupal, activating" in verdict.reason
    assert "Cannot tell which node has the newest data" in verdict.reason


def test_galera_recovery_advice_is_to_stop_mariadb_if_no_node_was_ever_a_member():
    assert "No node was ever in a cluster: stop MariaDB where it runs" in describe_recovery_options(
        by_node(replace(BARE, unit="active"), BARE, BARE)
    )


def test_galera_recovery_advice_asks_for_a_manual_comparison_if_a_node_lacks_grastate():
    advice = describe_recovery_options(by_node(stopped(Grastate(OURS, 12, True)), MARKED, BARE))
    assert "No grastate.dat records the position of b, so webha-galera-keeper leaves the decision to you" in advice
    assert "was the last to stop" not in advice
    assert "is the most advanced" not in advice
    assert "on a, b 'systemctl stop webha-galera-keeper" in advice
    assert "(on b 'rm -f /var/lib/mysql/grastate.dat; galera_new_cluster')" in advice


def test_galera_join_names_the_local_databases_that_the_state_transfer_will_overwrite():
    assert decide_join("c", by_node(synced(), synced(), MARKED)).reason == (
        "c can join a, b, with a full copy that replaces its own databases of unknown age (drupal)"
    )
    assert "full copy" not in decide_join("c", by_node(synced(), synced(), WAS_MEMBER)).reason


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
    status=st.sampled_from([{}, {}, {}, build_status(cluster="non-Primary", comment="Initialized")]),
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
def test_galera_bootstrap_never_leads_to_overwriting_site_databases_on_another_node(states):
    """This holds for any data on the three nodes while none is primary."""
    members = by_node(*states)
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
    with_databases = {
        name: member for name, member in members.items() if member is not None and member.databases_of_unknown_age
    }
    assert set(with_databases) <= {"a"}


@given(MEMBERS)
def test_preflight_check_reports_databases_of_unknown_age_whenever_they_would_block_galera_bootstrap(states):
    members = by_node(*states)
    verdict = decide_bootstrap(members)
    if "of unknown age" in verdict.reason and not any(state and state.unit == "activating" for state in states):
        assert any("of unknown age" in line for line in find_deploy_blockers(members))
