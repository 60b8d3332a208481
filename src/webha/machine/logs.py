"""Log directories that daemons need in order to start, recreated at each boot and daemon start.

Without this, an administrator who cleans /var/log or keeps it in memory would only discover at the next failover that
the node cannot serve.
"""

from collections.abc import Mapping

from webha.ground import render, shell
from webha.machine.facts import Directories
from webha.machine.operations import Commands, File, managed_files
from webha.run.fact_cache import operation, read_or_refuse


def build_tmpfiles_command(path: str) -> str:
    """Return the command that creates the missing directories of the tmpfiles.d file at ``path``."""
    return f"/usr/bin/systemd-tmpfiles --create {path}"


@operation()
def log_directories(path: str, task: str, folders: Mapping[str, str]) -> Commands:
    """Ensure that log directories exist, and install a tmpfiles.d file that recreates them at boot.

    An existing directory keeps its mode and owner, because an administrator may have set them. The file is installed
    with :func:`webha.machine.operations.managed_files`.

    + path: path of the tmpfiles.d file
    + task: name of the task that manages the file, for its header
    + folders: mapping from each directory's path to its mode, owner and group
    """
    file = File(path, render.render("node/logs.conf.j2", task=task, folders=folders))
    existing = read_or_refuse(Directories, paths=tuple(folders))
    yield from managed_files._inner(files=[file])
    if None in existing.values():
        yield shell.build_command(*build_tmpfiles_command(path).split())
