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
    """A node's memory and cores, and the sizes in its MariaDB configuration file.

    + configuration: path of MariaDB's configuration file

    Example::

        host.get_fact(NodeResources, configuration="/etc/mysql/mariadb.conf.d/99-webha-galera.cnf")
        # Resources(ram_mb=1967, cores=2, buffer_pool="128M", max_connections=151)
    """

    def command(self, configuration: str) -> str:
        return probe.build_script(
            {
                "total memory": "awk '$1 == \"MemTotal:\" { print $2 }' /proc/meminfo",
                "cores": "nproc",
                "database sizes": (
                    f"[ ! -e {configuration} ] || sed -nE '/^(innodb_buffer_pool_size|max_connections) *=/p' "
                    f"{configuration}"
                ),
            }
        )

    def answer(self, answers: probe.Answers) -> Resources:
        sizes = dict("".join(line.split()).split("=", 1) for line in answers["database sizes"].lines)
        connections = sizes.get("max_connections", "")
        return Resources(
            ram_mb=int(answers["total memory"].text) // 1024,
            cores=int(answers["cores"].text),
            buffer_pool=sizes.get("innodb_buffer_pool_size"),
            max_connections=int(connections) if connections.isdigit() else None,
        )


def read_sizes(data: Settings, configuration: str) -> Sizes:
    """Return the database and web server sizes for the current host.

    ``configuration`` is the path of MariaDB's configuration file.
    """
    resources = host.get_fact(NodeResources, configuration=configuration)
    if resources is None:
        raise PyinfraError(f"{host.name}: cannot read its memory and cores; run {TaskHint('status')}")
    return call_or_abort(choose_sizes, resources, data)
