"""Prefetching of the facts that operations will read, in one round trip per node.

Each operation is evaluated as far as the cached facts allow. The facts that are still missing are then fetched
together, and this repeats a few times. Errors are ignored here, because the operation will read the fact again itself.
See docs/decisions/0025-one-look.md.
"""

from collections.abc import Callable, Container, Iterable, Mapping
from itertools import takewhile
from typing import Any, NamedTuple

import gevent
from paramiko import SSHException
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State, StateOperationHostData
from pyinfra.context import ctx_host

from webha.ground import probe
from webha.ground.fact import Probe
from webha.run import fact_cache, pyinfra_patches
from webha.run.fact_cache import CacheMiss, Evaluation, FactCache, FactQuery
from webha.run.remote import get_host_privileges

MAX_PREFETCH_ROUNDS = 3  # most operations read one fact; some read three in sequence
MIN_PREFETCHED_OPERATIONS = 4  # for fewer, the rounds would save nothing
QUERY_TIMEOUT_SECONDS = 10  # per fact; an operation that needs a slower fact later waits as long as it takes
BATCH_TIMEOUT_SECONDS = 40  # for all facts of one node

CommandGenerator = Callable[[], Iterable[Any]]


class FactPrefetcher(BaseStateCallback):
    """A pyinfra callback that prefetches the facts of the coming operations.

    pyinfra declares its callback methods as static, but calls them on the handler instance.
    """

    def __init__(self, hosts: list[Host], cache: FactCache) -> None:
        self._hosts, self._cache = hosts, cache
        self.is_detection_deferred = False
        self._expected_changes: set[str] | None = None  # the hashes of operations, once the first one has started
        self._covered: list[str] = []  # the operations whose facts were prefetched since the last change
        self._order: list[str] = []
        self._change_count = 0

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        """Prefetch the facts for all operations before the first one, and again once a series of changes has ended."""
        has_changed, self._change_count = self._change_count != self._cache.change_count, self._cache.change_count
        if self._expected_changes is None:
            self._covered = self._order = state.get_op_order()  # type: ignore[no-untyped-call]
            self._expected_changes = prefetch_operation_facts(state, self._hosts, self._cache)
        elif has_changed:
            self._covered = []
        elif op_hash in self._order and op_hash not in self._covered:
            remaining, expected_changes = self._order[self._order.index(op_hash) :], self._expected_changes
            self._covered = list(takewhile(lambda later: later not in expected_changes, remaining))
            if len(self._covered) >= MIN_PREFETCHED_OPERATIONS:
                prefetch_operation_facts(state, self._hosts, self._cache, self._covered)

    def detect_changes(self, state: State) -> None:
        """Determine which operations would change something, if :func:`defer_change_detection` deferred it."""
        if not self.is_detection_deferred:
            return
        self.is_detection_deferred, state.check_for_changes = False, True
        prefetch_operation_facts(state, self._hosts, self._cache)

        def detect_host_changes(host: Host) -> None:
            with ctx_host.use(host):
                for operation in state.ops[host].values():
                    if self._needs_earlier_operation(host, operation):
                        pyinfra_patches.mark_as_changing(operation.operation_meta)
                    else:
                        _ = operation.operation_meta.will_change

        gevent.joinall(
            [gevent.spawn(detect_host_changes, host) for host in state.inventory.get_active_hosts()], raise_error=True
        )

    def _needs_earlier_operation(self, host: Host, operation: StateOperationHostData) -> bool:
        """Return True if the operation needs a fact that only becomes readable after an earlier operation.

        This happens on a fresh machine. Such an operation is counted as a change.
        """
        unreadable = self._cache.unreadable_queries
        return bool(
            unreadable
            and fact_cache.is_prefetchable(operation.operation_meta)
            and unreadable & set(_preview_operation(host, operation.command_generator).missing)
        )


