"""Keep the marker files that the nodes' programs share private to each test."""

import pytest

from webha_node.system import vip


@pytest.fixture(autouse=True)
def _isolate_handover_marker(tmp_path_factory, monkeypatch):
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", tmp_path_factory.mktemp("run") / "leaving")
