"""Move the lab's deployed cluster into another network topology for the tests of one module."""

from collections.abc import Iterator
from contextlib import contextmanager

from lab import topology
from tests.lab import nodes
from tests.lab.states import Machines


def _are_nodes_back() -> bool:
    """Return True if everything runs, apart from a virtual IP that does not fit the new network."""
    problem = nodes.find_health_problem()
    return problem in ("", "no page at the VIP") or problem.startswith("active: {'HA_VIP': []")


@contextmanager
def deploy_in_topology(name: str, machines: Machines) -> Iterator[None]:
    """Rewire the lab and deploy with the settings that fit. Later modules get a saved cluster again."""
    try:
        nodes.lab("topology", name)
        nodes.wait_until(_are_nodes_back, 180, "the nodes are back")
        nodes.converge("deploy.py")
        nodes.wait_for_healthy_cluster()
        yield
    finally:
        machines.spoil(failed=True)
        nodes.lab("topology", topology.FLAT)
