"""When Gluster switches to or from TLS, and how the filter changes a real volfile."""

import subprocess
from pathlib import Path

import pytest

from webha.gluster import operations as gluster
from webha.gluster.encryption import build_tls_options, describe_tls_mismatches, is_tls_enabled, needs_management_tls
from webha.gluster.facts import PLAINTEXT_BRICKS_PATH
from webha.gluster.rolling_restart import _VOLFILE_FILTER_SCRIPT
from webha.ground.problem import list_messages

from ..stubs import NAMES, execute_operation
from .test_gluster import make_node_state, make_volume

TLS_OPTIONS = build_tls_options(NAMES, tls=True)
BRICKS = tuple(f"{name}:/gluster" for name in NAMES)
VOLUME_IDS = {"fs_ha": "0a"}
PATHS = {"brick": "/gluster", "root": "/srv/www"}


def make_deployed_node(*, tls, **changes):
    return make_node_state(
        volumes=(make_volume(bricks=BRICKS, **(TLS_OPTIONS if tls else {})),),
        known=VOLUME_IDS,
        management=tls,
        secure=tls,
        **changes,
    )


def by_node(*states):
    return dict(zip(NAMES, states, strict=True))


def test_gluster_tls_options_encrypt_client_and_server_and_allow_only_the_cluster_nodes():
    assert TLS_OPTIONS == {"client.ssl": "on", "server.ssl": "on", "auth.ssl-allow": "nodoha,nodoha2,nodoha3"}
    assert build_tls_options(NAMES, tls=False) == {}
    assert is_tls_enabled(make_volume(**TLS_OPTIONS))
    assert not is_tls_enabled(make_volume(**{"client.ssl": "on"}))


@pytest.mark.parametrize("tls", [True, False])
def test_new_nodes_glusterd_uses_the_same_tls_mode_as_the_nodes_that_have_the_volume(tls):
    new_node = make_node_state(brick="absent")
    assert needs_management_tls(by_node(new_node, new_node, new_node), tls=tls) == tls
    assert needs_management_tls(by_node(None, new_node, new_node), tls=tls) == tls
    assert (
        needs_management_tls(
            by_node(new_node, make_deployed_node(tls=not tls), make_deployed_node(tls=not tls)), tls=tls
        )
        != tls
    )


def test_gluster_tls_check_reports_nodes_that_differ_from_the_tls_setting_and_skips_unreachable_ones():
    assert list_messages(describe_tls_mismatches(by_node(*[make_deployed_node(tls=True)] * 3), "fs_ha", tls=True)) == []
    assert (
        list_messages(
            describe_tls_mismatches(
                by_node(None, make_deployed_node(tls=True), make_deployed_node(tls=True)), "fs_ha", tls=True
            )
        )
        == []
    )
    problems = [
        problem.cause
        for problem in describe_tls_mismatches(by_node(*[make_deployed_node(tls=False)] * 3), "fs_ha", tls=True)
    ]
    assert problems[0] == "nodoha: glusterd talks to the others without TLS"
    assert problems[-1] == "the volume fs_ha is served without TLS, which differs from the setting gluster_tls"
    (interruption,) = list_messages(
        describe_tls_mismatches(
            by_node(
                make_deployed_node(tls=True, moving=True), make_deployed_node(tls=True), make_deployed_node(tls=True)
            ),
            "fs_ha",
            tls=True,
        )
    )
    assert interruption.startswith("nodoha: a change to or from TLS was interrupted")


def run_volume_tls(*states, tls=True):
    return execute_operation(
        gluster.volume_tls, volume="fs_ha", nodes=NAMES, unit="u.mount", vip="10.0.0.250", options=TLS_OPTIONS, tls=tls,
        peers=by_node(*states), **PATHS,
    )  # fmt: skip


def test_gluster_tls_switch_does_nothing_if_already_set_and_refuses_if_a_node_does_not_answer():
    assert run_volume_tls(*[make_deployed_node(tls=True)] * 3).idle
    assert (
        "nodoha2 does not answer"
        in run_volume_tls(make_deployed_node(tls=False), None, make_deployed_node(tls=False)).refused
    )


