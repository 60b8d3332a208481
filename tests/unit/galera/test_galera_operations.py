import os

import pytest

from webha.galera import operations as galera
from webha.galera.facts import AccountGrants, Galera
from webha_node.galera.grastate import Grastate

from ..stubs import NAMES, execute, execute_operation, fake_program
from .test_galera import BARE, WAS_MEMBER, build_outdated_node, build_status, stopped, synced


def by_node(*members):
    return dict(zip(NAMES, members, strict=True))


def test_bootstrap_operation_runs_galera_new_cluster_on_fresh_nodes_and_waits_until_synced():
    start, wait = execute_operation(galera.bootstrap_cluster, NAMES, peers=by_node(BARE, BARE, BARE)).texts
    assert "galera_new_cluster" in start
    assert "Synced in a primary component of 1 or more" in wait


def test_bootstrap_operation_does_nothing_if_a_galera_primary_component_exists():
    assert execute_operation(galera.bootstrap_cluster, NAMES, peers=by_node(BARE, synced(), BARE)).idle


@pytest.mark.parametrize(
    "members", [(None, BARE, BARE), (WAS_MEMBER, BARE, BARE), (synced(cluster="non-Primary"), BARE, BARE)]
)
def test_galera_bootstrap_operation_refuses_if_a_nodes_state_is_unknown_or_it_was_in_a_cluster_before(members):
    outcome = execute_operation(galera.bootstrap_cluster, NAMES, peers=by_node(*members))
    assert outcome.refused
    assert not outcome.text.startswith("sh")


def test_galera_join_operation_starts_mariadb_on_a_fresh_node_and_waits_until_synced():
    start, wait = execute_operation(
        galera.join_cluster, "nodoha3", NAMES, peers=by_node(synced(), synced(), BARE)
    ).texts
    assert "systemctl start mariadb.service" in start
    assert "galera_new_cluster" not in start
    assert "primary component of 2 or more" in wait


def test_galera_join_operation_does_nothing_on_a_synced_node():
    assert execute_operation(galera.join_cluster, "nodoha3", NAMES, peers=by_node(None, None, synced())).idle


@pytest.mark.parametrize("member", [None, stopped(Grastate("0" * 8, 1, False)), stopped(databases=("own",))])
def test_galera_join_operation_refuses_a_node_with_unknown_state_or_data_from_outside_the_cluster(member):
    outcome = execute_operation(galera.join_cluster, "nodoha3", NAMES, peers=by_node(synced(), synced(), member))
    assert "nodoha3" in outcome.refused


def test_changed_galera_configuration_restarts_mariadb_and_waits_for_the_full_cluster():
    start, wait = execute_operation(
        galera.activate_configuration, "nodoha2", NAMES, peers=by_node(synced(), build_outdated_node(), synced())
    ).texts
    assert start == "systemctl restart mariadb.service"
    assert "primary component of 3 or more" in wait


def test_mariadb_is_not_restarted_if_its_configuration_is_current_or_another_node_is_down():
    assert execute_operation(galera.activate_configuration, "nodoha", NAMES, peers=by_node(synced(), None, BARE)).idle
    outcome = execute_operation(
        galera.activate_configuration, "nodoha", NAMES, peers=by_node(build_outdated_node(), BARE, synced())
    )
    assert "nodoha2 is not Synced" in outcome.refused


def test_galera_sync_check_passes_for_a_healthy_cluster_and_names_unhealthy_nodes():
    assert execute_operation(galera.assert_synced, NAMES, peers=by_node(synced(), synced(), synced())).idle
    refused = execute_operation(galera.assert_synced, NAMES, peers=by_node(synced(), None, BARE)).refused
    assert "nodoha2: unknown, MariaDB did not report its state" in refused
    assert "nodoha3: MariaDB is not Synced" in refused


