"""Report an import's progress, and the imported tables that are unsuitable for Galera."""

from collections.abc import Generator
from contextlib import contextmanager, suppress

import gevent
from pyinfra.api.exceptions import PyinfraError

from webha.galera.facts import SQL_STDIN_COMMAND
from webha.ground import shell
from webha.run.progress import Progress
from webha.run.remote import NodeRunner
from webha.site import tables
from webha_node.site.progress import PROGRESS_SUFFIX

_POLL_INTERVAL_SECONDS = 5.0
# During the transfer the file has a temporary name from mktemp (webha.machine.operations.build_upload_command).
_PROGRESS_SCRIPT = f"""
if [ -e "$1{PROGRESS_SUFFIX}" ]; then echo "$(cat "$1{PROGRESS_SUFFIX}") % imported"; exit; fi
sent=$(stat -c %s "$1".?????? 2>/dev/null | head -n 1); [ -z "$sent" ] || echo "$((sent * 100 / $2)) % sent"
"""


@contextmanager
def show_import_progress(all_nodes: NodeRunner, name: str, path: str, size: int) -> Generator[None]:
    """Show the upload progress and then the import progress while the block runs.

    The file has ``size`` bytes and is sent to ``path`` on the node ``name``.
    """

    def poll_progress() -> None:
        while True:
            gevent.sleep(_POLL_INTERVAL_SECONDS)
            with suppress(PyinfraError):  # the progress display is optional
                Progress.detail = all_nodes.run(
                    name, shell.build_script(_PROGRESS_SCRIPT, path, str(max(size, 1))), 20
                ).strip()

    poller = gevent.spawn(poll_progress)
    try:
        yield
    finally:
        poller.kill()


def collect_table_warnings(all_nodes: NodeRunner, name: str, database: str) -> list[str]:
    """Query the node ``name`` and return warnings about tables that stall Galera or do not replicate."""
    output = all_nodes.run(
        name, shell.build_script(SQL_STDIN_COMMAND, stdin=tables.build_table_check_query(database)), 120
    )
    return tables.describe_table_problems(tables.parse_table_problems(database, output))
