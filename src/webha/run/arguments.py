"""The deploy files and the data on pyinfra's command line."""

from pathlib import Path

from webha.run.pyinfra_patches import get_cli_parameter
from webha.settings.commands import find_scope
from webha_node.system.task_commands import NeededNodes, Scope

STATUS_TASK_FILE = "status.py"


def get_deploy_files() -> list[str]:
    """Return the file names of this run's deploy files."""
    return [Path(path).name for path in get_cli_parameter("operations")]


def get_raw_cli_data() -> dict[str, str]:
    """Return the ``--data`` values as typed, before pyinfra converts some of them to numbers."""
    return {
        key: text
        for key, equals, text in (assignment.partition("=") for assignment in get_cli_parameter("data"))
        if equals
    }


def get_scope() -> Scope | None:
    """Return the rules for this run's commands, or None if it is a deploy."""
    return find_scope(get_deploy_files())


def get_needed_nodes() -> NeededNodes:
    return NeededNodes.MAJORITY if get_deploy_files() == ["deploy.py"] else (get_scope() or Scope()).nodes
