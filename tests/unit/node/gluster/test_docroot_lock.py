"""The Gluster repair service while other nodes hold glusterd's lock."""

from itertools import cycle

import pytest

from webha_node.gluster import docroot

from .test_docroot import SHD, A, drop_socket, node

__all__ = ["node"]


def refuse_gluster_commands(node, monkeypatch, error, times):
    """Make glusterd refuse each command ``times`` times before it runs it."""
    answers = cycle([*[node.build_result(f"<opErrstr>{error}</opErrstr>")] * times, None])

    def run(program, *args, **options):
        if program != "gluster":
            return node.run(program, *args, **options)
        return next(answers) or node.run_gluster(*args[1:])

    del node.keeper.run_gluster
    node.keeper.run_command = run
    monkeypatch.setattr(docroot.time, "sleep", lambda _: None)


@pytest.mark.parametrize("error", ["Another transaction is in progress for fs_ha.", "Locking failed on nodoha3."])
def test_self_heal_daemon_is_restarted_despite_brief_glusterd_lock_contention(node, monkeypatch, error):
    refuse_gluster_commands(node, monkeypatch, error, 2)
    node.sockets = drop_socket(SHD, A)
    assert node.run_checks(3) == [f"kill {SHD}", "gluster volume start fs_ha force"]


def test_gluster_repair_restarts_nothing_while_glusterd_stays_locked(node, monkeypatch):
    refuse_gluster_commands(node, monkeypatch, "Another transaction is in progress for fs_ha.", 1000)
    node.sockets = drop_socket(SHD, A)
    assert node.run_checks(5) == []
