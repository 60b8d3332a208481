"""When Gluster's parts change how they speak, and what the filter makes of a real volfile."""

import subprocess
from pathlib import Path

import pytest

from webha.gluster import operations as gluster
from webha.gluster.encryption import build_tls_options, describe_tls_mismatches, is_tls_enabled, needs_management_tls
from webha.gluster.facts import PLAINTEXT_BRICKS_PATH
from webha.gluster.rolling_restart import _VOLFILE_FILTER_SCRIPT

from ..stubs import NAMES, perform
from .test_gluster import store, volume

TLS = build_tls_options(NAMES, tls=True)
BRICKS = tuple(f"{name}:/gluster" for name in NAMES)
KNOWN = {"fs_ha": "0a"}
WHERE = {"brick": "/gluster", "root": "/srv/www"}


def node(*, tls, **changes):
    return store(
        volumes=(volume(bricks=BRICKS, **(TLS if tls else {})),), known=KNOWN, management=tls, secure=tls, **changes
    )


def of(*stores):
    return dict(zip(NAMES, stores, strict=True))


def test_gluster_tls_options_encrypt_both_sides_and_allow_only_the_cluster_nodes():
    assert TLS == {"client.ssl": "on", "server.ssl": "on", "auth.ssl-allow": "nodoha,nodoha2,nodoha3"}
    assert build_tls_options(NAMES, tls=False) == {}
    assert is_tls_enabled(volume(**TLS))
    assert not is_tls_enabled(volume(**{"client.ssl": "on"}))


@pytest.mark.parametrize("tls", [True, False])
def test_new_nodes_glusterd_uses_the_same_tls_mode_as_the_nodes_that_have_the_volume(tls):
    bare = store(brick="absent")
    assert needs_management_tls(of(bare, bare, bare), tls=tls) == tls
    assert needs_management_tls(of(None, bare, bare), tls=tls) == tls
    assert needs_management_tls(of(bare, node(tls=not tls), node(tls=not tls)), tls=tls) != tls


def test_gluster_tls_mismatches_are_reported_and_unreachable_nodes_are_skipped():
    assert describe_tls_mismatches(of(*[node(tls=True)] * 3), "fs_ha", tls=True) == []
    assert describe_tls_mismatches(of(None, node(tls=True), node(tls=True)), "fs_ha", tls=True) == []
    found = describe_tls_mismatches(of(*[node(tls=False)] * 3), "fs_ha", tls=True)
    assert found[0] == "nodoha: glusterd talks to the others without TLS"
    assert found[-1] == "the volume fs_ha is served without TLS"
    (moving,) = describe_tls_mismatches(
        of(node(tls=True, moving=True), node(tls=True), node(tls=True)), "fs_ha", tls=True
    )
    assert moving.startswith("nodoha: a change to or from TLS was interrupted")


def encrypted(*stores, tls=True):
    return perform(
        gluster.volume_tls, volume="fs_ha", nodes=NAMES, unit="u.mount", vip="10.0.0.250", options=TLS, tls=tls,
        peers=of(*stores), **WHERE,
    )  # fmt: skip


def test_gluster_tls_switch_does_nothing_if_already_set_and_refuses_if_a_node_does_not_answer():
    assert encrypted(*[node(tls=True)] * 3).idle
    assert "nodoha2 does not answer" in encrypted(node(tls=False), None, node(tls=False)).refused


def test_gluster_key_activation_does_nothing_without_stale_tls_processes_and_refuses_unknown_nodes():
    def asked(*stores):
        return perform(
            gluster.activate_tls_keys,
            volume="fs_ha",
            nodes=NAMES,
            unit="u.mount",
            vip="10.0.0.250",
            peers=of(*stores),
            **WHERE,
        )

    assert asked(*[node(tls=True)] * 3).idle
    assert asked(node(tls=False, stale=("brick",)), node(tls=False), node(tls=False)).idle, "it reads no keys"
    assert asked(None, node(tls=True), node(tls=True)).refused


def managed(mine, *others, tls=True):
    return perform(gluster.management_tls, NAMES, tls=tls, peers=of(mine, *others), **WHERE)


def test_glusterd_tls_is_configured_per_node_only_before_the_node_has_a_volume():
    bare = store(brick="absent", glusterd="inactive")
    assert "secure-access" in managed(bare, bare, bare).text
    assert "restart" not in managed(bare, bare, bare).text
    running = store(brick="absent", glusterd="active")
    assert "restart glusterd" in managed(running, bare, bare).text
    assert managed(node(tls=False), node(tls=False), node(tls=False)).idle
    assert managed(bare, node(tls=False), node(tls=False)).idle, "as the others, until all change"
    assert managed(None, bare, bare).refused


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
    clear, script, file = tmp_path / "clear", tmp_path / "filter", tmp_path / "vols" / "fs_ha" / "volfile"
    file.parent.mkdir(parents=True)
    script.write_text(_VOLFILE_FILTER_SCRIPT.replace(PLAINTEXT_BRICKS_PATH, str(clear)).replace("@VOLUME@", "fs_ha"))

    def filtered(names: str) -> str:
        clear.write_text(f"{names}\nserver\n")
        file.write_text(VOLFILE)
        for _ in range(2):  # it goes over its own work again
            subprocess.run(["sh", str(script), str(file)], check=True)
        return file.read_text()

    with_both = filtered("nodoha2 nodoha3")
    first, second, server = with_both.split("end-volume\n")[:3]
    assert first.count("ssl-enabled") == second.count("ssl-enabled") == 1
    assert "option transport.socket.ssl-enabled on" in first
    assert "option transport.socket.ssl-enabled off" in second
    assert "ssl-enabled on" in server
    rest = [line for line in with_both.splitlines() if "ssl-enabled" not in line]
    assert rest == [line for line in VOLFILE.splitlines() if "ssl-enabled" not in line]
    assert filtered("").count("ssl-enabled on") == 3
    other = tmp_path / "vols" / "theirs" / "volfile"
    other.parent.mkdir()
    other.write_text(VOLFILE)
    subprocess.run(["sh", str(script), str(other)], check=True)
    assert other.read_text() == VOLFILE, "another volume's is left alone"
