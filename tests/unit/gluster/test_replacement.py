"""Replacing and removing Gluster nodes: peer identity, brick moves and pending heals."""

import subprocess
from dataclasses import replace
from unittest.mock import Mock

import pytest
from pyinfra.api.command import FunctionCommand

from webha.gluster import heal_progress, identity, replacement
from webha.gluster.pending_heals import _COUNT_PENDING_HEALS_SCRIPT, PendingHeals
from webha.gluster.state import PoolMember
from webha.ground import probe
from webha.run.remote import NodeRunner

from ..stubs import NAMES, execute, execute_operation, fake_program
from .test_gluster import make_node_state, make_volume

A, B, C = NAMES
UUIDS = dict(zip(NAMES, ("aaaa", "bbbb", "cccc"), strict=True))
BRICKS = tuple(f"{name}:/gluster" for name in NAMES)
PATHS = {"brick": "/gluster", "root": "/srv/www"}


def make_member_state(name, **changes):
    peers = tuple(PoolMember((peer,), True, "3", uuid) for peer, uuid in UUIDS.items() if peer != name)
    healthy = make_node_state(
        pool=peers,
        uuid=UUIDS[name],
        operating="110000",
        known={"fs_ha": "1"},
        volumes=(make_volume(bricks=BRICKS),),
        brick="used",
    )
    return replace(healthy, **changes)


NEW_MACHINE = make_node_state(glusterd="inactive", pool=None, volumes=None, brick="absent")


def make_cluster_states(**changes):
    return {name: make_member_state(name) for name in NAMES} | changes


def test_no_node_of_a_healthy_gluster_pool_is_mistaken_for_a_newly_replaced_machine():
    assert identity.describe_replacement_machines(make_cluster_states()) == []


@pytest.mark.parametrize("new_state", [NEW_MACHINE, make_node_state(uuid="dddd"), make_member_state(B, replacing=True)])
def test_new_machine_with_a_gluster_peers_name_is_reported_with_the_replace_command(new_state):
    (message,) = identity.describe_replacement_machines(make_cluster_states(nodoha2=new_state))
    assert message.startswith("nodoha2 is a new machine")
    assert "tasks/replace.py --data node=nodoha2" in message


def test_nodes_of_an_interrupted_first_deploy_are_not_reported_as_replacement_machines():
    """A probed node has the UUID that the pool knows, and the pool does not know a node that was not probed."""
    first = make_node_state(uuid="aaaa", pool=(PoolMember((B,), True, "3", "bbbb"),))
    assert (
        identity.describe_replacement_machines(
            {A: first, B: make_node_state(uuid="bbbb"), C: make_node_state(brick="absent")}
        )
        == []
    )


@pytest.mark.parametrize("unreachable", [None, make_node_state(pool=None, volumes=None)])
def test_unreachable_node_is_not_reported_as_a_replacement_machine(unreachable):
    assert identity.describe_replacement_machines({A: unreachable, B: unreachable, C: unreachable}) == []


def test_replacement_machine_adopts_the_gluster_uuid_that_its_peers_know():
    verdict = identity.decide_uuid_adoption(B, make_cluster_states(nodoha2=NEW_MACHINE))
    assert (verdict.action, verdict.uuid, verdict.operating) == ("adopt", "bbbb", "110000")
    assert dict(verdict.peers) == {A: "aaaa", C: "cccc"}


def test_existing_gluster_peer_keeps_its_uuid():
    assert identity.decide_uuid_adoption(B, make_cluster_states()).action == "nothing"


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({B: None}, "cannot read the state of glusterd on nodoha2"),
        ({C: make_member_state(C, pool=None)}, "glusterd on nodoha3 does not answer"),
        ({B: make_node_state(uuid="dddd", known={"theirs": "9"})}, "belongs to another Gluster pool"),
        ({C: make_member_state(C, pool=(PoolMember((B,), True, "3", "eeee"),))}, "by different UUIDs"),
    ],
)
def test_new_machine_does_not_take_over_a_gluster_uuid_if_it_is_uncertain_or_the_node_is_in_another_pool(
    changes, message
):
    verdict = identity.decide_uuid_adoption(B, make_cluster_states(nodoha2=NEW_MACHINE) | changes)
    assert verdict.action == "refuse"
    assert message in verdict.reason


