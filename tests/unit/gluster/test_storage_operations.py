"""The operations for Gluster's pool, volume, brick directory and mount."""

import pytest

from webha.gluster import operations as gluster
from webha.gluster.facts import CHANGE_GLUSTER_FUNCTION, Gluster, PoolPeers
from webha.gluster.state import PoolMember
from webha.ground import shell

from ..captured_facts import CONVERGED, parse_capture
from ..stubs import NAMES, execute, execute_operation, fake_program
from .test_gluster import make_node_state, make_pool, make_volume

ALIASES = {name: (f"10.0.0.{133 + i}",) for i, name in enumerate(NAMES)}
PATHS = {"brick": "/gluster", "root": "/srv/www"}
BRICKS = tuple(f"{name}:/gluster" for name in NAMES)
FULL_POOL = make_pool("nodoha2", "nodoha3")


def run_peers(pool, on="nodoha"):
    return execute_operation(gluster.peers, NAMES, ALIASES, on=on, facts={PoolPeers: pool})


def test_deploy_probes_missing_gluster_peers_by_name_and_waits_until_they_connect():
    first, second, wait = run_peers(()).texts
    assert first.endswith("webha nodoha2")
    assert second.endswith("webha nodoha3")
    assert "peer probe" in first
    assert "all peers to connect" in wait


def test_second_node_probes_the_first_by_name_if_gluster_knows_only_its_address():
    probe, _ = run_peers(make_pool("10.0.0.133", "nodoha3"), on="nodoha2").texts
    assert probe.endswith("webha nodoha")


def test_deploy_probes_no_known_gluster_peer_again_but_waits_for_a_disconnected_one():
    assert run_peers(FULL_POOL).idle
    (wait,) = run_peers((FULL_POOL[0], PoolMember(("nodoha3",), False, "3"))).texts
    assert "all peers to connect" in wait
    assert "peer probe" not in wait


@pytest.mark.parametrize("pool", [None, make_pool("stranger")])
def test_gluster_peer_setup_is_refused_if_the_pool_is_unreadable_or_has_a_peer_not_in_the_inventory(pool):
    assert run_peers(pool).refused


def run_volume(*states, options=None):
    states_by_node = dict(zip(NAMES, states, strict=True))
    return execute_operation(gluster.volume, "fs_ha", NAMES, options=options or {}, peers=states_by_node, **PATHS)


def test_gluster_volume_is_created_then_configured_then_started():
    state = make_node_state(brick="empty")
    create, options, start = run_volume(state, state, state, options={"b": "2", "a": "1"}).texts
    assert create.endswith(f"webha fs_ha replica 3 {' '.join(BRICKS)}")
    assert options.endswith("webha fs_ha a 1 b 2")
    assert "volume start" in start


def test_only_gluster_volume_options_that_differ_are_set():
    state = make_node_state(volumes=(make_volume(bricks=BRICKS, a="1", b="2"),))
    (command,) = run_volume(state, state, state, options={"a": "1", "b": "3"}).texts
    assert command.endswith("webha fs_ha b 3")
    assert run_volume(state, state, state, options={"a": "1", "b": "2"}).idle


def test_deploy_starts_a_stopped_gluster_volume_and_leaves_a_running_one_alone():
    stopped = make_node_state(volumes=(make_volume("Stopped", BRICKS),))
    (command,) = run_volume(stopped, stopped, stopped).texts
    assert "volume start" in command
    assert run_volume(*[make_node_state(volumes=(make_volume(bricks=BRICKS),))] * 3).idle


@pytest.mark.parametrize(
    "state",
    [
        None,
        make_node_state(volumes=None),
        make_node_state(brick="foreign"),
        make_node_state(brick="used"),
        make_node_state(volumes=(make_volume(),)),
    ],
)
def test_gluster_volume_setup_is_refused_if_a_node_is_unreadable_or_has_conflicting_bricks_or_data(state):
    assert run_volume(make_node_state(brick="empty"), make_node_state(brick="empty"), state).refused


@pytest.mark.parametrize(("brick", "idle"), [("absent", False), ("empty", True), ("used", True), ("foreign", True)])
def test_brick_directory_is_created_only_if_it_is_missing(brick, idle):
    outcome = execute_operation(gluster.brick_directory, facts={Gluster: make_node_state(brick=brick)}, **PATHS)
    assert outcome.idle is idle
    assert idle or "mkdir" in outcome.text


