"""A running Galera with a denied root login, another cluster name or other nodes, and a damaged gvwstate.dat."""

import re
import subprocess

import pytest

from tests.unit.status.healthy_stack import build_expected_stack
from webha.galera import operations as galera
from webha.galera.decisions import (
    decide_bootstrap,
    decide_join,
    decide_restart,
    find_cluster_problems,
    find_deploy_blockers,
)
from webha.galera.facts import AccountGrants, Galera
from webha.galera.state import GaleraNodeState, parse_status
from webha.ground.problem import list_messages
from webha.ground.render import render
from webha.status.database import check_galera
from webha.status.state import NodeStatus
from webha_node.galera.grastate import Grastate

from ..captured_facts import CONVERGED, read_capture
from ..stubs import execute_operation
from .test_galera import OURS, build_status, stopped, synced

NAMES = ("a", "b", "c")
DENIED = "ERROR 1045 (28000): Access denied for user 'root'@'localhost' (using password: NO)"
ROOT_DENIED = GaleraNodeState(
    True, "active", {}, Grastate(OURS, -1, False), configured="x", running="x", shut_out=DENIED
)
ROOT_DENIED_WITH_FALLBACK = GaleraNodeState(
    True, "active", build_status(), Grastate(OURS, -1, False), configured="x", running="x", shut_out=DENIED
)


def by_node(*members):
    return dict(zip(NAMES, members, strict=True))


def test_denied_mariadb_root_login_is_reported_without_advising_a_new_bootstrap():
    for members in (
        by_node(ROOT_DENIED, ROOT_DENIED, ROOT_DENIED),
        by_node(stopped(Grastate(OURS, 3, True)), ROOT_DENIED, None),
    ):
        verdict = decide_bootstrap(members)
        assert verdict.action == "refuse"
        assert "root cannot log in to MariaDB through the socket on b (ERROR 1045" in verdict.reason
        assert "IDENTIFIED VIA unix_socket" in verdict.reason
        assert "galera_new_cluster" not in verdict.reason
        assert "safe_to_bootstrap" not in verdict.reason
    assert decide_bootstrap(by_node(synced(), ROOT_DENIED, ROOT_DENIED)).action == "nothing"


def test_deploy_is_refused_if_root_cannot_log_in_to_mariadb():
    for members in (by_node(ROOT_DENIED, synced(), synced()), by_node(ROOT_DENIED_WITH_FALLBACK, synced(), synced())):
        (message,) = find_deploy_blockers(members)
        assert message.startswith("a: root cannot log in to MariaDB through the socket on a")


def test_denied_mariadb_root_login_blocks_join_restart_health_check_and_account_creation():
    assert "root cannot log in" in decide_join("b", by_node(synced(), ROOT_DENIED, synced())).reason
    root_denied = GaleraNodeState(True, "active", {}, configured="x", running="y", shut_out=DENIED)
    assert "root cannot log in" in decide_restart("b", by_node(synced(), root_denied, synced())).reason
    assert any(
        "root cannot log in" in problem
        for problem in list_messages(find_cluster_problems(by_node(synced(), ROOT_DENIED_WITH_FALLBACK, synced())))
    )
    refused = execute_operation(
        galera.account, "mysql", "USAGE", facts={Galera: ROOT_DENIED, AccountGrants: None}
    ).refused
    assert "root cannot log in to MariaDB through the socket on this node" in refused


def test_status_reports_a_denied_mariadb_root_login_instead_of_a_lost_primary_component():
    layer = check_galera(
        {name: NodeStatus(galera=ROOT_DENIED) for name in NAMES}, build_expected_stack(galera_tls=False)
    )
    assert len(layer.problems) == 3
    assert all("root cannot log in" in problem for problem in layer.problems)
    fallback_layer = check_galera(
        {name: NodeStatus(galera=ROOT_DENIED_WITH_FALLBACK) for name in NAMES}, build_expected_stack(galera_tls=False)
    )
    assert fallback_layer.state == "primary component of 3"
    assert not fallback_layer.healthy


@pytest.mark.parametrize("suite", CONVERGED)
def test_galera_state_holds_both_the_root_login_error_and_the_status_read_with_another_account(suite):
    begin = "@@webha-begin status\n"
    answer = read_capture(suite, "galera").replace(begin, f"{begin}{DENIED}\n")
    state = Galera().process(answer.splitlines())
    assert state.shut_out == DENIED
    assert state.is_synced
    assert not any("error" in key for key in state.status)
    assert Galera().process(read_capture(suite, "galera").splitlines()).shut_out is None


def build_running_node(name="warner", addresses="10.0.0.1,10.0.0.2:4567,10.0.0.3?pc.wait_prim=no", **changes):
    variables = {"wsrep_cluster_name": name, "wsrep_cluster_address": f"gcomm://{addresses}"}
    return GaleraNodeState(
        True, "active", build_status(**changes) | variables, Grastate(OURS, -1, False), configured="x", running="x"
    )


