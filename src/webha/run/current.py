"""The run object, which holds everything that the hosts and tasks of one run share."""

from dataclasses import dataclass, field
from typing import Any, Protocol, cast

from pyinfra.context import ctx_state

from webha.lock.state import JournalEntry


class RecordKeeper(Protocol):
    """The calls that :mod:`webha.run.order` makes to :mod:`webha.deployment.run`."""

    def read_and_compare(self) -> None: ...
    def begin_changes(self) -> None: ...
    def finish_changes(self, entry: JournalEntry) -> None: ...


@dataclass
class Run:
    """The state of one run. The tasks set its flags while the run is planned, so that other tasks can adapt."""

    restores_site: bool = False  # tasks/restore.py brings the site and its code
    restored_site: object = None  # the option site of that task
    restore_points: dict[tuple[str, object], str] = field(default_factory=dict)  # announced, by site and request
    includes_apache_step: bool = False
    includes_cluster_step: bool = False
    includes_vip_step: bool = False
    absent_nodes: tuple[str, ...] = ()  # the nodes that are down, in a task that works without them
    evicted_node: str = ""  # set if the run treats that node as down
    new_nodes: set[str] | None = None  # None unless the run may add and remove nodes
    keeps_programs: bool = False  # the nodes' programs are newer than this package
    record: RecordKeeper | None = None  # None if the run has only single operations
    deployed_settings: dict[str, dict[str, Any]] = field(default_factory=dict)  # by node; they replace the folder's
    _parts: dict[type, Any] = field(default_factory=dict)

    def get_part[T](self, part_class: type[T]) -> T:
        """Return this run's only instance of a class, in which another module keeps its state."""
        if part_class not in self._parts:
            self._parts[part_class] = part_class()
        return cast("T", self._parts[part_class])


def get_run() -> Run:
    """Return the run that belongs to pyinfra's current state."""
    state = ctx_state.get()  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    if state is None:  # outside a run, nothing is kept
        return Run()
    if not hasattr(state, "webha_run"):
        state.webha_run = Run()
    return cast("Run", state.webha_run)
