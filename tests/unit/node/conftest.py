"""What the nodes' programs note for each other stays with the test that made them do it."""

import pytest

from webha_node.system import vip


@pytest.fixture(autouse=True)
def _a_note_of_its_own(tmp_path_factory, monkeypatch):
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", tmp_path_factory.mktemp("run") / "leaving")
