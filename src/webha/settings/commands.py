"""The rules for a run of one or several commands, and the commands' options."""

import re
from collections.abc import Sequence

from webha.ground.package_data import DATA_ROOT
from webha.settings.tables import SOURCE_KEYS
from webha_node.system.task_commands import COMMANDS, NeededNodes, Scope

OPTION_LINE_PATTERN = re.compile(r"^    --data (\w+)=(\S+)  +(.+)$", re.MULTILINE)  # in a task's docstring
SCOPES = {
    f"{task}.py": scope._replace(inputs=(*SOURCE_KEYS, *scope.inputs)) if scope.applies_source else scope
    for task, command in COMMANDS.items()
    if (scope := command.scope)
}
UPDATE_KEYS = SCOPES["site.py"].inputs


def list_option_names() -> list[str]:
    texts = [(DATA_ROOT / command.file).read_text(encoding="utf-8") for command in COMMANDS.values()]
    return sorted({name for text in texts for name, _, _ in OPTION_LINE_PATTERN.findall(text)})


def find_scope(files: Sequence[str]) -> Scope | None:
    """Return the rules for a run of these deploy files, or None if it is a deploy."""
    if not files or not SCOPES.keys() >= set(files):
        return None
    scopes = [SCOPES[file] for file in files]
    return Scope(
        inputs=tuple(pattern for scope in scopes for pattern in scope.inputs),
        is_emergency=all(scope.is_emergency for scope in scopes),
        nodes=scopes[0].nodes if len(scopes) == 1 else NeededNodes.ALL,
        allows_eviction=any(scope.allows_eviction for scope in scopes),
        reconfigures=any(scope.reconfigures for scope in scopes),
    )
