"""The entry point for the stub task files in a folder created by ``webha init``."""

from collections.abc import Iterable
from pathlib import Path

from pyinfra import local
from pyinfra.context import host, state

from webha.ground.package_data import TASKS_DIR
from webha.run import pyinfra_patches
from webha.settings.schema import VALIDATORS, Settings

_MISSING = sentinel("_MISSING")


def task(name: str) -> None:
    """Run the package's task ``name`` on the current host.

    Settings that the host's data lack are first set to their defaults, so that your own operations can read them as
    ``host.data.KEY``.
    """
    for key in VALIDATORS:
        if host.data.get(key, _MISSING) is _MISSING:
            setattr(host.data, key, getattr(Settings, key))
    pyinfra_patches.run_deploy_file(str(TASKS_DIR / f"{name}.py"))


def include_steps(names: Iterable[str]) -> None:
    """Run the folder's tasks ``names``, or the package's for those that an earlier ``webha init`` did not write."""
    for name in host.loop(names):  # type: ignore[no-untyped-call]
        if Path(state.cwd or "", "tasks", f"{name}.py").is_file():
            local.include(f"tasks/{name}.py")
        else:
            task(name)