def prefetch_operation_facts(
    state: State, hosts: Iterable[Host], cache: FactCache, op_hashes: Container[str] | None = None
) -> set[str]:
    """Cache the facts that operations read before their first command, and return those that will probably change."""
    pending = [
        (host, op_hash)
        for host in hosts
        for op_hash, operation in state.ops[host].items()
        if fact_cache.is_prefetchable(operation.operation_meta) and (op_hashes is None or op_hash in op_hashes)
    ]
    fetched, changing = set[FactQuery](), set[str]()
    for _ in range(MAX_PREFETCH_ROUNDS):
        previews = {
            (host, op_hash): _preview_operation(host, state.ops[host][op_hash].command_generator)
            for host, op_hash in pending
        }
        for (_, op_hash), preview in previews.items():
            if preview.has_command or fetched.intersection(preview.missing):  # or its facts cannot be read yet
                changing.add(op_hash)
        pending = [key for key, preview in previews.items() if preview.missing]
        new_queries = {query for preview in previews.values() for query in preview.missing} - fetched
        if not new_queries:
            break
        fetched |= new_queries
        fetch_queries(new_queries, cache)
    return changing


class _Preview(NamedTuple):
    """What an operation does next, as far as the cached facts tell."""

    missing: list[FactQuery]
    has_command: bool = False


def _preview_operation(host: Host, generate: CommandGenerator) -> _Preview:
    with ctx_host.use(host), fact_cache.use_evaluation(Evaluation(cache_only=True)) as evaluation:
        commands: Any = generate()
        try:
            return _Preview([], has_command=next(commands, None) is not None)
        except CacheMiss, Exception:  # the operation reports the error itself when it runs
            return _Preview(evaluation.missing)
        finally:
            commands.close()


def fetch_queries(queries: Iterable[FactQuery], cache: FactCache) -> None:
    """Send each node its ``queries`` in one round trip, in parallel, and cache the timely results."""
    groups: dict[tuple[Host, Any], list[FactQuery]] = {}
    for query in queries:
        groups.setdefault((query.host, query.privileges), []).append(query)
    gevent.joinall([gevent.spawn(_fetch_host_queries, host, group, cache) for (host, _), group in groups.items()])


def _fetch_host_queries(host: Host, queries: list[FactQuery], cache: FactCache) -> None:
    script = probe.build_batch_script([query.command for query in queries], QUERY_TIMEOUT_SECONDS)
    with gevent.Timeout(BATCH_TIMEOUT_SECONDS, False), cache.record_results() as store, fact_cache.read_only():
        try:
            _, output = host.run_shell_command(
                StringCommand("sh", "-s", _stdin=script),
                print_output=False,
                print_input=False,
                **{**queries[0].arguments, "_stdin": script},
            )
        except PyinfraError, SSHException, OSError, EOFError:
            return
        for index, lines in probe.split_batch_output(output.stdout_lines).items():
            try:
                store(queries[index], queries[index].fact().process(lines))
            except PyinfraError:
                cache.unreadable_queries.add(queries[index])


def prefetch_facts(arguments_by_fact: Mapping[Probe[Any], Mapping[str, Any]]) -> None:
    """Fetch several facts of the current host in one round trip and cache them.

    This speeds up deploy files that would otherwise read them one after the other.
    """
    host: Host = ctx_host.get()  # type: ignore[no-untyped-call]
    if (cache := fact_cache.get_cache(host)) is not None:
        host_privileges = get_host_privileges(host)
        fetch_queries(
            [
                fact_cache.build_fact_query(host, type(fact), str(fact.command(**arguments)), host_privileges)
                for fact, arguments in arguments_by_fact.items()
            ],
            cache,
        )


def enable_prefetch(state: State, hosts: list[Host]) -> None:
    prefetcher = FactPrefetcher(hosts, fact_cache.install_cache(hosts))
    state.callback_handlers.append(prefetcher)
    prefetcher.is_detection_deferred = defer_change_detection(state)


def defer_change_detection(state: State) -> bool:
    """Make the pyinfra CLI detect changes once all operations are known; return True if it will.

    Detecting them for each operation separately needs many more round trips. The table of changes that the user
    confirms then comes from :meth:`FactPrefetcher.detect_changes`.
    """
    if not pyinfra_patches.is_cli_loaded() or not state.check_for_changes:
        return False
    state.check_for_changes = False
    for patch in pyinfra_patches.CHANGE_REPORTS:
        patch.wrap(_detect_changes_before_printing)
    return True


def _detect_changes_before_printing(show: Callable[..., None], state: State, *arguments: Any, **kwargs: Any) -> None:
    for handler in state.callback_handlers:
        if isinstance(handler, FactPrefetcher):
            handler.detect_changes(state)
    show(state, *arguments, **kwargs)