def test_taking_over_a_replaced_nodes_gluster_uuid_writes_the_info_and_peer_files_in_glusterds_format(
    tmp_path, monkeypatch
):
    paths = {**PATHS, "brick": f"{tmp_path}/brick"}
    (command,) = execute_operation(
        replacement.adopt_peer_uuid, NAMES, on=B, peers=make_cluster_states(nodoha2=NEW_MACHINE), **paths
    ).commands
    for name in ("systemctl", "sync"):
        fake_program(tmp_path / "bin", name, "exit 0")
    text = command.get_raw_value().replace("/var/lib", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:/usr/bin:/bin")
    command.get_raw_value = lambda: text
    result = execute(command)
    assert result.returncode == 0, result.stderr
    glusterd = tmp_path / "glusterd"
    assert (glusterd / "glusterd.info").read_text() == "UUID=bbbb\noperating-version=110000\n"
    assert {file.name: file.read_text() for file in (glusterd / "peers").iterdir()} == {
        "aaaa": "uuid=aaaa\nstate=3\nhostname1=nodoha\n",
        "cccc": "uuid=cccc\nstate=3\nhostname1=nodoha3\n",
    }
    assert (tmp_path / "webha/gluster-replacing").exists()
    assert (tmp_path / "brick").is_dir()


@pytest.fixture
def runner(monkeypatch):
    runner = Mock(spec=NodeRunner)
    monkeypatch.setattr(replacement, "NodeRunner", lambda: runner)
    return runner


@pytest.mark.parametrize("brick", ["absent", "empty"])
def test_empty_brick_is_reset_after_glusterd_restarts_and_all_peers_reconnect(runner, brick):
    restart, wait, reset = execute_operation(
        replacement.reset_empty_brick,
        "fs_ha",
        NAMES,
        on=B,
        peers=make_cluster_states(nodoha2=make_member_state(B, brick=brick)),
        **PATHS,
    ).commands
    assert "systemctl restart glusterd.service" in restart.get_raw_value()
    wait.function()
    assert runner.run_on_all.call_args.args[0] == tuple(NAMES)
    command = reset.get_raw_value()
    start, commit = (line for line in command.splitlines() if "volume reset-brick" in line)
    assert start.endswith("start &&")
    assert commit.endswith("commit force >&2")
    assert command.endswith("webha fs_ha nodoha2 /gluster")


@pytest.mark.usefixtures("runner")
def test_brick_in_use_is_reset_only_if_its_replacement_was_interrupted():
    assert execute_operation(
        replacement.reset_empty_brick, "fs_ha", NAMES, on=B, peers=make_cluster_states(), **PATHS
    ).idle
    interrupted = make_cluster_states(nodoha2=make_member_state(B, replacing=True))
    outcome = execute_operation(replacement.reset_empty_brick, "fs_ha", NAMES, on=B, peers=interrupted, **PATHS)
    assert "reset-brick" in outcome.commands[-1].get_raw_value()


@pytest.mark.parametrize("new_state", [None, make_member_state(B, brick="foreign")])
def test_gluster_brick_reset_is_refused_if_the_directory_has_non_gluster_files_or_cannot_be_read(new_state):
    assert execute_operation(
        replacement.reset_empty_brick, "fs_ha", NAMES, on=B, peers=make_cluster_states(nodoha2=new_state), **PATHS
    ).refused


def run_wait_for_heal(**pending_heals):
    return execute_operation(
        replacement.wait_for_heal, "fs_ha", NAMES, "/gluster", peers={name: {} for name in NAMES} | pending_heals
    )


def test_deploy_waits_for_gluster_healing_only_if_heals_are_pending_or_unknown(runner):
    assert run_wait_for_heal().idle
    for pending in ({"nodoha": {B: 3}}, {"nodoha3": None}):
        runner.reset_mock()
        (command,) = run_wait_for_heal(**pending).commands
        command.function()
        assert "all files to heal" in runner.run.call_args.args[1].get_raw_value()


def test_progress_of_a_heal_is_estimated_from_a_sample_of_each_brick(runner, monkeypatch):
    monkeypatch.setattr(heal_progress, "time", Mock(monotonic=Mock(side_effect=[0, 60])))
    runner.run_on_all.side_effect = [{"full": "2000\n", "new": count, "no brick": ""} for count in ("0\n", "200\n")]
    progress = heal_progress.HealProgress(runner, ("full", "new", "no brick"), "/gluster")
    assert progress.describe() == "healing (estimated): 0 of 64,000 files"
    assert progress.describe() == "healing (estimated): 6,400 of 64,000 files, about 9 minutes left"


def test_pending_gluster_heals_are_reported_except_those_waiting_for_the_node_being_replaced():
    assert identity.describe_pending_heals({A: {B: 7}, C: {B: 7}}, (B,)) == []
    (message,) = identity.describe_pending_heals({A: {B: 7, C: 2}, C: {}}, (B,))
    assert message.startswith("nodoha3 lacks 2 files that nodoha has")
    assert "cannot tell" in identity.describe_pending_heals({A: None, C: {}}, (B,))[0]


def test_pending_heals_per_node_are_counted_from_the_bricks_xattrop_index(tmp_path):
    """One file is pending for the second brick, one for the second and third, and one is already healed."""
    pending_attributes = {
        "01aa1111": ("fs_ha-client-1=0x000000010000000000000000",),
        "02bb2222": ("fs_ha-client-1=0x000000000000000000000001", "fs_ha-client-2=0x000000020000000000000000"),
        "03cc3333": ("fs_ha-client-1=0x000000000000000000000000",),
    }
    index = tmp_path / ".glusterfs/indices/xattrop"
    index.mkdir(parents=True)
    for name in (*pending_attributes, "xattrop-base"):
        (index / name).touch()
    getfattr_cases = "".join(
        f'[ "$path" != ../../{name[:2]}/{name[2:4]}/{name} ] || printf "# file: '
        f'$path\\n{"".join(f"trusted.afr.{line}{chr(92)}n" for line in lines)}\\n"\n'
        for name, lines in pending_attributes.items()
    )
    fake_program(tmp_path / "bin", "getfattr", f"for path; do\n{getfattr_cases}done")
    script = _COUNT_PENDING_HEALS_SCRIPT.format(brick=tmp_path, volume="fs_ha")
    result = subprocess.run(
        ["sh", "-c", script], env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"}, capture_output=True, text=True, check=True
    )
    answers = probe.Answers(
        bricks=probe.Answer("fs_ha-client-0 nodoha\nfs_ha-client-1 nodoha2\nfs_ha-client-2 nodoha3", 0),
        owed=probe.Answer(result.stdout, 0),
    )
    assert PendingHeals().answer(answers) == {B: 2, C: 1}


VOLUME = make_volume(bricks=BRICKS)


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        ((A, B, C, "d"), {}),
        ((A, "d", C), {f"{B}:/gluster": "d:/gluster"}),
        ((A, "d", "e"), {f"{B}:/gluster": "d:/gluster", f"{C}:/gluster": "e:/gluster"}),
        ((A, C), {f"{B}:/gluster": ""}),
    ],
)
def test_removed_nodes_brick_moves_to_a_node_without_a_brick_or_is_dropped(names, expected):
    assert identity.plan_brick_moves(VOLUME, names, "/gluster") == expected


