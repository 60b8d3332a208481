"""The Gluster repair service starts no process while nothing changes."""

import os
import subprocess

import pytest

from webha_node.gluster import docroot

from .test_docroot import (
    ALL_SOCKETS,
    MOUNT,
    SHD,
    C,
    format_socket,
    node,  # noqa: F401 (node is a fixture)
)


@pytest.mark.parametrize("change", ["a connection", "the client", "the brick", "the mount", "the brick's id"])
def test_healthy_gluster_node_is_checked_without_subprocesses_until_something_changes(node, monkeypatch, change):  # noqa: F811 (the fixture)
    open_sockets = {SHD: frozenset({"socket:[1]"}), MOUNT: frozenset({"socket:[2]"})}
    monkeypatch.setattr(docroot, "read_socket_inodes", open_sockets.get)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as brick:
        node.processes["brick"] = [str(brick.pid)]
        assert not node.keeper.is_still_healthy()
        node.run_checks()
        node.keeper.run_command = node.keeper.find_pids = None
        assert node.keeper.is_still_healthy()
        {
            "a connection": lambda: open_sockets.update({SHD: frozenset({"socket:[3]"})}),
            "the client": lambda: open_sockets.pop(MOUNT),
            "the brick": brick.communicate,
            "the mount": lambda: setattr(node, "dead", True),
            "the brick's id": lambda: setattr(node.keeper, "has_volume_id", lambda: False),
        }[change]()
        assert not node.keeper.is_still_healthy()


def test_gluster_repair_does_not_skip_its_next_check_while_a_client_is_disconnected_from_a_brick(node, monkeypatch):  # noqa: F811 (the fixture)
    monkeypatch.setattr(docroot, "read_socket_inodes", lambda _: frozenset({"socket:[1]"}))
    node.processes["brick"] = [str(os.getpid())]
    node.sockets = ALL_SOCKETS.replace(format_socket(SHD, C), "")
    node.run_checks()
    assert not node.keeper.is_still_healthy()
