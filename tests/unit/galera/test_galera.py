import pytest

from webha.galera.decisions import decide_bootstrap, decide_join, decide_restart, find_cluster_problems
from webha.galera.state import GaleraNodeState, parse_grants, parse_grastate, parse_status
from webha.ground.probe import ProbeError
from webha.ground.problem import list_messages
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

OURS = "772159c2-e6ae-11f1-b424-5a194bf1f37b"
OTHER = "0a0a0a0a-e6ae-11f1-b424-5a194bf1f37b"
NAMES = ("a", "b", "c")


def build_status(*, cluster="Primary", comment="Synced", size=3, uuid=OURS, ready="ON", connected="ON"):
    return {
        "wsrep_cluster_status": cluster,
        "wsrep_local_state_comment": comment,
        "wsrep_cluster_size": str(size),
        "wsrep_cluster_state_uuid": uuid,
        "wsrep_ready": ready,
        "wsrep_connected": connected,
    }


def synced(**changes):
    return GaleraNodeState(
        True, "active", build_status(**changes), Grastate(OURS, -1, False), configured="x", running="x"
    )


def stopped(build_grastate_text=None, databases=(), unit="inactive"):
    return GaleraNodeState(True, unit, grastate=build_grastate_text, databases=databases, configured="x")


BARE = stopped()
WAS_MEMBER = stopped(Grastate(OURS, 12, False), ("drupal",))


def by_node(*members):
    return dict(zip(NAMES, members, strict=True))


def build_grastate_text(uuid=OURS, seqno="-1", safe="0"):
    return f"# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   {seqno}\nsafe_to_bootstrap: {safe}\n"


@pytest.mark.parametrize(
    ("text", "state"),
    [
        (build_grastate_text(), Grastate(OURS, -1, False)),
        (build_grastate_text(seqno="1424", safe="1"), Grastate(OURS, 1424, True)),
        (build_grastate_text(NO_HISTORY_UUID), Grastate(NO_HISTORY_UUID, -1, False)),
        (build_grastate_text(OURS.upper()), Grastate(OURS, -1, False)),
        (f"uuid: {OURS}\nseqno: 5\n", Grastate(OURS, 5, False)),
        (build_grastate_text() + "cert_index:\n", Grastate(OURS, -1, False)),
        (build_grastate_text(safe=""), Grastate(OURS, -1, False)),
    ],
)
def test_grastate_parser_reads_uuid_seqno_and_safe_to_bootstrap(text, state):
    assert parse_grastate(text) == state


@pytest.mark.parametrize(
    "text",
    [
        "",
        "garbage",
        "\0\0\0\0",
        "seqno: 5\n",
        f"uuid: {OURS}\n",
        build_grastate_text(seqno=""),
        build_grastate_text(seqno="x"),
        build_grastate_text()[:40],
    ],
)
def test_grastate_parser_raises_an_error_for_a_damaged_file(text):
    with pytest.raises(ProbeError, match=r"grastate\.dat is damaged"):
        parse_grastate(text)


@pytest.mark.parametrize(("uuid", "history"), [(NO_HISTORY_UUID, False), (OURS, True)])
def test_grastate_with_the_zero_uuid_counts_as_having_no_cluster_history(uuid, history):
    assert parse_grastate(build_grastate_text(uuid)).has_history is history


def test_wsrep_status_parser_lowercases_names_and_keeps_empty_values():
    assert parse_status("WSREP_ready\tON\nwsrep_evs_delayed\t\n\n") == {"wsrep_ready": "ON", "wsrep_evs_delayed": ""}


@pytest.mark.parametrize(
    "change", [{"cluster": "non-Primary"}, {"comment": "Donor/Desynced"}, {"ready": "OFF"}, {"connected": "OFF"}]
)
def test_running_mariadb_counts_as_synced_only_if_primary_ready_and_connected(change):
    member = synced(**change)
    assert member.is_running
    assert not member.is_synced


@pytest.mark.parametrize(
    ("unit", "is_running"),
    [
        ("active", True),
        ("activating", True),
        ("deactivating", True),
        ("reloading", True),
        ("inactive", False),
        ("failed", False),
    ],
)
def test_mariadb_counts_as_running_while_its_unit_starts_or_stops(unit, is_running):
    assert GaleraNodeState(True, unit).is_running is is_running


