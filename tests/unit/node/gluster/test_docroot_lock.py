"""The docroot's keeper while other nodes ask glusterd, too."""

from itertools import cycle

import pytest

from webha_node.gluster import docroot

from .test_docroot import SHD, A, node, without

__all__ = ["node"]


def refusing(node, monkeypatch, words, times):
    """Have glusterd refuse each command so many times before it does it."""
    answers = cycle([*[node.result(f"<opErrstr>{words}</opErrstr>")] * times, None])

    def run(program, *rest, **options):
        if program != "gluster":
            return node.run(program, *rest, **options)
        return next(answers) or node.gluster(*rest[1:])

    del node.keeper.run_gluster
    node.keeper.run_command = run
    monkeypatch.setattr(docroot.time, "sleep", lambda _: None)


@pytest.mark.parametrize("words", ["Another transaction is in progress for fs_ha.", "Locking failed on nodoha3."])
def test_a_client_is_started_anew_although_other_nodes_ask_glusterd_at_the_same_moment(node, monkeypatch, words):
    refusing(node, monkeypatch, words, 2)
    node.sockets = without(SHD, A)
    assert node.look(3) == [f"kill {SHD}", "gluster volume start fs_ha force"]


def test_a_look_ends_and_starts_nothing_while_glusterd_keeps_its_lock(node, monkeypatch):
    refusing(node, monkeypatch, "Another transaction is in progress for fs_ha.", 1000)
    node.sockets = without(SHD, A)
    assert node.look(5) == []
