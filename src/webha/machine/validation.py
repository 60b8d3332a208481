"""Validation of a configuration file before it is installed.

The daemon itself, or its own checker, reads the candidate file without affecting the running service.
"""

from base64 import b64encode
from dataclasses import dataclass
from pathlib import PurePosixPath

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.ground import shell
from webha.ground.scripts import load_script
from webha.machine.facts import Files
from webha.machine.operations import Commands, File
from webha.run.fact_cache import operation


@dataclass(frozen=True)
class ConfigValidator:
    """A script with which a daemon validates a candidate for the file at ``path``.

    ``daemon`` is the name shown to the user. ``script`` is shell code that receives the candidate as ``$1``, followed
    by ``arguments``. The candidate has the same file name as ``path``, in a temporary directory that only root can
    read.

    The script exits with 0 if the daemon accepts the candidate, and otherwise prints the daemon's error. It must not
    change running services or files on disk.
    """

    daemon: str
    path: str
    script: str
    arguments: tuple[str, ...] = ()


def build_validation_command(validator: ConfigValidator, content: bytes) -> StringCommand:
    """Return a command that fails with the daemon's own error message if it rejects ``content``."""
    name = PurePosixPath(validator.path).name
    return shell.build_script(
        load_script("machine/validate_config"),
        validator.daemon,
        name,
        validator.script,
        *validator.arguments,
        stdin=b64encode(content).decode(),
    )


@operation()
def validate_config(file: File, trial: ConfigValidator) -> Commands:
    """Check that a daemon accepts a configuration file before the file is installed.

    This is a separate operation, so that no node gets the file if any node rejects it. It fails with the daemon's own
    error message. It does nothing if the file is already installed, or if its state cannot be read, which the operation
    that installs it then reports.

    + file: the candidate file
    + trial: the :class:`ConfigValidator` that checks it
    """
    states = host.get_fact(Files, paths=(file.path,))
    if states is None or not file.needs_update(states[file.path]):
        host.noop(f"{file.path} is there already" if states else f"{file.path} cannot be read, so nothing is written")
        return
    yield build_validation_command(trial, file.raw)
