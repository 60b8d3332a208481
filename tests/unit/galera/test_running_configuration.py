"""What a running Galera must not be taken for or given: root shut out of it, another name, other nodes; and a torn
gvwstate.dat.
"""

import re
import subprocess

import pytest

from tests.unit.status.healthy_stack import expecting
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
from webha.ground.render import render
from webha.status.decisions import _check_galera
from webha.status.state import NodeStatus
from webha_node.galera.grastate import Grastate

from ..captured_facts import CONVERGED, text
from ..stubs import perform
from .test_galera import OURS, status, stopped, synced

NAMES = ("a", "b", "c")
DENIED = "ERROR 1045 (28000): Access denied for user 'root'@'localhost' (using password: NO)"
BLIND = GaleraNodeState(True, "active", {}, Grastate(OURS, -1, False), configured="x", running="x", shut_out=DENIED)
ASKED_OTHERWISE = GaleraNodeState(
    True, "active", status(), Grastate(OURS, -1, False), configured="x", running="x", shut_out=DENIED
)


def of(*members):
    return dict(zip(NAMES, members, strict=True))


def test_denied_mariadb_root_login_is_reported_without_advising_a_new_bootstrap():
    for members in (of(BLIND, BLIND, BLIND), of(stopped(Grastate(OURS, 3, True)), BLIND, None)):
        verdict = decide_bootstrap(members)
        assert verdict.action == "refuse"
        assert "root cannot log in to MariaDB through the socket on b (ERROR 1045" in verdict.reason
        assert "IDENTIFIED VIA unix_socket" in verdict.reason
        assert "galera_new_cluster" not in verdict.reason
        assert "safe_to_bootstrap" not in verdict.reason
    assert decide_bootstrap(of(synced(), BLIND, BLIND)).action == "nothing"


def test_deploy_is_refused_if_root_cannot_log_in_to_mariadb():
    for members in (of(BLIND, synced(), synced()), of(ASKED_OTHERWISE, synced(), synced())):
        (said,) = find_deploy_blockers(members)
        assert said.startswith("a: root cannot log in to MariaDB through the socket on a")


def test_denied_mariadb_root_login_blocks_join_restart_health_check_and_account_creation():
    assert "root cannot log in" in decide_join("b", of(synced(), BLIND, synced())).reason
    blind = GaleraNodeState(True, "active", {}, configured="x", running="y", shut_out=DENIED)
    assert "root cannot log in" in decide_restart("b", of(synced(), blind, synced())).reason
    assert any("root cannot log in" in one for one in find_cluster_problems(of(synced(), ASKED_OTHERWISE, synced())))
    refused = perform(galera.account, "mysql", "USAGE", facts={Galera: BLIND, AccountGrants: None}).refused
    assert "root cannot log in to MariaDB through the socket on this node" in refused


def test_status_reports_a_denied_mariadb_root_login_instead_of_a_lost_primary_component():
    layer = _check_galera({name: NodeStatus(galera=BLIND) for name in NAMES}, expecting(galera_tls=False))
    assert len(layer.problems) == 3
    assert all("root cannot log in" in one for one in layer.problems)
    asked = _check_galera({name: NodeStatus(galera=ASKED_OTHERWISE) for name in NAMES}, expecting(galera_tls=False))
    assert asked.state == "primary component of 3"
    assert not asked.healthy


@pytest.mark.parametrize("suite", CONVERGED)
def test_galera_fact_parses_the_root_login_error_and_the_status_from_the_fallback_account(suite):
    begin = "@@webha-begin status\n"
    answer = text(suite, "galera").replace(begin, f"{begin}{DENIED}\n")
    found = Galera().process(answer.splitlines())
    assert found.shut_out == DENIED
    assert found.is_synced
    assert not any("error" in key for key in found.status)
    assert Galera().process(text(suite, "galera").splitlines()).shut_out is None


def runs(name="warner", addresses="10.0.0.1,10.0.0.2:4567,10.0.0.3?pc.wait_prim=no", **changes):
    told = {"wsrep_cluster_name": name, "wsrep_cluster_address": f"gcomm://{addresses}"}
    return GaleraNodeState(
        True, "active", status(**changes) | told, Grastate(OURS, -1, False), configured="x", running="x"
    )


WANTED = {"cluster_name": "warner", "addresses": {"c": "10.0.0.3", "a": "10.0.0.1", "b": "10.0.0.2"}}


