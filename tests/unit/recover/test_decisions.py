"""The conditions under which the last node may run alone, and the report for the operator."""

from dataclasses import replace

import pytest

from webha.galera.state import GaleraNodeState
from webha.gluster.identity import find_only_copies
from webha.gluster.state import GlusterNodeState, Volume
from webha.recover.decisions import SurvivorState, describe_recovery, find_missing_confirmation, find_recovery_problems
from webha.replace.decisions import Membership, find_absence_problems, find_node_change_problems
from webha.settings.schema import Settings
from webha_node.galera.grastate import Grastate
from webha_node.gluster.verification import Heartbeat

from ..status.healthy_stack import PEER

LOST = {"web1": "192.0.2.11", "web2": "192.0.2.12"}
DATABASE = GaleraNodeState(True, "failed", grastate=Grastate("6c1e0b3a-0000-0000-0000-000000000001", 42, False))
BRICK = GlusterNodeState(True, "active", brick="used")
SURVIVOR = SurvivorState(Membership(galera=DATABASE, gluster=BRICK))
FENCING = {name: {"agent": "fence_pve", "plug": name} for name in (*LOST, "web3")}


def build_survivor(galera: GaleraNodeState = DATABASE, gluster: GlusterNodeState = BRICK) -> SurvivorState:
    return SurvivorState(Membership(galera=galera, gluster=gluster))


def test_sole_surviving_node_may_be_recovered_alone_if_it_has_the_database_and_files_and_reaches_no_peer() -> None:
    assert find_recovery_problems({"web3": SURVIVOR}, LOST) == []


@pytest.mark.parametrize(
    ("survivor", "problem"),
    [
        (None, "cannot read the state"),
        (replace(SURVIVOR, answering=("192.0.2.12",)), "web3 reaches web2 (192.0.2.12)"),
        (build_survivor(replace(DATABASE, status={"wsrep_cluster_size": "3"})), "still sees other nodes"),
        (build_survivor(replace(DATABASE, joining=True)), "no complete copy of the database"),
        (build_survivor(replace(DATABASE, grastate=None)), "no complete copy of the database"),
        (build_survivor(gluster=replace(BRICK, replacing=True)), "no complete copy of the files"),
        (build_survivor(gluster=replace(BRICK, brick="absent")), "no complete copy of the files"),
    ],
)
def test_single_node_recovery_is_refused_if_peers_are_visible_or_data_are_incomplete(
    survivor: SurvivorState | None, problem: str
) -> None:
    (message,) = find_recovery_problems({"web3": survivor}, LOST)
    assert problem in message


def test_interrupted_single_node_recovery_may_resume_without_the_grastate_file() -> None:
    survivor = replace(build_survivor(replace(DATABASE, grastate=None)), is_marked=True)
    assert find_recovery_problems({"web3": survivor}, LOST) == []


@pytest.mark.parametrize(
    ("data", "is_confirmed"),
    [
        ({"confirm": "hacloud", "off": "web2, web1"}, True),
        ({"confirm": "hacloud", "off": "web1"}, False),
        ({"confirm": "hacloud"}, False),
        ({"confirm": "yes", "off": "web1,web2"}, False),
        ({"confirm": "hacloud", "fencing": FENCING}, True),
        ({"confirm": "hacloud", "fencing": FENCING, "off": "web3"}, False),
        ({"fencing": FENCING}, False),
        ({"confirm": "hacloud", "sbd_nodes": list(FENCING)}, False),
        ({"confirm": "hacloud", "fencing": {"web1": FENCING["web1"]}}, False),
        ({"confirm": "hacloud", "fencing": {"web1": FENCING["web1"]}, "off": "web2"}, True),
    ],
)
def test_single_node_recovery_requires_confirming_the_cluster_name_and_that_lost_nodes_are_off_or_fenceable(
    data: dict[str, object], is_confirmed: bool
) -> None:
    assert (find_missing_confirmation(LOST, Settings(data)) == "") is is_confirmed


