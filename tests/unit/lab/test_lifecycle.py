"""What the lab does with nodes that do not come up: no real one does that when it is asked to."""

import pytest

from lab import lifecycle
from lab.layout import NODES, LabError
from lab.variant import PLAIN, VARIANTS


@pytest.fixture
def acts(monkeypatch):
    """What was done to the nodes; the first one is reached at the second boot only."""
    done = []
    monkeypatch.setattr(lifecycle.node, "switch_on", lambda one: done.append(f"{one.name} on"))
    monkeypatch.setattr(lifecycle.node, "switch_off", lambda one: done.append(f"{one.name} off"))
    monkeypatch.setattr(lifecycle.layers, "ensure_node_images", lambda *_: dict.fromkeys(NODES, ()))
    monkeypatch.setattr(lifecycle.node, "create_bare_disk", lambda *_: None)
    monkeypatch.setattr(lifecycle.saves, "load_save", lambda _: None)

    def wait(one, **_):
        if one is NODES[0] and done.count(f"{one.name} on") == 1:
            raise LabError(f"{one.name} is on but gives no ssh login")

    monkeypatch.setattr(lifecycle.node, "wait_until_reachable", wait)
    return done


def test_lab_power_cycles_a_restored_cluster_once_if_a_node_is_unreachable(acts, capsys):
    lifecycle._create_and_boot_nodes("trixie", VARIANTS[PLAIN], "a save")
    assert [acts.count(f"{one.name} {what}") for one in NODES for what in ("on", "off")] == [2, 1] * 3
    assert "gives no ssh login. All nodes are switched off and on once more" in capsys.readouterr().err


def test_lab_fails_without_a_retry_if_a_fresh_node_is_unreachable(acts):
    with pytest.raises(LabError, match="gives no ssh login"):
        lifecycle._create_and_boot_nodes("trixie", VARIANTS[PLAIN], None)
    assert not [one for one in acts if one.endswith("off")]
