"""The fact that reads a node's memory and cores, from which its service sizes are derived."""

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.machine.sizing import Resources, Sizes, choose_sizes
from webha.run.context import call_or_abort
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint


class NodeResources(Probe[Resources]):
    """A node's memory and cores."""

    def command(self) -> str:
        return probe.build_script(
            {"total memory": "awk '$1 == \"MemTotal:\" { print $2 }' /proc/meminfo", "cores": "nproc"}
        )

    def answer(self, answers: probe.Answers) -> Resources:
        return Resources(ram_mb=int(answers["total memory"].text) // 1024, cores=int(answers["cores"].text))


def read_sizes(data: Settings) -> Sizes:
    """Return the database and web server sizes for the current host."""
    resources = host.get_fact(NodeResources)
    if resources is None:
        raise PyinfraError(f"{host.name}: cannot read its memory and cores; run {TaskHint('status')}")
    return call_or_abort(choose_sizes, resources, data)
