"""A cache of facts that all operations share until something changes on any node.

Facts are cached from the preparation of a run to its end. The whole cache is cleared as soon as a command that is not
read-only is sent to any node.

An operation is first evaluated against the cache, but only the result "nothing to do" may rely on cached facts. If the
operation would change or refuse something, it is evaluated again with fresh facts before its first command is sent. See
docs/decisions/0025-one-look.md.
"""

import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial, wraps
from typing import Any, cast

from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, pop_global_arguments
from pyinfra.api.arguments_typed import PyinfraOperation
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.api.operation import operation as pyinfra_operation
from pyinfra.api.state import StateStage
from pyinfra.context import host, state

from webha.ground import shell
from webha.ground.fact import Probe, set_fact_source
from webha.run import connection, pyinfra_patches
from webha.run.current import get_run

Commands = Generator[PyinfraCommand]

CACHE_TTL_SECONDS = 60.0  # the user may take long to confirm a run, and nodes also change on their own


class _PrefetchableOperations(set[OperationMeta]):
    """The operations of a run that were defined with :func:`operation`."""


class CacheMiss(BaseException):
    """The signal that a cache-only evaluation needs a fact that is not cached.

    It does not derive from Exception, because operations catch that.
    """


@dataclass(frozen=True)
class FactQuery:
    """A cache key: a fact's ``command`` for the node ``name``, run with certain ``privileges``.

    ``arguments`` holds pyinfra's connector arguments, and ``privileges`` is their hashable form.
    """

    host: Host = field(compare=False, hash=False)
    name: str
    fact: type[Probe[Any]]
    command: str
    privileges: tuple[tuple[str, str], ...]
    arguments: Mapping[str, Any] = field(compare=False, hash=False)


def build_fact_query(host: Host, fact: type[Probe[Any]], command: str, arguments: Mapping[str, Any]) -> FactQuery:
    """Return the cache key for running ``command`` on ``host``.

    ``arguments`` are pyinfra's global arguments, of which only the connector arguments are used.
    """
    connector_arguments = {key: arguments[key] for key in CONNECTOR_ARGUMENT_KEYS if key in arguments}
    return FactQuery(
        host,
        host.name,
        fact,
        command,
        tuple((key, repr(connector_arguments[key])) for key in sorted(connector_arguments)),
        connector_arguments,
    )


@dataclass
class Evaluation:
    """The state of an operation while it is evaluated up to its first command.

    With ``fresh``, the cache is bypassed. With ``cache_only``, nothing is sent to a node, and the queries that miss the
    cache are collected in ``missing``. ``deferred_output`` holds the callbacks that run once the evaluation is final.
    """

    fresh: bool = False
    cache_only: bool = False
    used_cache: bool = False  # True if the result relies on a cached fact
    missing: list[FactQuery] = field(default_factory=list)
    deferred_output: list[Callable[[], None]] = field(default_factory=list)


_current_evaluation: ContextVar[Evaluation | None] = ContextVar("evaluation", default=None)
_is_read_only: ContextVar[bool] = ContextVar("read_only", default=False)


@contextmanager
def read_only() -> Iterator[None]:
    """Mark the commands sent inside the block as read-only, so that they do not clear the fact cache."""
    with _is_read_only.set(True):
        yield


@contextmanager
def use_evaluation(evaluation: Evaluation) -> Iterator[Evaluation]:
    """Apply the cache rules of ``evaluation`` to the facts that are read inside the block."""
    with _current_evaluation.set(evaluation):
        yield evaluation


def defer_output(callback: Callable[[], None]) -> bool:
    """Defer ``callback`` until the current evaluation is final, and return True.

    Outside an evaluation, return False: the caller can then produce its output immediately.
    """
    if (evaluation := _current_evaluation.get()) is None:
        return False
    evaluation.deferred_output.append(callback)
    return True