def test_deploy_accepts_a_running_galera_whose_name_and_addresses_match_the_inventory():
    assert find_deploy_blockers(of(runs(), runs(), runs()), **WANTED) == []
    assert find_deploy_blockers(of(synced(), synced(), synced()), **WANTED) == [], (
        "one that does not say is not another one"
    )
    assert find_deploy_blockers(of(runs(addresses=""), runs(), runs()), **WANTED) == [], "galera_new_cluster by hand"
    assert find_deploy_blockers(of(runs(), runs(addresses="10.0.0.1,10.0.0.3"), runs()), **WANTED) == [], (
        "it need not name itself"
    )
    elsewhere = stopped(Grastate(OURS, 3, True))
    assert (
        find_deploy_blockers(of(elsewhere, elsewhere, elsewhere), "", cluster_name="other", addresses={"a": "x"}) == []
    )


@pytest.mark.parametrize(
    ("member", "words"),
    [
        (runs(name="acme"), "b: mariadbd runs in the cluster 'acme', but galera_cluster_name is 'warner'"),
        (
            runs(addresses="10.0.0.1,10.0.0.2"),
            "b: mariadbd runs in a cluster of 10.0.0.1, 10.0.0.2, but the inventory has 10.0.0.1",
        ),
        (runs(addresses="10.0.0.1,10.0.0.2,10.0.0.9"), "10.0.0.9, but the inventory has"),
    ],
)
def test_deploy_is_refused_if_the_running_galera_has_another_name_or_other_addresses(member, words):
    (said,) = find_deploy_blockers(of(runs(), member, runs()), **WANTED)
    assert words in said


def test_wsrep_status_parser_skips_lines_that_are_not_table_rows():
    assert parse_status("ERROR 1045 (28000): no\nwsrep_ready\tON\nlonely\n") == {"wsrep_ready": "ON"}


WHOLE = (
    "my_uuid: ed8c3555-eabb-11f1-988a-3a6aceb1461a\n#vwbeg\nview_id: 3 ed8c3555-eabb-11f1-988a-3a6aceb1461a 1\n"
    "bootstrap: 0\nmember: ed8c3555-eabb-11f1-988a-3a6aceb1461a 0\n#vwend\n"
)


@pytest.mark.parametrize(
    ("content", "stays"),
    [
        (WHOLE, True),
        (None, False),
        ("", False),
        (WHOLE[:30], False),
        (WHOLE.replace("#vwend\n", ""), False),
        ("\0" * 100, False),
        (re.sub("my_uuid: .*", "my_uuid: 00000000-0000-0000-0001-000000000000", WHOLE), False),
    ],
)
def test_damaged_gvwstate_file_is_removed_before_mariadb_starts(tmp_path, content, stays):
    if content is not None:
        (tmp_path / "gvwstate.dat").write_text(content)
    paths = {name: f"/{name}" for name in ("configuration", "started_with", "keys", "authorities", "keys_taken")}
    unit = render("galera/mariadb.service.conf.j2", **paths, data=str(tmp_path), start_alone="/start_alone")
    (command,) = re.findall(r"^ExecStartPre=-/bin/sh -c '(.*)'$", unit, re.MULTILINE)
    assert "$" not in command, "systemd would take it for a variable of its own"
    done = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True)
    assert (tmp_path / "gvwstate.dat").exists() == stays
    assert done.stdout == ("" if stays or content is None else "gvwstate.dat is not whole, removed\n")


@pytest.mark.parametrize(
    ("grastate", "stays"), [("safe_to_bootstrap: 1", True), ("safe_to_bootstrap: 0", False), (None, True)]
)
def test_recovered_mariadb_starts_alone_only_until_another_node_has_joined(tmp_path, grastate, stays):
    if grastate:
        (tmp_path / "grastate.dat").write_text(f"seqno:   -1\n{grastate}\n")
    override = tmp_path / "recovered.cnf"
    override.touch()
    paths = dict.fromkeys(("configuration", "started_with", "keys", "authorities", "keys_taken"), "/unused")
    unit = render("galera/mariadb.service.conf.j2", **paths, data=str(tmp_path), start_alone=str(override))
    (command,) = re.findall(r"^ExecStartPre=\+/bin/sh -c '(.*safe_to_bootstrap.*)'$", unit, re.MULTILINE)
    subprocess.run(["sh", "-c", command], check=True)
    assert override.exists() is stays
