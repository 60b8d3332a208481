"""The package's tasks as pyinfra deploys, for use in your own deploy file.

For example, run ``from webha.galera import deploy`` and then call ``deploy()``. Each layer's steps and their order are
defined in its file in tasks/. pyinfra is only imported when the first deploy runs, so a layer's package can be imported
without it.
"""

from collections.abc import Callable
from contextvars import ContextVar
from pathlib import Path
from typing import Any

lazy from pyinfra.api.deploy import deploy as decorate

from webha.ground.package_data import TASKS_DIR
lazy from webha.run import pyinfra_patches
lazy from webha.run.folder import task

_in_packaged_deploy: ContextVar[bool] = ContextVar("in_packaged_deploy", default=False)


def create_task_deploy(name: str) -> Callable[..., None]:
    """Return a deploy function that runs the package's ``tasks/<name>.py``."""

    def deploy(**arguments: Any) -> None:
        """Run this layer's task on the current host, with defaults for settings that the inventory lacks.

        ``arguments`` are pyinfra's global arguments, such as ``_sudo``, and apply to every operation of the task. Call
        the deploy on a line of its own, not in a loop. If the task rejects the machines or the settings, it raises
        PyinfraError before any change.
        """
        _patch_local_include()
        token = _in_packaged_deploy.set(True)
        try:
            decorate(f"tasks/{name}.py")(lambda: task(name))(**arguments)
        finally:
            _in_packaged_deploy.reset(token)

    return deploy


def _patch_local_include() -> None:
    """Make ``local.include`` load the package's own tasks while a packaged deploy is running.

    By default pyinfra looks for included files in the directory where it was started.
    """

    def include_task(include: Callable[..., None], filename: str, data: dict[str, Any] | None = None) -> None:
        path = Path(filename)
        if _in_packaged_deploy.get() and path.parent == Path("tasks") and (TASKS_DIR / path.name).is_file():
            create_task_deploy(path.stem)()
        else:
            include(filename, data)

    pyinfra_patches.INCLUDE.wrap(include_task)


# Deploys that belong to no layer.
guards = create_task_deploy("guards")
network = create_task_deploy("network")
packages = create_task_deploy("packages")
