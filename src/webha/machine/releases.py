"""The check that all nodes run the same Debian release, except during a release upgrade."""

import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

from pyinfra.context import inventory

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.problem import list_messages
from webha.machine.decisions import find_mixed_release_problems
from webha.machine.facts import UPGRADE_RECORD_FILE
from webha.run import survey
from webha.run.distribution import Distribution
from webha.run.remote import query_fact

RESTORE_TASK_FILE = "restore.py"  # restores a site whatever releases the nodes run, and runs the steps needed for that


class UpgradeInProgress(Probe[bool]):
    """A flag that is true if the node has a record of an unfinished Debian release upgrade."""

    def command(self) -> str:
        return probe.build_script({"upgrade": f"[ ! -e {UPGRADE_RECORD_FILE} ] || echo under way"})

    def answer(self, answers: probe.Answers) -> bool:
        return bool(answers["upgrade"].lines)


def is_new_upgrade(names: Iterable[str], release: int) -> bool:
    """Return True if an upgrade to ``release`` would start now, rather than resume or do nothing.

    That is the case if a node runs an older release and no node has a record of an upgrade in progress.
    """
    nodes = list(names)
    systems = [query_fact(inventory.get_host(name), Distribution(), survey.FACT_TIMEOUT_SECONDS) for name in nodes]
    has_older_node = any(
        system is not None and system.release is not None and system.release < release for system in systems
    )
    return has_older_node and not _is_upgrade_recorded(nodes)


def _is_upgrade_recorded(names: Iterable[str]) -> bool:
    return any(query_fact(inventory.get_host(name), UpgradeInProgress(), survey.FACT_TIMEOUT_SECONDS) for name in names)


def require_same_release() -> None:
    """Stop the run before any change if the nodes run different Debian releases.

    Tasks that make decisions for the whole cluster call this. See :func:`find_release_mismatch` for the exceptions.
    """
    survey.run_preflight_check(
        lambda systems: find_release_mismatch(
            {name: system.release for name, system in systems.items() if system is not None}
        ),
        Distribution(),
    )


def find_release_mismatch(releases: Mapping[str, int | None]) -> list[str]:
    """Return a message if the nodes' Debian releases differ, except during a restore or an upgrade."""
    problems = list_messages(find_mixed_release_problems(releases))
    if not problems or any(Path(argument).name == RESTORE_TASK_FILE for argument in sys.argv):
        return []
    return [] if _is_upgrade_recorded(releases) else problems
