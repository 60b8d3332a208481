"""The steps of a run, and those that apply a setting."""

from collections.abc import Collection, Sequence

from webha.deployment import values as flat
from webha.settings.commands import UPDATE_KEYS
from webha_node.system.task_commands import STEPS

UPDATE_STEP = "update"  # tasks/site.py counts as a step, because it applies settings
LAST_STEP = "vip"
MAIN_STEPS = ("galera", "apache", "cluster", "gluster", "drupal", LAST_STEP)  # with these, a run is a whole deploy
STEPS_WITHOUT_PROGRAMS = ("guards", "hosts", "packages", "galera", "metrics", "cloud")
# No setting waits for these. Each step installs its own packages and programs, and the step drupal records a source.
# The step network only checks with its settings.
OPTIONAL_STEPS = ("network", "packages", "programs", UPDATE_STEP)


def list_requested_steps(files: Sequence[str]) -> set[str]:
    """Return the steps that a run of these deploy files may have."""
    named = {file.removesuffix(".py") for file in files}
    steps = named if named and named <= set(STEPS) else set(STEPS)
    if LAST_STEP in steps:
        steps.add("fencing")
    if steps.difference(STEPS_WITHOUT_PROGRAMS):
        steps.add("programs")
    return steps


def list_steps(path: str) -> list[str]:
    steps = flat.get_declaration(path).steps.split()
    return [*steps, UPDATE_STEP] if flat.has_key(path, UPDATE_KEYS) else steps


def is_whole_deploy(steps: Collection[str]) -> bool:
    return all(step in steps for step in MAIN_STEPS)