def test_galera_is_bootstrapped_on_three_freshly_installed_nodes():
    assert decide_bootstrap(by_node(BARE, BARE, BARE)).action == "bootstrap"


@pytest.mark.parametrize(
    "member", [stopped(Grastate(NO_HISTORY_UUID, -1, False)), stopped(databases=("old",)), stopped(unit="failed")]
)
def test_galera_is_bootstrapped_if_no_node_has_a_cluster_history(member):
    assert decide_bootstrap(by_node(member, BARE, BARE)).action == "bootstrap"


@pytest.mark.parametrize(
    "others", [(BARE, BARE), (synced(), synced()), (WAS_MEMBER, BARE)], ids=["bare", "primary", "stopped"]
)
def test_galera_bootstrap_is_refused_if_a_node_does_not_answer(others):
    verdict = decide_bootstrap(by_node(others[0], None, others[1]))
    assert verdict.action == "refuse"
    assert "cannot read the database state of b" in verdict.reason


@pytest.mark.parametrize("others", [(BARE, BARE), (WAS_MEMBER, BARE), (stopped(unit="activating"), BARE)])
def test_galera_is_not_bootstrapped_if_a_primary_component_exists(others):
    verdict = decide_bootstrap(by_node(others[0], synced(), others[1]))
    assert verdict.action == "nothing"
    assert "is on b" in verdict.reason


@pytest.mark.parametrize(
    "member", [synced(cluster="non-Primary"), stopped(unit="activating"), GaleraNodeState(True, "active")]
)
def test_galera_bootstrap_is_refused_while_mariadb_runs_without_a_primary_component(member):
    verdict = decide_bootstrap(by_node(BARE, BARE, member))
    assert verdict.action == "refuse"
    assert "runs on c without a primary component" in verdict.reason


@pytest.mark.parametrize("seqno", [-1, 0, 1424])
@pytest.mark.parametrize("node_name", NAMES)
def test_galera_bootstrap_is_refused_if_any_node_has_a_cluster_history(node_name, seqno):
    members = by_node(BARE, BARE, BARE) | {node_name: stopped(Grastate(OURS, seqno, False))}
    verdict = decide_bootstrap(members)
    assert verdict.action == "refuse"
    assert f"{node_name}: cluster {OURS}, seqno {seqno}, safe_to_bootstrap 0" in verdict.reason
    assert "galera_recovery" in verdict.reason


def test_error_refusing_a_galera_bootstrap_after_a_clean_shutdown_names_the_last_node_to_stop():
    verdict = decide_bootstrap(by_node(WAS_MEMBER, stopped(Grastate(OURS, 14, True)), WAS_MEMBER))
    assert verdict.action == "refuse"
    assert "b was the last to stop: run 'galera_new_cluster' there" in verdict.reason


def test_galera_recovery_is_advised_if_two_nodes_are_marked_safe_to_bootstrap():
    safe = stopped(Grastate(OURS, 14, True))
    assert "galera_recovery" in decide_bootstrap(by_node(safe, safe, WAS_MEMBER)).reason


def test_freshly_installed_node_may_join_the_galera_primary_component():
    verdict = decide_join("c", by_node(synced(), synced(), BARE))
    assert verdict.action == "join"
    assert "a, b" in verdict.reason


@pytest.mark.parametrize(
    "member",
    [
        WAS_MEMBER,
        stopped(Grastate(OURS, -1, False), ("drupal",), "failed"),
        stopped(Grastate(NO_HISTORY_UUID, -1, False)),
        stopped(unit="activating"),
        synced(comment="Joined"),
    ],
)
def test_stopped_or_still_starting_galera_member_may_join_the_cluster(member):
    assert decide_join("b", by_node(synced(), member, BARE)).action == "join"


def test_galera_join_is_skipped_for_a_synced_node():
    assert decide_join("b", by_node(None, synced(size=1), None)).action == "nothing"


def test_galera_join_is_refused_for_a_node_whose_state_is_unknown():
    assert decide_join("b", by_node(synced(), None, synced())).action == "refuse"


@pytest.mark.parametrize(
    "others", [(BARE, BARE), (None, None), (synced(cluster="non-Primary"), BARE), (WAS_MEMBER, None)]
)
def test_galera_join_is_refused_without_a_primary_component(others):
    verdict = decide_join("b", by_node(others[0], BARE, others[1]))
    assert verdict.action == "refuse"
    assert "nothing to join" in verdict.reason