@pytest.mark.parametrize(
    ("current_grants", "grants"),
    [
        ({"RELOAD", "PROCESS"}, "RELOAD, PROCESS"),
        ({"RELOAD", "PROCESS", "LOCK TABLES"}, " process,reload"),
        ({"ALL PRIVILEGES"}, "RELOAD, PROCESS"),
        ({"USAGE"}, "USAGE"),
        ({"SELECT"}, "USAGE"),
        ({"USAGE", "SELECT ON `shop`.*"}, "USAGE"),
    ],
)
def test_mariadb_account_with_sufficient_grants_is_not_changed(current_grants, grants):
    assert execute_operation(
        galera.account, "mysql", grants, facts={Galera: synced(), AccountGrants: frozenset(current_grants)}
    ).idle


@pytest.mark.parametrize("current_grants", [set(), {"USAGE"}, {"RELOAD"}, {"RELOAD", "PROCESS ON `shop`.*"}])
def test_mariadb_account_with_insufficient_grants_is_given_the_missing_ones(current_grants):
    (command,) = execute_operation(
        galera.account, "mysql", "RELOAD, PROCESS", facts={Galera: synced(), AccountGrants: current_grants}
    ).texts
    assert "CREATE USER IF NOT EXISTS" in command
    assert "unix_socket" in command
    assert command.endswith("webha mysql 'RELOAD, PROCESS'")


@pytest.mark.parametrize("member", [None, BARE, synced(cluster="non-Primary"), synced(comment="Joining")])
def test_mariadb_account_is_not_created_on_a_node_that_is_not_synced(member):
    assert execute_operation(galera.account, "mysql", "USAGE", facts={Galera: member, AccountGrants: None}).refused


def test_mariadb_account_is_created_if_absent_but_refused_if_its_grants_are_unreadable():
    assert not execute_operation(
        galera.account, "www-data", "USAGE", facts={Galera: synced(), AccountGrants: set()}
    ).idle
    assert execute_operation(galera.account, "www-data", "USAGE", facts={Galera: synced(), AccountGrants: None}).refused


def test_create_user_statement_reaches_mariadb_with_the_account_name_filled_in(tmp_path):
    fake_program(tmp_path, "mariadb", f'printf "%s\\n" "$@" > {tmp_path}/said')
    (command,) = execute_operation(
        galera.account, "www-data", "USAGE", facts={Galera: synced(), AccountGrants: set()}
    ).commands
    assert execute(command, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}).returncode == 0
    assert (tmp_path / "said").read_text().splitlines()[-1] == (
        "CREATE USER IF NOT EXISTS 'www-data'@localhost IDENTIFIED VIA unix_socket; "
        "GRANT USAGE ON *.* TO 'www-data'@localhost"
    )


def run_sync_wait(tmp_path, answer, size=3):
    (tmp_path / "answer").write_text("".join(f"{name}\t{value}\n" for name, value in answer.items()))
    for name, body in {"mariadb": f"cat {tmp_path}/answer", "systemctl": ":", "journalctl": "echo its log"}.items():
        fake_program(tmp_path, name, body)
    command = galera.build_synced_wait_command(size, 0)
    return execute(command, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})


def test_wait_for_galera_sync_succeeds_once_the_node_is_synced(tmp_path):
    assert run_sync_wait(tmp_path, build_status()).returncode == 0
    assert run_sync_wait(tmp_path, build_status(size=2), size=2).returncode == 0


@pytest.mark.parametrize(
    "answer",
    [
        {},
        build_status(size=2),
        build_status(cluster="non-Primary"),
        build_status(comment="Joined"),
        build_status(comment="Donor/Desynced"),
        build_status(ready="OFF"),
        build_status(connected="OFF"),
    ],
)
def test_wait_for_galera_sync_times_out_and_shows_the_log_if_the_node_is_not_fully_synced(tmp_path, answer):
    outcome = run_sync_wait(tmp_path, answer)
    assert outcome.returncode == 1
    assert (
        "timed out after 0 s waiting for this node to be Synced in a primary component of 3 or more" in outcome.stderr
    )
    assert "its log" in outcome.stderr
