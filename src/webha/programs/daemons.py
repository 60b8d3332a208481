"""The systemd unit file for one of this project's daemons."""

from webha.ground import render
from webha.ground.manifest import UNIT_DIR, build_program_command
from webha.machine.operations import File
from webha.programs import rights


def build_daemon_unit(
    unit: str,
    name: str,
    *,
    task: str,
    description: str,
    after: str = "network.target",
    urgent: bool = False,
    docroot: str = "",
    watchdog: int = 0,
    marker: str = "",
    unit_rights: rights.UnitRights | None = None,
) -> File:
    """Return the unit file for ``unit``, which runs the node program ``name``.

    + urgent: whether the daemon must run even on an overloaded node (high CPU priority, spared by the OOM killer)
    + docroot: the docroot, which the sandbox must not hide, wherever it is
    + watchdog: seconds without a keep-alive after which systemd restarts the daemon; 0 if it sends none
    + marker: a file that is valid only while the daemon runs
    + unit_rights: the unit's privileges, if they differ from the program's usual ones
    """
    return File(
        f"{UNIT_DIR}/{unit}",
        render.render(
            "node/daemon.service.j2",
            task=task,
            program=build_program_command(name, unit),
            description=description,
            after=after,
            urgent=urgent,
            rights=unit_rights or rights.get_program_rights(name),
            docroot=docroot,
            watchdog=watchdog,
            marker=marker,
        ),
        at_boot=True,
    )