class FactCache:
    """The cached facts of all nodes in a run."""

    def __init__(self) -> None:
        self._entries: dict[FactQuery, tuple[float, Any]] = {}
        self.unreadable_queries: set[FactQuery] = set()  # not readable yet, because a program is not installed
        self._default_arguments: dict[str, Mapping[str, Any]] = {}
        self.change_count = 0  # incremented when a change starts and when it ends
        self._changes_in_progress = 0  # includes abandoned commands, which may still be running

    def get_cached(self, query: FactQuery) -> Any:
        """Return the cached value for ``query``, or None if it is missing or has expired."""
        stored_at, value = self._entries.get(query, (0.0, None))
        return value if value is not None and time.monotonic() - stored_at < CACHE_TTL_SECONDS else None

    def get_or_fetch[T](self, query: FactQuery, fetch: Callable[[], T]) -> T:
        """Return the cached value if the current evaluation may use it; otherwise call ``fetch``."""
        evaluation = _current_evaluation.get()
        # Deploy files only read, so they may use the cache. An operation that has started to make changes needs current
        # values.
        can_use_cache = not evaluation.fresh if evaluation else state.current_stage < StateStage.Execute
        if can_use_cache and (cached := self.get_cached(query)) is not None:
            if evaluation:
                evaluation.used_cache = True
            return cast("T", cached)
        if evaluation and evaluation.cache_only:
            evaluation.missing.append(query)
            raise CacheMiss
        with self.record_results() as store, read_only():
            value = fetch()
            store(query, value)
        return value

    @contextmanager
    def record_results(self) -> Iterator[Callable[[FactQuery, Any], None]]:
        """Yield a function that caches a value fetched inside the block.

        The function ignores None, and any value that was fetched while a change was in progress.
        """
        initial_count, was_idle = self.change_count, not self._changes_in_progress

        def store(query: FactQuery, value: Any) -> None:
            if value is not None and was_idle and initial_count == self.change_count:
                self._entries[query] = (time.monotonic(), value)

        yield store

    def get_fact(self, host: Host, original: Callable[..., Any], fact: Any, *arguments: Any, **kwargs: Any) -> Any:
        """Read a fact through the cache; ``original`` is pyinfra's own ``get_fact``."""
        read = partial(original, fact, *arguments, **kwargs)
        if not issubclass(fact, Probe):
            return _read_uncached(read)
        global_arguments = self._get_global_arguments(host)
        fact_arguments = {key: value for key, value in kwargs.items() if key not in global_arguments}
        command = str(fact().command(*arguments, **fact_arguments))
        with set_fact_source(host.name, command):
            if not fact.lasting:
                return _read_uncached(read)
            return self.get_or_fetch(build_fact_query(host, fact, command, {**global_arguments, **kwargs}), read)

    def _get_global_arguments(self, host: Host) -> Mapping[str, Any]:
        """Return pyinfra's global arguments for ``host``: the current operation's, or else the defaults."""
        if host.current_op_global_arguments is not None:
            return cast("Mapping[str, Any]", host.current_op_global_arguments)
        if host.name in self._default_arguments and not host.current_deploy_kwargs:
            return self._default_arguments[host.name]
        defaults = cast("Mapping[str, Any]", pop_global_arguments(host.state, host, {})[0])
        if host.state.current_stage >= StateStage.Execute and not host.current_deploy_kwargs:
            # Cached only now, because deploy files may still change them earlier.
            self._default_arguments[host.name] = defaults
        return defaults

    def send_and_invalidate[T](self, host: Host, original: Callable[..., T], *arguments: Any, **kwargs: Any) -> T:
        """Send a command or file with ``original``, and clear the whole cache unless it is read-only.

        The cache is cleared both before and after the call.
        """
        _raise_if_cache_only()
        if _is_read_only.get():
            return connection.send_or_report_loss(host, original, *arguments, **kwargs)
        self._changes_in_progress += 1
        self._invalidate()
        result = connection.send_or_report_loss(host, original, *arguments, **kwargs)
        # Deliberately skipped after an exception: an abandoned command may still be running on the node.
        self._changes_in_progress -= 1
        self._invalidate()
        return result

    def _invalidate(self) -> None:
        self.change_count += 1
        self._entries.clear()
        self.unreadable_queries.clear()


def _read_uncached[T](read: Callable[[], T]) -> T:
    _raise_if_cache_only()
    with read_only():
        return read()


