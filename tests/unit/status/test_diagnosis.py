"""The status begins with the cause and one next step, and does not repeat a lost node under every layer."""

from dataclasses import replace

import pytest

from webha.gluster.state import GlusterNodeState
from webha.settings.schema import Settings
from webha.status.decisions import build_report
from webha.status.state import NodeStatus
from webha.status.text import format_report

from .healthy_stack import (
    BRICKS,
    EXPECTED,
    GLUSTER,
    PEER,
    A,
    B,
    C,
    build_cluster_peer,
    build_expected_stack,
    build_galera_member,
    build_healthy_nodes,
    build_nodes_with,
    replace_fields,
)

SCREEN_LINES = 20


def build_view(*lost: str, quorate: bool = True) -> dict[str, NodeStatus | None]:
    """Return what the nodes report once the ``lost`` ones are off."""
    view = build_cluster_peer(
        nodes=tuple(replace(node, online=node.name not in lost) for node in PEER.status.nodes),
        resources=tuple(resource for resource in PEER.status.resources if not set(resource.nodes) & set(lost)),
        quorate=quorate,
    )
    bricks = {brick: True for brick in BRICKS if brick.partition(":")[0] not in lost}
    nodes = build_nodes_with(
        cluster=view, galera=build_galera_member(cluster_size=str(3 - len(lost))), bricks=bricks, heal=7
    )
    return {name: None if name in lost else status for name, status in nodes.items()}


def build_recovered_volume():
    options = {"cluster.quorum-type": "none", "cluster.server-quorum-type": "none"}
    return replace(
        GLUSTER, volumes=tuple(replace(volume, options=volume.options | options) for volume in GLUSTER.volumes)
    )


def format_screen(nodes: dict[str, NodeStatus | None]) -> list[str]:
    expected = build_expected_stack(gluster_options=Settings({}).gluster_options)
    return [" ".join(line.split()) for line in format_report(build_report(nodes, expected), 0).splitlines()]


def list_problem_lines(screen: list[str]) -> list[str]:
    return [line for line in screen if line.startswith("- ")]


def test_status_names_a_powered_off_node_once_with_the_command_to_replace_it():
    screen = format_screen(build_view(C))
    assert screen[0] == f"cause {C} does not answer"
    assert screen[1].endswith(f"tasks/replace.py --data node={C}")
    assert list_problem_lines(screen) == []
    assert len(screen) < SCREEN_LINES


def test_status_json_lists_an_unreachable_node_as_a_problem_of_every_component():
    report = build_report(build_view(C), EXPECTED).to_json()
    assert all(layer["problems"][0].startswith(C) for layer in report["layers"].values())
    assert report["diagnosis"]["absent"] == [C]


def test_status_still_shows_other_problems_while_a_node_is_off():
    nodes = build_view(C)
    nodes[B] = replace_fields(nodes[B], failed=("x.service",))
    assert list_problem_lines(format_screen(nodes)) == [f"- {B}: x.service has failed: journalctl -u x.service"]


def test_status_does_not_suggest_replacing_a_running_node_that_ssh_cannot_reach():
    screen = format_screen(build_healthy_nodes() | {C: None})
    assert screen[0] == f"cause this machine cannot log in to {C}, which the other nodes still see"
    assert "replace" not in "".join(screen)


def test_status_suggests_galera_new_cluster_if_two_remaining_nodes_are_non_primary():
    outside = build_galera_member(cluster_status="non-Primary")
    nodes = {name: status and replace_fields(status, galera=outside) for name, status in build_view(C).items()}
    assert any("galera_new_cluster" in line for line in list_problem_lines(format_screen(nodes)))


def test_status_suggests_the_recover_task_if_only_one_node_is_left_without_quorum():
    assert format_screen(build_view(B, C, quorate=False))[1].endswith("if lost for good, run tasks/recover.py")


@pytest.mark.parametrize("new_machine", [None, NodeStatus()])
def test_status_after_recovery_to_a_single_node_only_advises_adding_nodes(new_machine):
    nodes = build_view(B, C) | {B: new_machine}
    nodes[A] = replace_fields(nodes[A], gluster=build_recovered_volume())
    screen = format_screen(nodes)
    assert screen[0] == f"cause {A} runs alone after a recovery, so there is no redundancy"
    assert screen[1].endswith("run tasks/nodes.py")
    assert list_problem_lines(screen) == []


def test_status_reports_an_unfinished_rejoin_of_nodes_after_a_recovery():
    screen = format_screen(build_nodes_with(gluster=build_recovered_volume()))
    assert "not finished joining after a recovery" in screen[0]
    assert screen[1] == "next run tasks/nodes.py"


@pytest.mark.parametrize(("new", "step"), [((C,), "run tasks/nodes.py"), ((B, C), "run tasks/recover.py")])
def test_status_suggests_the_add_nodes_task_for_one_reinstalled_node_but_recovery_for_two(new, step):
    nodes = build_view(*new, quorate=len(new) == 1)
    pool = tuple(replace(member, hostnames=(name,)) for member, name in zip(GLUSTER.pool, (B, C), strict=True))
    nodes[A] = replace_fields(nodes[A], gluster=replace(GLUSTER, pool=pool))
    nodes |= dict.fromkeys(new, NodeStatus(gluster=GlusterNodeState(False, "inactive")))
    assert format_screen(nodes)[1].endswith(step)


