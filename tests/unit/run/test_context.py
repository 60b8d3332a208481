"""How the inventory's groups define the cluster's nodes, and how a failed node affects a run."""

from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.inventory import Inventory

from webha.run import context, inputs, outcome

from ..stubs import NAMES

HOSTS = {name: SimpleNamespace(name=name) for name in (*NAMES, "other", "@local")}


@pytest.fixture
def use_inventory(monkeypatch):
    """Return a function that installs an inventory with these groups, and a current host with these data."""

    def set_up(groups, **data):
        hosts_by_group = {group: [HOSTS[name] for name in names] for group, names in groups.items()}
        inventory = SimpleNamespace(
            get_group=lambda name, default=None: hosts_by_group.get(name, default), get_override_data=dict
        )
        host = SimpleNamespace(name=NAMES[1], inventory=Inventory(([], {})), data=SimpleNamespace(dict=lambda: data))
        for module in (context, inputs):
            monkeypatch.setattr(module, "inventory", inventory)
            monkeypatch.setattr(module, "host", host)
        return context

    return set_up


@pytest.mark.parametrize(
    ("groups", "data"), [({"nodes": NAMES}, {}), ({"web": NAMES, "nodes": ["other"]}, {"nodes_group": "web"})]
)
def test_nodes_group_setting_selects_which_inventory_group_holds_the_cluster_nodes(use_inventory, groups, data):
    assert [node.name for node in use_inventory(groups, **data).get_cluster_hosts()] == list(NAMES)
    assert (context.is_first_node(), context.is_second_node()) == (False, True)


@pytest.mark.parametrize("data", [{}, {"nodes_group": "web"}])
def test_inventory_without_the_group_of_cluster_nodes_is_refused_and_the_error_names_the_group(use_inventory, data):
    with pytest.raises(PyinfraError, match=f"no group '{data.get('nodes_group', 'nodes')}'"):
        use_inventory({"others": NAMES}, **data).get_cluster_hosts()


def test_control_group_setting_selects_which_inventory_group_holds_the_control_machine(use_inventory):
    assert use_inventory({"control": ["@local"]}).get_control_hosts() == [HOSTS["@local"]]
    assert use_inventory({"me": ["@local"]}, control_group="me").get_control_hosts() == [HOSTS["@local"]]
    assert use_inventory({}).get_control_hosts() == []


@pytest.mark.parametrize(("failed", "percent"), [([NAMES[0]], 0), (NAMES, 0), (["other"], None)])
def test_failed_cluster_node_stops_the_whole_run_but_a_failed_host_outside_the_cluster_does_not(failed, percent):
    failures = []
    state = SimpleNamespace(config=SimpleNamespace(FAIL_PERCENT=None))
    state.fail_hosts = lambda hosts, _count=None: failures.append((len(hosts), state.config.FAIL_PERCENT))
    nodes = [FakeHost(name) for name in NAMES]
    for _ in range(3):  # every host calls it, but it patches only once
        outcome.abort_run_on_node_failure(state, nodes)
    state.fail_hosts({node for node in [*nodes, FakeHost("other")] if node.name in failed})
    assert failures == [(len(failed), percent)]


class FakeHost:
    """A host that is hashable, like pyinfra's."""

    def __init__(self, name):
        self.name = name
