from pathlib import Path

import pytest

from webha_node.site import layout


@pytest.fixture(autouse=True)
def disk(tmp_path_factory, monkeypatch) -> Path:
    """A node's own disk, where its web server begins."""
    path = tmp_path_factory.mktemp("disk")
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", path)
    return path