def test_status_does_not_suggest_replacing_the_node_with_the_only_complete_gluster_brick():
    unfilled = replace(build_recovered_volume(), unfilled=True)
    nodes = {name: status and replace_fields(status, gluster=unfilled) for name, status in build_view(C).items()}
    assert format_screen(nodes)[1] == "next switch it on; if lost for good, restore a backup (docs/rebuild.md)"


def test_status_advises_on_failed_fencing_before_advising_on_the_lost_node():
    nodes = build_view(C)
    status = nodes[A].cluster.status
    status = replace(status, fencing_state=replace(status.fencing_state, unfenced_nodes=(C,)))
    nodes[A] = replace_fields(nodes[A], cluster=replace(PEER, status=status))
    assert format_screen(nodes)[1] == f"next stonith_admin --confirm {C}"


@pytest.mark.parametrize(
    ("changes", "cause", "step"),
    [
        ({"failed": ("x.service",)}, f"{B}: x.service has failed", "journalctl -u x.service"),
        ({"handed": False}, f"{B}: apache2.service is not managed by Pacemaker", "run tasks/apache.py"),
        (
            {"galera": build_galera_member(local_state_comment="Initialized"), "health": "galera"},
            f"{B}: MariaDB is not Synced",
            "run deploy.py",
        ),
    ],
)
def test_status_begins_with_the_root_cause_and_the_next_step(changes, cause, step):
    screen = format_screen(build_nodes_with(B, **changes))
    assert screen[0].startswith(f"cause {cause}")
    assert screen[1].startswith(f"next {step}")


def test_status_blames_the_unsynced_database_node_and_not_its_peers():
    nodes = build_nodes_with(galera=build_galera_member(cluster_size="2"))
    nodes[C] = replace_fields(nodes[C], galera=build_galera_member(local_state_comment="Initialized"))
    assert format_screen(nodes)[0].startswith(f"cause {C}: MariaDB is not Synced")


def test_status_shows_a_single_cause_if_no_node_answers():
    screen = format_screen(dict.fromkeys((A, B, C)))
    assert screen[0] == "cause no node answers"
    assert len(screen) == 2


@pytest.mark.parametrize(
    ("record", "cause", "task"),
    [("slow_node", "all writes wait for {}", "evict"), ("evicted_node", "{} is evicted", "back")],
)
@pytest.mark.parametrize("has_answered", [True, False])
def test_status_suggests_evicting_a_slow_node_and_readmitting_an_evicted_one_but_never_replacing_it(
    record, cause, task, has_answered
):
    nodes = build_healthy_nodes() | ({} if has_answered else {C: None})
    nodes[A] = replace(nodes[A], recorded=replace(nodes[A].recorded, **{record: C}))
    screen = format_screen(nodes)
    assert screen[0].startswith(f"cause {cause.format(C)}")
    assert screen[1].endswith(f"tasks/{task}.py --data node={C}")
    report = build_report(nodes, EXPECTED)
    assert not report.healthy
    assert "replace" not in str(report.to_json())


@pytest.mark.parametrize(
    ("unit_state", "cause", "step"),
    [
        ("inactive", f"{C}: glusterd does not run", "systemctl start glusterd"),
        ("failed", f"{C}: glusterd does not run", "systemctl start glusterd"),
        ("active", f"{A}: {C} is not connected", "run deploy.py, which starts what is stopped"),
    ],
)
def test_status_names_the_node_whose_glusterd_is_stopped_or_hangs(unit_state, cause, step):
    lost_peer = replace(GLUSTER.pool[0], hostnames=(C,), connected=False)
    nodes = build_nodes_with(gluster=replace(GLUSTER, pool=(lost_peer,)), bricks=dict.fromkeys([*BRICKS][:2], True))
    nodes[C] = replace_fields(nodes[C], gluster=replace(GLUSTER, glusterd=unit_state, pool=None, volumes=None))
    diagnosis = build_report(nodes, EXPECTED).diagnosis
    assert (diagnosis.cause, diagnosis.step) == (cause, step)


@pytest.mark.parametrize("node", [A, B, C])
def test_failed_login_to_any_node_marks_no_layer_as_a_problem(node):
    screen = format_screen(build_healthy_nodes() | {node: None})
    assert [line for line in screen if "PROBLEM" in line] == []
    assert f"vip partial {EXPECTED.data.vip} on {A}" + ", according to Pacemaker" * (node == A) in screen


def test_virtual_ip_of_a_node_that_is_off_is_still_a_problem():
    assert "vip PROBLEM unknown" in format_screen(build_view(A))


def test_screen_lists_sites_under_a_neutral_name_while_the_json_keeps_its_key():
    assert "site healthy PHP 8.4" in format_screen(build_healthy_nodes())
    assert "drupal" in build_report(build_healthy_nodes(), EXPECTED).to_json()["layers"]


@pytest.mark.parametrize(("lost", "lacking", "is_shown"), [((C,), 557, True), ((C,), 0, False), ((), 557, False)])
def test_status_shows_the_files_that_have_only_one_copy_while_a_node_is_down(lost, lacking, is_shown):
    nodes = build_view(*lost)
    nodes[A] = replace(nodes[A], copies=replace(nodes[A].copies, lacking={A: 0, B: lacking, C: 600}))
    expected = f"557 files have only one copy, on {A}, until {B} has healed them: do not stop {A}"
    assert (expected in " ".join(format_screen(nodes))) == is_shown
