"""Report an import's progress, and the imported tables that are unsuitable for Galera."""

from collections.abc import Generator
from contextlib import contextmanager, suppress

import gevent
from pyinfra.api.exceptions import PyinfraError

from webha.galera.facts import STATEMENTS
from webha.ground import shell
from webha.run.across import Nodes
from webha.run.progress import Progress
from webha.site import tables
from webha_node.site.progress import SUFFIX

_EVERY = 5.0
# During the transfer the file has a temporary name from mktemp (webha.machine.operations.send).
_HOW_FAR = f"""
if [ -e "$1{SUFFIX}" ]; then echo "$(cat "$1{SUFFIX}") % imported"; exit; fi
sent=$(stat -c %s "$1".?????? 2>/dev/null | head -n 1); [ -z "$sent" ] || echo "$((sent * 100 / $2)) % sent"
"""


@contextmanager
def shown(all_nodes: Nodes, name: str, path: str, size: int) -> Generator[None]:
    """Show the upload progress and then the import progress while the block runs.

    The file has ``size`` bytes and is sent to ``path`` on the node ``name``.
    """

    def poll_progress() -> None:
        while True:
            gevent.sleep(_EVERY)
            with suppress(PyinfraError):  # the progress display is optional
                Progress.how_far = all_nodes.run(name, shell.script(_HOW_FAR, path, str(max(size, 1))), 20).strip()

    poller = gevent.spawn(poll_progress)
    try:
        yield
    finally:
        poller.kill()


def unfit_tables(all_nodes: Nodes, name: str, database: str) -> list[str]:
    """Query the node ``name`` and return warnings about tables that stall Galera or do not replicate."""
    output = all_nodes.run(name, shell.script(STATEMENTS, stdin=tables.question(database)), 120)
    return tables.sentences(tables.unfit(database, output))