def test_nodes_that_lack_the_existing_gluster_volume_are_listed_as_nodes_to_add():
    assert identity.find_nodes_to_add("fs_ha", make_cluster_states(nodoha2=NEW_MACHINE)) == [B]
    assert identity.find_nodes_to_add(
        "fs_ha", make_cluster_states(nodoha2=make_member_state(B, replacing=True), nodoha3=None)
    ) == [B]
    assert (
        identity.find_nodes_to_add("fs_ha", make_cluster_states())
        == identity.find_nodes_to_add("fs_ha", dict.fromkeys(NAMES, NEW_MACHINE))
        == []
    )


def test_brick_reset_skips_a_node_that_only_mounts_the_volume():
    four_nodes = make_cluster_states(d=make_member_state(B, brick="absent"))
    assert identity.decide_brick_reset("d", "fs_ha", "/gluster", four_nodes).action == "nothing"


class RecordingRunner:
    """A NodeRunner that records each node's commands instead of running them."""

    def __init__(self, output):
        self.commands, self.output = [], output

    def run(self, name, command, _seconds=120):
        self.commands.append((name, command.get_raw_value()))
        return self.output


def run_peer_removal(monkeypatch, nodes, peers, output="committed"):
    runner = RecordingRunner(output)
    monkeypatch.setattr(replacement, "NodeRunner", lambda: runner)
    options = {"auth.ssl-allow": "all"}
    outcome = execute_operation(
        replacement.remove_departed_peers,
        volume="fs_ha",
        nodes=nodes,
        aliases={},
        options=options,
        peers=peers,
        **PATHS,
    )
    for command in outcome.commands:
        if isinstance(command, FunctionCommand):
            command.function()
    return outcome, runner.commands