def test_galera_join_is_refused_if_the_primary_nodes_belong_to_different_clusters():
    verdict = decide_join("c", by_node(synced(), synced(uuid=OTHER), BARE))
    assert verdict.action == "refuse"
    assert OURS in verdict.reason
    assert OTHER in verdict.reason


def test_galera_join_is_refused_for_a_node_with_data_of_another_cluster():
    verdict = decide_join("c", by_node(synced(), synced(), stopped(Grastate(OTHER, 7, False), ("shop",))))
    assert verdict.action == "refuse"
    assert OTHER in verdict.reason
    assert "erase" in verdict.reason


@pytest.mark.parametrize("state", [None, Grastate(NO_HISTORY_UUID, -1, False)])
def test_galera_join_is_refused_if_it_would_erase_a_new_nodes_own_databases(state):
    verdict = decide_join("c", by_node(synced(), synced(), stopped(state, ("blog", "shop"))))
    assert verdict.action == "refuse"
    assert "blog, shop" in verdict.reason


def build_outdated_node(running="old"):
    return GaleraNodeState(True, "active", build_status(), Grastate(OURS, -1, False), configured="new", running=running)


@pytest.mark.parametrize("running", ["old", None])
def test_mariadb_with_an_outdated_configuration_restarts_if_all_other_nodes_are_synced(running):
    assert decide_restart("b", by_node(synced(), build_outdated_node(running), synced())).action == "restart"


@pytest.mark.parametrize("other", [None, BARE, synced(comment="Donor/Desynced"), synced(cluster="non-Primary")])
def test_mariadb_restart_is_refused_while_another_node_is_not_synced(other):
    verdict = decide_restart("b", by_node(synced(), build_outdated_node(), other))
    assert verdict.action == "refuse"
    assert "c is not Synced" in verdict.reason


@pytest.mark.parametrize("member", [synced(), stopped()])
def test_mariadb_needs_no_restart_if_it_is_stopped_or_runs_the_current_configuration(member):
    assert decide_restart("b", by_node(None, member, BARE)).action == "nothing"


def test_mariadb_restart_is_refused_on_a_node_whose_state_is_unknown():
    assert decide_restart("b", by_node(synced(), None, synced())).action == "refuse"


def test_galera_health_check_finds_no_problem_with_three_synced_nodes():
    assert list_messages(find_cluster_problems(by_node(synced(), synced(), synced()))) == []


@pytest.mark.parametrize(
    ("member", "message"),
    [
        (None, "b: unknown, MariaDB did not report its state"),
        (BARE, "b: MariaDB is not Synced in a primary component (inactive, no answer)"),
        (synced(comment="Joined"), "b: MariaDB is not Synced in a primary component (active, Joined)"),
        (synced(size=1), "b: Galera sees 1 of 3 nodes"),
    ],
)
def test_galera_health_check_names_the_unhealthy_node_and_its_state(member, message):
    assert list_messages(find_cluster_problems(by_node(synced(), member, synced()))) == [message]


@pytest.mark.parametrize(
    ("text", "granted"),
    [
        (
            "GRANT RELOAD, PROCESS, LOCK TABLES ON *.* TO `mysql`@`localhost` IDENTIFIED VIA unix_socket",
            {"RELOAD", "PROCESS", "LOCK TABLES"},
        ),
        ("GRANT ALL PRIVILEGES ON *.* TO `root`@`localhost`", {"ALL PRIVILEGES"}),
        (
            "GRANT usage ON *.* TO `x`@`localhost`\nGRANT SELECT ON `db`.* TO `x`@`localhost`",
            {"USAGE", "SELECT ON `db`.*"},
        ),
        ("GRANT PROXY ON ''@'%' TO 'root'@'localhost' WITH GRANT OPTION", {"PROXY ON ''@'%'", "GRANT OPTION"}),
        ("GRANT `editor` TO `x`@`localhost`", {"`EDITOR` TO `X`@`LOCALHOST`"}),
        ("", set()),
    ],
)
def test_show_grants_parser_distinguishes_global_from_per_database_privileges(text, granted):
    assert parse_grants(text) == granted
