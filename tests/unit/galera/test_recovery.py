"""The recovery advice for the administrator when no node is in a Galera primary component."""

import re

import pytest

from webha.galera.facts import Galera
from webha.galera.recovery import describe_recovery_options
from webha.galera.state import GaleraNodeState
from webha_node.galera.grastate import NO_HISTORY_UUID, Grastate
from webha_node.galera.grastate import parse_start_position as parse_position

from ..captured_facts import read_capture

OURS = "772159c2-e6ae-11f1-b424-5a194bf1f37b"
OTHER = "0a0a0a0a-e6ae-11f1-b424-5a194bf1f37b"
NAMES = ("nodoha", "nodoha2", "nodoha3")
A, B, C = NAMES
CONVERGED = "trixie"
_FRAME = r"(@@webha-begin {0}\n)(?:(?!@@).*\n)*(@@webha-end {0} 0\n)"


def stopped(seqno=-1, uuid=OURS, safe=False, unit="failed", recovered=None, **fields):
    return GaleraNodeState(True, unit, grastate=Grastate(uuid, seqno, safe), recovered=recovered, **fields)


def get_advice(*members):
    return describe_recovery_options(dict(zip(NAMES, members, strict=True)))


def test_galera_recovery_advice_lists_each_nodes_uuid_seqno_and_unit_state():
    advice = get_advice(stopped(411), stopped(unit="activating", recovered=(OURS, 412)), None)
    assert f"{A}: cluster {OURS}, seqno 411, safe_to_bootstrap 0, failed;" in advice
    assert f"{B}: cluster {OURS}, seqno -1, safe_to_bootstrap 0, recovered seqno 412, activating;" in advice
    assert f"{C}: not reached." in advice


def test_galera_recovery_advice_after_losing_a_node_shows_how_to_bootstrap_the_most_advanced_survivor():
    advice = get_advice(stopped(411), stopped(unit="activating", recovered=(OURS, 412)), None)
    assert f"{C} may have newer transactions" in advice
    assert f"of the others {B} is the most advanced (seqno 412)" in advice
    assert (
        f"If {C} never returns: on {A}, {B} 'systemctl stop webha-galera-keeper; timeout 30 systemctl stop mariadb;"
        in advice
    )
    assert f'on {B} "rm -f /var/lib/mysql/grastate.dat; galera_new_cluster"' in advice


def test_galera_recovery_advice_names_no_most_advanced_node_if_a_seqno_is_unknown():
    advice = get_advice(stopped(411), stopped(), None)
    assert "is the most advanced" not in advice
    assert "on the most advanced one" in advice
    assert "galera_recovery" in advice


def test_galera_recovery_advice_mentions_automatic_recovery_if_all_nodes_are_reachable():
    advice = get_advice(stopped(411), stopped(412), stopped(410))
    assert "webha-galera-keeper recovers the cluster by itself" in advice
    assert "rm /var/lib/mysql" not in advice
    assert f"{B} is the most advanced (seqno 412)" in advice


def test_galera_recovery_advice_prefers_the_safe_to_bootstrap_node_if_seqnos_are_equal():
    assert f'on {B} "rm' in get_advice(stopped(412), stopped(412, safe=True), None)


def test_galera_recovery_advice_ignores_safe_to_bootstrap_on_a_node_that_is_behind():
    assert "was the last to stop" not in get_advice(stopped(412), stopped(411, safe=True), stopped(410))
    assert f"{C} was the last to stop" in get_advice(stopped(411), stopped(410), stopped(412, safe=True))


def test_galera_recovery_advice_asks_whose_data_to_keep_if_cluster_uuids_differ():
    advice = get_advice(stopped(7), stopped(9, OTHER), stopped(7))
    assert "decide whose data to keep" in advice
    assert "galera_new_cluster" not in advice


def test_galera_recovery_advice_shows_nodes_without_history_and_the_auto_recovery_services_last_message():
    advice = get_advice(stopped(7), stopped(uuid=NO_HISTORY_UUID), stopped(7, keeper="the nodes do not agree"))
    assert f"{B}: no cluster history, failed;" in advice
    assert "failed, webha-galera-keeper: the nodes do not agree" in advice


def test_seqno_from_wsrep_recovery_is_used_only_if_its_uuid_matches_and_grastate_has_no_seqno():
    assert stopped(recovered=(OTHER, 9)).last_seqno is None
    assert stopped(recovered=(OURS, 9)).last_seqno == 9
    assert stopped(8, recovered=(OURS, 9)).last_seqno == 8


def test_recovered_galera_seqno_is_ignored_once_mariadb_answers_queries():
    assert stopped(recovered=(OURS, 9), status={"wsrep_cluster_status": "non-Primary"}).last_seqno is None


@pytest.mark.parametrize(
    ("line", "position"),
    [
        (f"--wsrep_start_position={OURS.upper()}:1424", (OURS, 1424)),
        (f"--wsrep_start_position={OURS}:1424,0-1-7", (OURS, 1424)),
        (f"_WSREP_START_POSITION=--wsrep_start_position={OURS}:0", (OURS, 0)),
        (f"--wsrep_start_position={NO_HISTORY_UUID}:-1", None),
        ("", None),
    ],
)
def test_wsrep_start_position_parser_reads_uuid_and_seqno(line, position):
    assert parse_position(line) == position


def parse_with_answer(query, output):
    """Parse a converged node's captured output, with the answer to ``query`` replaced by ``output``."""
    return Galera().process(
        re.sub(_FRAME.format(query), rf"\g<1>{output}\n\g<2>", read_capture(CONVERGED, "galera")).splitlines()
    )


def test_galera_state_includes_the_wsrep_start_position_and_the_auto_recovery_services_last_message():
    assert parse_with_answer("position", f"--wsrep_start_position={OURS}:12").recovered == (OURS, 12)
    assert parse_with_answer("keeper", "all is well").keeper == "all is well"


def test_galera_state_is_still_parsed_if_the_start_position_and_auto_recovery_message_are_missing():
    capture = read_capture(CONVERGED, "galera")
    for query in ("position", "keeper"):
        capture = re.sub(_FRAME.format(query), "", capture)
    member = Galera().process(capture.splitlines())
    assert (member.recovered, member.keeper) == (None, None)
