"""Keep the marker files that the nodes' programs share private to each test."""

import pytest

from webha_node.failover import guard
from webha_node.system import vip


@pytest.fixture(autouse=True)
def _isolate_markers(tmp_path_factory, monkeypatch):
    folder = tmp_path_factory.mktemp("run")
    monkeypatch.setattr(vip, "HANDOVER_MARKER_PATH", folder / "leaving")
    monkeypatch.setattr(guard, "COROSYNC_RESULT_PATH", folder / "corosync.ended")
