from pathlib import Path

import pytest

from webha_node.site import layout


@pytest.fixture(autouse=True)
def disk(tmp_path_factory, monkeypatch) -> Path:
    """A temporary folder in place of the node's local release directory."""
    path = tmp_path_factory.mktemp("disk")
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", path)
    return path