def test_gluster_tls_key_reload_is_skipped_if_no_process_uses_old_keys_and_refused_if_a_node_is_unreadable():
    def run_key_activation(*states):
        return execute_operation(
            gluster.activate_tls_keys,
            volume="fs_ha",
            nodes=NAMES,
            unit="u.mount",
            vip="10.0.0.250",
            peers=by_node(*states),
            **PATHS,
        )

    assert run_key_activation(*[make_deployed_node(tls=True)] * 3).idle
    assert run_key_activation(
        make_deployed_node(tls=False, stale=("brick",)), make_deployed_node(tls=False), make_deployed_node(tls=False)
    ).idle, "without TLS, Gluster reads no keys"
    assert run_key_activation(None, make_deployed_node(tls=True), make_deployed_node(tls=True)).refused


def run_management_tls(local_state, *others, tls=True):
    return execute_operation(gluster.management_tls, NAMES, tls=tls, peers=by_node(local_state, *others), **PATHS)


def test_glusterd_tls_is_enabled_on_a_single_node_only_while_no_gluster_volume_exists():
    new_node = make_node_state(brick="absent", glusterd="inactive")
    assert "secure-access" in run_management_tls(new_node, new_node, new_node).text
    assert "restart" not in run_management_tls(new_node, new_node, new_node).text
    running = make_node_state(brick="absent", glusterd="active")
    assert "restart glusterd" in run_management_tls(running, new_node, new_node).text
    assert run_management_tls(
        make_deployed_node(tls=False), make_deployed_node(tls=False), make_deployed_node(tls=False)
    ).idle
    assert run_management_tls(new_node, make_deployed_node(tls=False), make_deployed_node(tls=False)).idle, (
        "it follows the other nodes until all switch"
    )
    assert run_management_tls(None, new_node, new_node).refused


VOLFILE = """volume fs_ha-client-0
    type protocol/client
    option transport.socket.ssl-enabled off
    option remote-subvolume /gluster
    option remote-host nodoha
    option ping-timeout 10
end-volume

volume fs_ha-client-1
    type protocol/client
    option remote-host nodoha2
end-volume

volume fs_ha-server
    type protocol/server
    option transport.socket.ssl-enabled on
    subvolumes fs_ha-client-0
end-volume
"""


def test_gluster_volfile_filter_sets_tls_per_brick_and_changes_nothing_else(tmp_path: Path):
    plaintext_list, script, file = tmp_path / "clear", tmp_path / "filter", tmp_path / "vols" / "fs_ha" / "volfile"
    file.parent.mkdir(parents=True)
    script.write_text(
        _VOLFILE_FILTER_SCRIPT.replace(PLAINTEXT_BRICKS_PATH, str(plaintext_list)).replace("@VOLUME@", "fs_ha")
    )

    def run_filter(names: str) -> str:
        plaintext_list.write_text(f"{names}\nserver\n")
        file.write_text(VOLFILE)
        for _ in range(2):  # the filter must be idempotent
            subprocess.run(["sh", str(script), str(file)], check=True)
        return file.read_text()

    mixed_volfile = run_filter("nodoha2 nodoha3")
    first, second, server = mixed_volfile.split("end-volume\n")[:3]
    assert first.count("ssl-enabled") == second.count("ssl-enabled") == 1
    assert "option transport.socket.ssl-enabled on" in first
    assert "option transport.socket.ssl-enabled off" in second
    assert "ssl-enabled on" in server
    other_lines = [line for line in mixed_volfile.splitlines() if "ssl-enabled" not in line]
    assert other_lines == [line for line in VOLFILE.splitlines() if "ssl-enabled" not in line]
    assert run_filter("").count("ssl-enabled on") == 3
    other = tmp_path / "vols" / "theirs" / "volfile"
    other.parent.mkdir()
    other.write_text(VOLFILE)
    subprocess.run(["sh", str(script), str(other)], check=True)
    assert other.read_text() == VOLFILE, "another volume's volfile is unchanged"