def _raise_if_cache_only() -> None:
    if (evaluation := _current_evaluation.get()) and evaluation.cache_only:
        raise CacheMiss


def get_cache(host: Host) -> FactCache | None:
    """Return the fact cache of ``host``, or None if this run has none."""
    return cast("FactCache | None", getattr(host, "fact_cache", None))


def install_cache(hosts: list[Host]) -> FactCache:
    """Attach one fact cache to ``hosts`` and make it observe everything that is sent to them.

    Further calls return the same cache.
    """
    if (cache := get_cache(hosts[0])) is None:
        cache = FactCache()
        for node in hosts:
            cast("Any", node).fact_cache = cache
            pyinfra_patches.wrap_host_access(
                node, partial(cache.get_fact, node), partial(cache.send_and_invalidate, node)
            )
    return cache


def call_each[T](calls: Mapping[str, Callable[[], T]]) -> dict[str, T]:
    """Run all ``calls`` and return their results by name.

    A :class:`CacheMiss` is raised only after the last call, so that a cache-only evaluation records every missing query
    and not just the first.
    """
    results, cache_miss = {}, None
    for name, call in calls.items():
        try:
            results[name] = call()
        except CacheMiss as error:
            cache_miss = error
    if cache_miss is not None:
        raise cache_miss
    return results


def operation[**P]() -> Callable[[Callable[P, Generator[Any]]], PyinfraOperation[P]]:
    """Define an operation like pyinfra's ``@operation``, but one that can use the fact cache.

    The code before the operation's first command must only read, because it may run several times.
    """

    def decorate(function: Callable[P, Generator[Any]]) -> PyinfraOperation[P]:
        @wraps(function)
        def run_operation(*arguments: P.args, **kwargs: P.kwargs) -> Commands:
            # An iterator can be consumed only once, so such an operation is not evaluated twice.
            has_iterator = any(isinstance(argument, Iterator) for argument in (*arguments, *kwargs.values()))
            return _evaluate_operation(
                lambda: _convert_refused_error(function(*arguments, **kwargs)), once=has_iterator
            )

        add_to_run = pyinfra_operation()(run_operation)

        @wraps(add_to_run)
        def add_prefetchable(*arguments: Any, **kwargs: Any) -> OperationMeta:
            meta = add_to_run(*arguments, **kwargs)
            get_run().get_part(_PrefetchableOperations).add(meta)
            return meta

        return cast("PyinfraOperation[P]", add_prefetchable)

    return decorate


def is_prefetchable(meta: OperationMeta) -> bool:
    """Return True if the operation was defined with :func:`operation`.

    Other operations may have side effects before their first command.
    """
    return meta in get_run().get_part(_PrefetchableOperations)


def read_or_refuse[T](fact: type[Probe[T]], message: str = "", **arguments: Any) -> T:
    """Return a fact of the current host. If it is unknown, raise RefusedError with ``message`` or the fact's own."""
    value = host.get_fact(fact, **arguments)
    if value is None:
        names = arguments | {"paths": ", ".join(arguments.get("paths", ()))}
        raise shell.RefusedError(message or fact.unreadable.format_map(names))
    return cast("T", value)


def _convert_refused_error(commands: Commands) -> Commands:
    try:
        yield from commands
    except shell.RefusedError as error:
        yield shell.build_refusal(str(error))


def _evaluate_operation(generate_commands: Callable[[], Commands], *, once: bool) -> Commands:
    """Yield an operation's commands, making sure that none is executed on the basis of cached facts."""
    # Nested operation: the outer evaluation covers both
    if (outer_evaluation := _current_evaluation.get()) is not None:
        if once and outer_evaluation.cache_only:
            raise CacheMiss
        yield from generate_commands()
        return
    commands = generate_commands()
    with use_evaluation(Evaluation(fresh=once)) as evaluation:
        first_command = next(commands, None)
    if first_command is not None and evaluation.used_cache and state.is_executing:
        commands.close()
        commands = generate_commands()
        with use_evaluation(Evaluation(fresh=True)) as evaluation:
            first_command = next(commands, None)
    for callback in evaluation.deferred_output:
        callback()
    if first_command is not None:
        yield first_command
        yield from commands