def test_single_node_recovery_report_shows_the_age_of_the_data_and_the_risks() -> None:
    survivor = replace(SURVIVOR, left_galera_at="2026-11-25 12:00:03", heartbeats={"web1": "2026-11-25 11:59:58"})
    report = "\n".join(describe_recovery("web3", survivor, LOST, Settings({"gluster_tls": False})))
    assert "in sync until 2026-11-25 12:00:03, last transaction 42" in report
    assert "from web1 at 2026-11-25 11:59:58" in report
    assert "could still claim the site's address" in report
    assert "new keys cannot lock them out" in report


def test_backup_and_rollback_are_refused_if_only_one_of_three_nodes_answers() -> None:
    assert find_absence_problems(LOST, {"web3": SURVIVOR.membership}) == [
        "only web3 answered, which is not a majority: see docs/recovery.md"
    ]


def test_running_a_task_without_one_node_requires_corosync_galera_and_gluster_quorum_on_the_other_two() -> None:
    problems = find_absence_problems({"web1": LOST["web1"]}, {"web2": SURVIVOR.membership, "web3": None})
    assert {tuple(problem.split()[:2]) for problem in problems} == {
        (f"{node}:", layer) for node in ("web2", "web3") for layer in ("Corosync", "Galera", "Gluster")
    }


def build_report(lacking: int) -> tuple[Heartbeat, ...]:
    return (Heartbeat("web1", 1000.0, 999.0, {"web3": lacking}),)


@pytest.mark.parametrize(
    ("survivor", "line"),
    [
        (replace(SURVIVOR, reports=build_report(0)), "verified: the other nodes had no file left to send"),
        (
            replace(SURVIVOR, reports=build_report(1500)),
            "UNVERIFIED: it was still catching up",
        ),
        (SURVIVOR, "UNVERIFIED: no other node has confirmed"),
        (
            replace(build_survivor(gluster=replace(BRICK, unfilled=True)), reports=build_report(0)),
            "UNVERIFIED: its brick is new",
        ),
    ],
)
def test_single_node_recovery_report_says_whether_the_survivors_gluster_files_are_known_to_be_complete(
    survivor: SurvivorState, line: str
) -> None:
    assert line in "\n".join(describe_recovery("web3", survivor, LOST, Settings({})))


def test_recovery_from_an_unverified_copy_of_the_files_needs_a_second_confirmation() -> None:
    def find(**data: object) -> str:
        return find_missing_confirmation(LOST, Settings(data), is_verified=False)

    assert "accept_missing_files" not in find()
    assert "Make sure that" in find(accept_missing_files=True)
    assert find(confirm="hacloud", off="web1,web2").endswith("--data off=web1,web2 --data accept_missing_files=True")
    assert find(confirm="hacloud", off="web1,web2", accept_missing_files=True) == ""


@pytest.mark.parametrize(
    ("new", "is_changing_nodes", "only_copies"),
    [
        (GlusterNodeState(False, "inactive"), True, ["web3"]),
        (replace(BRICK, unfilled=True), False, ["web3"]),
        (GlusterNodeState(False, "inactive"), False, []),
        (BRICK, True, []),
    ],
)
def test_brick_with_the_only_copy_of_the_files_is_detected_when_two_empty_bricks_could_outvote_it(
    new: GlusterNodeState, is_changing_nodes: bool, only_copies: list[str]
) -> None:
    volume = Volume("fs_ha", "Started", 3, ("web1:/gluster", "web2:/gluster", "web3:/gluster"))
    states = {"web1": new, "web2": new, "web3": replace(BRICK, volumes=(volume,))}
    assert find_only_copies("fs_ha", states, is_changing_nodes=is_changing_nodes) == only_copies
    assert find_only_copies("fs_ha", states | {"web2": BRICK}, is_changing_nodes=is_changing_nodes) == []


def test_replacing_the_node_that_had_the_only_complete_copy_of_the_gluster_files_is_refused() -> None:
    volume = Volume("fs_ha", "Started", 3, ("web1:/gluster", "web2:/gluster", "web3:/gluster"))
    unfilled = Membership(DATABASE, PEER, replace(BRICK, volumes=(volume,), unfilled=True))
    memberships = {"web1": unfilled, "web2": unfilled, "web3": replace(unfilled, gluster=GlusterNodeState(False, ""))}
    (problem,) = find_node_change_problems(["web3"], LOST | {"web3": "192.0.2.13"}, memberships, "fs_ha")
    assert "the only complete copy of the files was on a node that is gone" in problem
