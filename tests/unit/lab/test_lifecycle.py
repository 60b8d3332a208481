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


@pytest.mark.parametrize("save_name", [None, "a save"])
def test_creating_a_test_cluster_fails_without_a_retry_if_a_node_is_unreachable(power_actions, save_name):
    with pytest.raises(LabError, match="gives no ssh login"):
        lifecycle._create_and_boot_nodes("trixie", VARIANTS[PLAIN], save_name)
    assert not [action for action in power_actions if action.endswith("off")]
