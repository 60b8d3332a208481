"""How the lab handles nodes that do not boot. Real nodes cannot be made to fail this way on demand."""

import pytest

from lab import lifecycle
from lab.layout import NODES, LabError
from lab.variant import PLAIN, VARIANTS


@pytest.fixture
def power_actions(monkeypatch):
    """Record the power actions. The first node is reachable only after its second boot."""
    actions = []
    monkeypatch.setattr(lifecycle.node, "switch_on", lambda node: actions.append(f"{node.name} on"))
    monkeypatch.setattr(lifecycle.node, "switch_off", lambda node: actions.append(f"{node.name} off"))
    monkeypatch.setattr(lifecycle.layers, "ensure_node_images", lambda *_: dict.fromkeys(NODES, ()))
    monkeypatch.setattr(lifecycle.node, "create_bare_disk", lambda *_: None)
    monkeypatch.setattr(lifecycle.saves, "load_save", lambda _: None)

    def wait(node, **_):
        if node is NODES[0] and actions.count(f"{node.name} on") == 1:
            raise LabError(f"{node.name} is on but gives no ssh login")

    monkeypatch.setattr(lifecycle.node, "wait_until_reachable", wait)
    return actions


def test_the_test_cluster_restored_from_a_snapshot_is_power_cycled_once_if_a_node_is_unreachable(power_actions, capsys):
    lifecycle._create_and_boot_nodes("trixie", VARIANTS[PLAIN], "a save")
    assert [power_actions.count(f"{node.name} {state}") for node in NODES for state in ("on", "off")] == [2, 1] * 3
    assert "gives no ssh login. All nodes are switched off and on once more" in capsys.readouterr().err


def test_creating_a_new_test_cluster_fails_without_a_retry_if_a_node_is_unreachable(power_actions):
    with pytest.raises(LabError, match="gives no ssh login"):
        lifecycle._create_and_boot_nodes("trixie", VARIANTS[PLAIN], None)
    assert not [action for action in power_actions if action.endswith("off")]
