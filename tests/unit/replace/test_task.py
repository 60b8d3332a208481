"""The order of operations when nodes are added or replaced. test_replace.py covers the checks before that."""

import pytest

from webha.replace import preflight

from ..prepared import get_cached_plan, prepare

NODE_CHANGE_STEPS = [  # the steps that a node change adds to a normal deploy
    "Nodes: no node is shut out",
    "Galera: a recovered node no longer starts alone",
    "Cluster: nodes that left are forgotten",
    "Cluster: a recovered node no longer starts alone",
    "Gluster: new machine has the lost one's identity",
    "Gluster: nodes that left are out of the pool",
    *["Gluster: new machine's brick belongs to the volume"] * 3,  # one node at a time
]
FINAL_STEPS = ["Nodes: all files healed", "Nodes: new machines are ready to serve"]


@pytest.mark.parametrize(("task", "data"), [("replace", {"node": "nodoha2"}), ("nodes", {})])
def test_adding_or_replacing_a_node_runs_a_full_deploy_and_then_waits_until_it_is_ready(monkeypatch, task, data):
    monkeypatch.setattr(preflight, "make_node_change_check", lambda *_: lambda _places: [])
    operations = prepare(f"tasks/{task}.py", **data).operations
    if task == "replace":  # only that run has a new node
        comparison, *operations = operations
        assert comparison == "Nodes: the remaining bricks are equal"
    assert [name for name in operations if name in NODE_CHANGE_STEPS] == NODE_CHANGE_STEPS
    assert [name for name in operations[:-2] if name not in NODE_CHANGE_STEPS] == get_cached_plan(
        "deploy.py"
    ).operations
    assert operations[-2:] == FINAL_STEPS
    for layer, joined in (("Galera", "nodes join one by one"), ("Cluster", "all nodes online")):
        before_removal = operations[operations.index(f"{layer}: a recovered node no longer starts alone") - 1]
        assert before_removal == f"{layer}: {joined}"
