"""The order of a change of the nodes, prepared over the fake connector; the look at the others is
tests/unit/replace/test_replace.py's.
"""

import pytest

from webha.replace import preflight

from ..prepared import planned, prepare

OWN = [  # the steps that only a change of the nodes has among a deploy's
    "Nodes: no node is shut out",
    "Galera: a recovered node no longer starts alone",
    "Cluster: nodes that left are forgotten",
    "Cluster: a recovered node no longer starts alone",
    "Gluster: new machine has the lost one's identity",
    "Gluster: nodes that left are out of the pool",
    *["Gluster: new machine's brick belongs to the volume"] * 3,  # one node at a time
]
END = ["Nodes: all files healed", "Nodes: new machines are ready to serve"]


@pytest.mark.parametrize(("task", "data"), [("replace", {"node": "nodoha2"}), ("nodes", {})])
def test_adding_or_replacing_a_node_runs_a_full_deploy_and_then_waits_until_it_is_ready(monkeypatch, task, data):
    monkeypatch.setattr(preflight, "make_node_change_check", lambda *_: lambda _places: [])
    operations = prepare(f"tasks/{task}.py", **data).operations
    assert [one for one in operations if one in OWN] == OWN
    assert [one for one in operations[:-2] if one not in OWN] == planned("deploy.py").operations
    assert operations[-2:] == END
    for layer, joined in (("Galera", "nodes join one by one"), ("Cluster", "all nodes online")):
        before_removal = operations[operations.index(f"{layer}: a recovered node no longer starts alone") - 1]
        assert before_removal == f"{layer}: {joined}"
