"""The files and states that a killed, evicted or starting MariaDB leaves are not mistaken for foreign data."""

import os
import subprocess
from dataclasses import replace

import pytest

from webha.galera.datadir import parse_datadir_listing
from webha.galera.decisions import decide_bootstrap, decide_join, find_deploy_blockers
from webha.galera.facts import _FIND_DATA_LOCATIONS_SCRIPT
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate

from ..stubs import fake_program
from .test_galera import OTHER, OURS, WAS_MEMBER, by_node, stopped, synced

OWN_DATABASE = "intranet"  # a database that the cluster's first node brought
KILLED = replace(
    stopped(Grastate(NO_HISTORY_UUID, -1, False), ("drupal", OWN_DATABASE), unit="failed"),
    made=("drupal",),
    strangers=("notes.txt",),
)


def test_galera_node_killed_during_a_schema_change_may_rejoin():
    members = by_node(synced(), synced(), KILLED)
    assert find_deploy_blockers(members, "drupal") == []
    assert decide_join("c", members).action == "join"


def test_galera_bootstrap_is_refused_if_nodes_were_killed_during_a_schema_change():
    assert decide_bootstrap(by_node(stopped(), KILLED, KILLED)).action == "refuse"
    assert decide_bootstrap(by_node(WAS_MEMBER, KILLED, KILLED)).action == "refuse"


@pytest.mark.parametrize(
    "member", [replace(KILLED, made=()), replace(KILLED, grastate=None), replace(KILLED, configured=None)]
)
def test_deploy_blocked_by_databases_it_did_not_create_advises_moving_them_and_never_dropping_them(member):
    (message,) = find_deploy_blockers(by_node(synced(), synced(), member), "drupal")
    assert f"c: has databases of its own ({'drupal, ' * (not member.made)}{OWN_DATABASE})" in message
    assert "drop" not in message
    assert "then stop MariaDB there and move them out of /var/lib/mysql" in message


def test_galera_node_with_another_clusters_data_is_refused_with_advice_to_empty_only_its_datadir():
    message = decide_join("c", by_node(synced(), synced(), stopped(Grastate(OTHER, 5, False)))).reason
    assert f"({OTHER}, the others: {OURS})" in message
    assert "reset" not in message
    assert "On c only: stop MariaDB and move everything in /var/lib/mysql elsewhere" in message


@pytest.mark.parametrize(
    "entry",
    [
        "d #binlog_cache_files",
        "f webha-bin.~rec~",
        "f ib_buffer_pool.incomplete",
        "f innodb_status.812",
        "f backup_sst_complete",
        "f grastate.dat.webha",
        "f .grastate.dat.new",
        "f .grastate.dat.k3_x9a1b.new",
        "f mysqld-relay-bin-@0017@0003@0003.000001",
        "f mysqld-relay-bin-shop.index",
    ],
)
def test_leftover_mariadb_and_galera_files_in_the_datadir_are_not_mistaken_for_user_data(entry):
    assert parse_datadir_listing(f"d .\nd mysql\nf grastate.dat\n{entry}").strangers == ()


@pytest.mark.parametrize(("state", "expected"), [("activating", ""), ("active", "data /srv/db\n")])
def test_mariadb_working_directory_counts_as_its_datadir_only_once_the_unit_is_active(tmp_path, state, expected):
    """Until then, the unit's main process is the shell that starts mariadbd, which runs in /."""
    working_directory = "/" if state == "activating" else "/srv/db"
    fake_program(
        tmp_path,
        "systemctl",
        f'case "$*" in is-active*) [ {state} = active ];; *MainPID*) echo 4242;; esac',
    )
    fake_program(
        tmp_path, "readlink", f'case $1 in /proc/4242/cwd) echo {working_directory};; *) shift; echo "$@";; esac'
    )
    fake_program(tmp_path, "mariadbd", "echo 'datadir  /var/lib/mysql'")
    process = subprocess.run(
        ["sh", "-c", _FIND_DATA_LOCATIONS_SCRIPT],
        env={**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert process.stdout == expected
