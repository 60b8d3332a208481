"""Move the lab's deployed cluster into another network topology for the tests of one module."""

from collections.abc import Iterator
from contextlib import contextmanager

from lab import topology
from tests.lab import nodes
from tests.lab.states import Machines


@contextmanager
def deploy_in_topology(name: str, machines: Machines) -> Iterator[None]:
    """Rewire the lab and deploy with the settings that fit. Later modules get a saved cluster again."""
    try:
        nodes.lab("topology", name)
        nodes.eventually(lambda: nodes.unhealthy() in ("", "no page at the VIP"), 180, "the nodes are back")
        nodes.converge("deploy.py")
        nodes.whole()
        yield
    finally:
        machines.spoil(failed=True)
        nodes.lab("topology", topology.FLAT)