def test_brick_directory_is_created_with_its_parents_and_mode_755(tmp_path):
    (command,) = execute_operation(
        gluster.brick_directory,
        facts={Gluster: make_node_state(brick="absent")},
        **PATHS | {"brick": str(tmp_path / "a/b/c")},
    ).commands
    result = execute(command)
    assert (result.returncode, result.stderr) == (0, "")
    assert [oct((tmp_path / folder).stat().st_mode & 0o777) for folder in ("a", "a/b", "a/b/c")] == ["0o755"] * 3


def run_immutable_mountpoint(state, **paths):
    return execute_operation(gluster.immutable_mountpoint, facts={Gluster: state}, **PATHS | paths)


def test_deploy_leaves_a_gluster_mount_point_alone_if_it_is_already_immutable():
    assert run_immutable_mountpoint(make_node_state(sealed=True)).idle
    assert run_immutable_mountpoint(make_node_state(sealed=True, mounted="fuse.glusterfs")).idle


def test_mount_point_in_use_is_made_immutable_through_a_bind_mount():
    assert "mount --bind" in run_immutable_mountpoint(make_node_state(sealed=False, mounted="fuse.glusterfs")).text
    assert "mount --bind" not in run_immutable_mountpoint(make_node_state(sealed=None)).text


def test_deploy_refuses_to_mount_gluster_over_local_files_in_the_docroot_and_keeps_them(tmp_path):
    (tmp_path / "precious").write_text("x")
    (command,) = run_immutable_mountpoint(make_node_state(sealed=False), root=str(tmp_path)).commands
    result = execute(command)
    assert result.returncode == 1
    assert f"refused: {tmp_path} has files that exist on this node only" in result.stderr
    assert (tmp_path / "precious").exists()


def run_mount_volume(state):
    return execute_operation(gluster.mount_volume, "srv-www.mount", facts={Gluster: state}, **PATHS)


def test_deploy_leaves_a_working_gluster_mount_alone():
    assert run_mount_volume(make_node_state(mounted="fuse.glusterfs", reachable=True)).idle


@pytest.mark.parametrize(("file_system", "detached"), [("fuse.glusterfs", True), (None, False)])
def test_dead_gluster_mount_is_lazily_unmounted_and_mounted_again(file_system, detached):
    outcome = run_mount_volume(make_node_state(mounted=file_system, reachable=False))
    assert ("umount -l /srv/www" in outcome.text) is detached
    assert "systemctl start" in outcome.texts[1]
    assert "/var/log/glusterfs/srv-www.log" in outcome.texts[1]


@pytest.mark.parametrize("file_system", ["ext4", "nfs4"])
def test_gluster_mount_is_refused_if_another_file_system_is_mounted_at_the_docroot(file_system):
    assert (
        f"is a mount of type {file_system}"
        in run_mount_volume(make_node_state(mounted=file_system, reachable=True)).refused
    )


@pytest.mark.parametrize("operation", [gluster.brick_directory, gluster.immutable_mountpoint])
def test_brick_and_mount_operations_refuse_if_the_gluster_state_cannot_be_read(operation):
    assert execute_operation(operation, facts={Gluster: None}, **PATHS).refused
    assert run_mount_volume(None).refused


@pytest.mark.parametrize("suite", CONVERGED)
def test_gluster_operations_change_nothing_on_a_fully_deployed_node(suite):
    state = parse_capture(suite, "gluster")
    assert run_peers(state.pool).idle
    assert run_immutable_mountpoint(state).idle
    assert run_mount_volume(state).idle
    assert run_volume(state, state, state, options={"network.ping-timeout": "10"}).idle


def test_gluster_config_command_is_retried_after_a_failure_but_stops_with_a_message_after_a_timeout(tmp_path):
    """On a slow machine `volume set` takes more than the 20 s that queries get, and timeout(1) itself prints
    nothing.
    """
    fake_program(tmp_path, "sleep", ":")
    fake_program(
        tmp_path,
        "timeout",
        (
            f'echo "$1" >> {tmp_path}/limits; set -- $(wc -l < {tmp_path}/limits); exit $(($1 == 1 ? 1 : $1 == 2 ? 0 : '
            "124))"
        ),
    )
    command, path = (
        shell.build_script(f"{CHANGE_GLUSTER_FUNCTION}change_gluster volume set fs_ha"),
        {"PATH": f"{tmp_path}:/usr/bin:/bin"},
    )
    assert execute(command, env=path).returncode == 0
    assert (tmp_path / "limits").read_text().split() == ["120", "120"]
    assert execute(command, env=path).stderr == "gluster volume set fs_ha: no answer within 120 s\n"
    assert len((tmp_path / "limits").read_text().split()) == 3