CONFIGURED = {"cluster_name": "warner", "addresses": {"c": "10.0.0.3", "a": "10.0.0.1", "b": "10.0.0.2"}}


def test_deploy_accepts_a_running_galera_whose_name_and_addresses_match_the_inventory():
    assert (
        find_deploy_blockers(by_node(build_running_node(), build_running_node(), build_running_node()), **CONFIGURED)
        == []
    )
    assert find_deploy_blockers(by_node(synced(), synced(), synced()), **CONFIGURED) == [], (
        "a node that reports no name is accepted"
    )
    assert (
        find_deploy_blockers(
            by_node(build_running_node(addresses=""), build_running_node(), build_running_node()), **CONFIGURED
        )
        == []
    ), "galera_new_cluster by hand"
    assert (
        find_deploy_blockers(
            by_node(build_running_node(), build_running_node(addresses="10.0.0.1,10.0.0.3"), build_running_node()),
            **CONFIGURED,
        )
        == []
    ), "a node need not list itself"
    stopped_node = stopped(Grastate(OURS, 3, True))
    assert (
        find_deploy_blockers(
            by_node(stopped_node, stopped_node, stopped_node), "", cluster_name="other", addresses={"a": "x"}
        )
        == []
    )


@pytest.mark.parametrize(
    ("member", "expected"),
    [
        (
            build_running_node(name="acme"),
            "b: mariadbd runs in the cluster 'acme', but galera_cluster_name is 'warner'",
        ),
        (
            build_running_node(addresses="10.0.0.1,10.0.0.2"),
            "b: mariadbd runs in a cluster of 10.0.0.1, 10.0.0.2, but the inventory has 10.0.0.1",
        ),
        (build_running_node(addresses="10.0.0.1,10.0.0.2,10.0.0.9"), "10.0.0.9, but the inventory has"),
    ],
)
def test_deploy_is_refused_if_the_running_galera_has_another_name_or_other_addresses(member, expected):
    (message,) = find_deploy_blockers(by_node(build_running_node(), member, build_running_node()), **CONFIGURED)
    assert expected in message


def test_wsrep_status_parser_skips_lines_that_are_not_table_rows():
    assert parse_status("ERROR 1045 (28000): no\nwsrep_ready\tON\nlonely\n") == {"wsrep_ready": "ON"}


COMPLETE_GVWSTATE = (
    "my_uuid: ed8c3555-eabb-11f1-988a-3a6aceb1461a\n#vwbeg\nview_id: 3 ed8c3555-eabb-11f1-988a-3a6aceb1461a 1\n"
    "bootstrap: 0\nmember: ed8c3555-eabb-11f1-988a-3a6aceb1461a 0\n#vwend\n"
)


@pytest.mark.parametrize(
    ("content", "is_kept"),
    [
        (COMPLETE_GVWSTATE, True),
        (None, False),
        ("", False),
        (COMPLETE_GVWSTATE[:30], False),
        (COMPLETE_GVWSTATE.replace("#vwend\n", ""), False),
        ("\0" * 100, False),
        (re.sub("my_uuid: .*", "my_uuid: 00000000-0000-0000-0001-000000000000", COMPLETE_GVWSTATE), False),
    ],
)
def test_damaged_gvwstate_file_is_removed_before_mariadb_starts(tmp_path, content, is_kept):
    if content is not None:
        (tmp_path / "gvwstate.dat").write_text(content)
    paths = {name: f"/{name}" for name in ("configuration", "started_with", "keys", "authorities", "keys_taken")}
    unit = render("galera/mariadb.service.conf.j2", **paths, data=str(tmp_path), start_alone="/start_alone")
    (command,) = re.findall(r"^ExecStartPre=-/bin/sh -c '(.*)'$", unit, re.MULTILINE)
    assert "$" not in command, "systemd would expand it as a variable"
    process = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True)
    assert (tmp_path / "gvwstate.dat").exists() == is_kept
    assert process.stdout == ("" if is_kept or content is None else "gvwstate.dat is not whole, removed\n")


@pytest.mark.parametrize(
    ("grastate", "is_kept"), [("safe_to_bootstrap: 1", True), ("safe_to_bootstrap: 0", False), (None, True)]
)
def test_standalone_start_override_of_a_recovered_mariadb_is_removed_once_another_node_has_joined(
    tmp_path, grastate, is_kept
):
    if grastate:
        (tmp_path / "grastate.dat").write_text(f"seqno:   -1\n{grastate}\n")
    override = tmp_path / "recovered.cnf"
    override.touch()
    paths = dict.fromkeys(("configuration", "started_with", "keys", "authorities", "keys_taken"), "/unused")
    unit = render("galera/mariadb.service.conf.j2", **paths, data=str(tmp_path), start_alone=str(override))
    (command,) = re.findall(r"^ExecStartPre=\+/bin/sh -c '(.*safe_to_bootstrap.*)'$", unit, re.MULTILINE)
    subprocess.run(["sh", "-c", command], check=True)
    assert override.exists() is is_kept
