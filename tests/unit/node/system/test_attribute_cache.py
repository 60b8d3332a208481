"""An attribute is queried again when Pacemaker's log shows a change."""

from types import SimpleNamespace

import pytest

from webha_node.system import attributes

CHANGE = (
    "pacemaker-attrd [7] (update_attr_on_host) notice: Setting webha-watch[nodoha2] in instance_attributes: a -> b\n"
)


@pytest.fixture
def pacemaker(tmp_path, monkeypatch):
    state = SimpleNamespace(log=tmp_path / "pacemaker.log", value="old", now=1.0)
    monkeypatch.setattr(attributes, "PACEMAKER_LOG_PATH", state.log)
    monkeypatch.setattr(attributes, "query_all_nodes", lambda _: {"nodoha2": state.value})
    monkeypatch.setattr(attributes, "time", SimpleNamespace(monotonic=lambda: state.now))
    return state


@pytest.mark.parametrize(
    ("line", "seconds", "value"),
    [
        (CHANGE.replace("webha-watch", "webha-galera"), 5, "old"),
        (CHANGE, 5, "new"),
        ("nodoha pacemakerd [6] notice: Shutting down Pacemaker\n", 5, "new"),
        ("pacemaker-attrd [7] notice: Removing all nodoha3 attributes for node loss\n", 5, "new"),
        ("", 31, "new"),
    ],
)
def test_pacemaker_attribute_cache_is_refreshed_on_a_logged_change_or_after_30_seconds(pacemaker, line, seconds, value):
    pacemaker.log.write_text(CHANGE)
    reader = attributes.CachedAttributeReader("webha-watch")
    reader.read_values()
    pacemaker.log.write_text(CHANGE + line)
    pacemaker.value, pacemaker.now = "new", pacemaker.now + seconds
    assert reader.read_values() == {"nodoha2": value}


def test_pacemaker_attributes_are_not_cached_without_a_pacemaker_log(pacemaker):
    reader = attributes.CachedAttributeReader("webha-watch")
    reader.read_values()
    pacemaker.value, pacemaker.now = "new", 2.0
    assert reader.read_values() == {"nodoha2": "new"}