def test_removing_a_node_moves_its_brick_to_the_new_node_and_then_removes_it_from_the_gluster_pool(monkeypatch):
    encrypted = make_volume(bricks=BRICKS, **{"client.ssl": "on", "server.ssl": "on"})
    states = {
        A: make_member_state(A, volumes=(encrypted,)),
        C: make_member_state(C, volumes=(encrypted,)),
        "d": NEW_MACHINE,
    }
    _, commands = run_peer_removal(monkeypatch, (A, "d", C), states)
    allow_command, prepare_command, probe_command, wait_command, move_command, unmark_command, *detach_commands = (
        commands
    )
    assert allow_command[1].endswith("webha fs_ha auth.ssl-allow all")
    assert prepare_command[0] == "d"
    assert "lost+found" in prepare_command[1]
    assert probe_command[1].endswith("webha d nodoha")
    assert move_command[1].endswith("webha fs_ha nodoha2:/gluster d:/gluster")
    assert (wait_command[0], unmark_command[0]) == ("d", "d")
    assert f"rm {replacement.REPLACING_MARKER_PATH}" in unmark_command[1]
    assert all("peer detach" in text and text.endswith("webha nodoha2") for _, text in detach_commands)
    assert [name for name, _ in detach_commands][:2] == [A, C]


def test_new_node_stays_flagged_as_an_unfinished_replacement_if_gluster_replace_brick_half_fails(monkeypatch):
    _, commands = run_peer_removal(
        monkeypatch, (A, "d", C), {A: make_member_state(A), C: make_member_state(C), "d": NEW_MACHINE}, output=""
    )
    (prepare,) = [text for name, text in commands if name == "d" and replacement.REPLACING_MARKER_PATH in text]
    assert f": > {replacement.REPLACING_MARKER_PATH}" in prepare


def test_gluster_server_quorum_is_suspended_while_a_lost_nodes_brick_is_replaced(monkeypatch):
    with_server_quorum = make_volume(bricks=BRICKS, **{"cluster.server-quorum-type": "server"})
    states = {
        A: make_member_state(A, volumes=(with_server_quorum,)),
        C: make_member_state(C, volumes=(with_server_quorum,)),
        "d": NEW_MACHINE,
    }
    _, (first, *_, last) = run_peer_removal(monkeypatch, (A, "d", C), states)
    assert first[1].endswith("cluster.server-quorum-type none")
    assert last[1].endswith("cluster.server-quorum-type server")


def test_removed_node_that_one_gluster_peer_still_lists_is_removed_from_the_pool_by_the_next_run(monkeypatch):
    moved = make_volume(bricks=(f"{A}:/gluster", f"{C}:/gluster"))
    states = {A: make_member_state(A, volumes=(moved,), pool=()), C: make_member_state(C, volumes=(moved,))}
    _, commands = run_peer_removal(monkeypatch, (A, C), states)
    assert [name for name, text in commands if text.endswith("webha nodoha2")] == [A, C]


def test_gluster_peer_removal_does_nothing_if_no_node_was_removed_from_the_inventory(monkeypatch):
    outcome, commands = run_peer_removal(monkeypatch, NAMES, make_cluster_states())
    assert outcome.idle
    assert commands == []


@pytest.mark.parametrize("listed_brick", ["nodoha2:/gluster", "nodoha20:/gluster", None])
def test_replace_brick_is_skipped_only_if_volume_info_shows_that_the_old_brick_is_gone(tmp_path, listed_brick):
    """If glusterd does not answer, the brick does not count as moved."""
    log = tmp_path / "log"
    info = f"echo 'Brick2: {listed_brick}'" if listed_brick else "exit 1"
    fake_program(tmp_path / "bin", "gluster", f'case "$*" in *info*) {info};; *) echo "$*" >> {log};; esac')
    script = replacement._MOVE_BRICK_SCRIPT.replace("180", "0")
    result = subprocess.run(
        ["sh", "-euc", script, "webha", "fs_ha", "nodoha2:/gluster", "d:/gluster"],
        env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr
    moved = log.read_text() if log.exists() else ""
    assert ("replace-brick fs_ha nodoha2:/gluster d:/gluster commit force" in moved) == (
        listed_brick != "nodoha20:/gluster"
    )


def test_replacement_machine_takes_over_the_old_gluster_uuid_even_while_other_new_machines_are_added():
    assert identity.decide_uuid_adoption("d", make_cluster_states(d=NEW_MACHINE, e=NEW_MACHINE)).action == "nothing"
    verdict = identity.decide_uuid_adoption(B, make_cluster_states(nodoha2=NEW_MACHINE, e=NEW_MACHINE))
    assert (verdict.uuid, [name for name, _ in verdict.peers]) == ("bbbb", [A, C])
