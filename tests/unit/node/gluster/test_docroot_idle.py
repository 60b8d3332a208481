"""The docroot's keeper starts no process while nothing changes."""

import os
import subprocess

import pytest

from webha_node.gluster import docroot

from .test_docroot import (
    ALL,
    MOUNT,
    SHD,
    C,
    node,  # noqa: F401 (node is a fixture)
    socket,
)


@pytest.mark.parametrize("change", ["a connection", "the client", "the brick", "the mount", "the brick's id"])
def test_a_healthy_node_is_checked_without_a_process_until_something_changes(node, monkeypatch, change):  # noqa: F811 (the fixture)
    open_sockets = {SHD: frozenset({"socket:[1]"}), MOUNT: frozenset({"socket:[2]"})}
    monkeypatch.setattr(docroot, "read_socket_inodes", open_sockets.get)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as brick:
        node.processes["brick"] = [str(brick.pid)]
        assert not node.keeper.is_still_healthy()
        node.look()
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


def test_a_client_that_misses_a_brick_is_looked_at_every_time(node, monkeypatch):  # noqa: F811 (the fixture)
    monkeypatch.setattr(docroot, "read_socket_inodes", lambda _: frozenset({"socket:[1]"}))
    node.processes["brick"] = [str(os.getpid())]
    node.sockets = ALL.replace(socket(SHD, C), "")
    node.look()
    assert not node.keeper.is_still_healthy()
