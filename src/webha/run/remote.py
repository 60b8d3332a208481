"""Helpers that run commands and read facts or secrets on hosts other than the current one."""

from collections.abc import Callable, Generator, Iterable, Mapping
from dataclasses import replace
from functools import partial
from itertools import dropwhile
from shlex import quote
from typing import Any, cast

import gevent
from paramiko import SSHException
from pyinfra import logger
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, auth_argument_meta, pop_global_arguments
from pyinfra.api.command import FunctionCommand, StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.connectors.util import CommandOutput
from pyinfra.context import host, inventory, state

from webha.ground import probe, shell
from webha.ground.conversions import to_tuple
from webha.ground.fact import Probe, set_fact_source
from webha.ground.manifest import NODE_ARCHIVE, build_archive_check
from webha.ground.verdict import Action, Verdict
from webha.run import concurrency, fact_cache
from webha_node.protocol import OneSiteRequest, Request
from webha_node.system import hints
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.refusal import REFUSED_PREFIX
from webha_node.system.sites import get_further_name

_OUTPUT_MARKER = "@@webha-output"  # anything before it comes from the login shell, such as a greeting in .bashrc


class _NodeError(PyinfraError):
    """The error of a command on a node. ``stdout`` is its whole output."""

    def __init__(self, message: str, stdout: str = "") -> None:
        super().__init__(message)
        self.stdout = stdout


class CommandError(_NodeError):
    """The error of a command that ran on a node and failed."""


class NodeRefusedError(_NodeError):
    """The error of a command that a check on the node stopped before it changed anything."""


def get_fact_from_hosts(fact: Any, names: Iterable[str], **arguments: Any) -> dict[str, Any]:
    """Read ``fact`` on each named host; the value is None for a host that did not answer.

    Privileges such as ``_sudo`` come from each host's own data or from the command line. Privileges that were passed to
    the calling operation apply to all hosts.
    """
    extra_privileges = get_operation_privileges()
    return fact_cache.call_each(
        {
            name: partial(inventory.get_host(name).get_fact, fact, **extra_privileges, **arguments)
            for name in to_tuple(names)
        }
    )


def get_operation_privileges() -> dict[str, Any]:
    """Return the privileges of the current operation or deploy that differ from the host's defaults."""
    current = cast("dict[str, Any]", host.current_op_global_arguments or host.current_deploy_kwargs or {})
    defaults = {key: host.data.get(key, meta.default(state.config)) for key, meta in auth_argument_meta.items()}
    return {key: current[key] for key, default in defaults.items() if key in current and current[key] != default}


def read_secret_file(name: str, path: str) -> str:
    """Return the content of the file ``path`` on the host ``name`` as base64, to be kept in memory only.

    This is not a fact, because pyinfra prints the output of facts at high verbosity.
    """
    command = StringCommand(probe.build_script({"secret": f"base64 -w0 {quote(path)}"}))
    send = _prepare_command(inventory.get_host(name), command, get_operation_privileges())
    with fact_cache.read_only():
        _, output = send()
    answer = probe.parse_answers(output.stdout_lines).get("secret")
    if answer is None or not answer.ok or not answer.text:
        raise PyinfraError(
            f"{name}: {path} cannot be read: {answer.text if answer else output.stderr}. "
            f"Check it on that node with ls -l {path}"
        )
    return answer.text


def get_host_privileges(node: Host) -> dict[str, Any]:
    """Return the connector arguments for ``node``, from its data, the deploy and the command line."""
    arguments, _ = pop_global_arguments(state, node, {})
    return {key: value for key, value in arguments.items() if key in CONNECTOR_ARGUMENT_KEYS}


def _prepare_command(
    node: Host, command: StringCommand, extra_privileges: Mapping[str, Any] | None
) -> Callable[[], tuple[bool, CommandOutput]]:
    """Return a function that runs ``command`` on ``node`` after the output marker, and prints nothing."""
    arguments = get_host_privileges(node) | dict(extra_privileges or {}) | command.connector_arguments
    marked = StringCommand("echo", f"{_OUTPUT_MARKER};", command, **command.connector_arguments)
    return partial(node.run_shell_command, marked, print_output=False, print_input=False, **arguments)


def run_or_none(
    node: Host, command: StringCommand, seconds: float, extra_privileges: Mapping[str, Any] | None = None
) -> list[str] | None:
    """Run ``command`` on ``node`` and return its stdout lines, or None on a timeout or connection error.

    A login banner is not part of the result. ``extra_privileges`` are added to the node's own. pyinfra itself would
    wait forever for a node that hangs, and would stop the run if a node fails.
    """
    send = _prepare_command(node, command, extra_privileges)
    with gevent.Timeout(seconds, False):
        try:
            _, output = send()
        except PyinfraError, SSHException, OSError, EOFError:
            return None
        return list(dropwhile(lambda line: not line.endswith(_OUTPUT_MARKER), output.stdout_lines))[1:]
    return None


def run_or_raise(
    node: Host, command: StringCommand, seconds: float, extra_privileges: Mapping[str, Any] | None = None
) -> str:
    """Run ``command`` on ``node`` and return its stdout; raise PyinfraError if it fails or times out.

    The error quotes the end of the command's output. ``extra_privileges`` are added to the node's own.
    """
    send = _prepare_command(node, command, extra_privileges)
    try:
        with concurrency.limit_time(seconds):
            succeeded, output = send()
    except (SSHException, OSError, EOFError) as error:
        raise PyinfraError(f"{node.name}: {error}") from error
    stdout = str(output.stdout).split(_OUTPUT_MARKER, 1)[-1].removeprefix("\n")
    if not succeeded:
        errors = [line for line in output.stderr_lines if not line.startswith("sudo: unable to resolve host")]
        if refusal := next((line for line in errors if line.startswith(REFUSED_PREFIX)), None):
            reason = " ".join(errors[errors.index(refusal) :]).removeprefix(REFUSED_PREFIX)
            raise NodeRefusedError(f"{node.name}: {reason}", stdout)
        reason = " ".join(errors[-3:]) or " ".join(stdout.split())[-300:] or "a command failed without a message"
        raise CommandError(f"{node.name}: {reason}", stdout)
    return stdout


def run_or_refuse(work: Callable[[], object], format_error: Callable[[str], str] = str) -> Generator[Any, None, bool]:
    """Yield a command that calls ``work``, followed by a refusal if it fails; return True on success.

    ``format_error`` turns the error into the refusal's message. An exception inside an operation would end the run
    before it could tell the user what to do.
    """
    errors: list[BaseException] = []

    def try_work() -> None:
        try:
            work()
        except (PyinfraError, NoSpaceError, OSError, ValueError) as error:
            errors.append(error)

    yield FunctionCommand(try_work, (), {})
    if errors:
        kind = shell.Refusal if _is_caused_by_refusal(errors[0]) else shell.FailureReport
        yield shell.build_refusal(format_error(str(errors[0])), kind)
    return not errors


def _is_caused_by_refusal(error: BaseException | None) -> bool:
    if error is None:
        return False
    return isinstance(error, NodeRefusedError | NoSpaceError) or _is_caused_by_refusal(error.__cause__)


def needs_action(verdict: Verdict) -> bool:
    """Return True if ``verdict`` calls for an action.

    Raises RefusedError if the verdict is a refusal, and logs a no-op if there is nothing to do.
    """
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    if verdict.action == Action.NOTHING:
        host.noop(verdict.reason)
    return verdict.action != Action.NOTHING


def build_program_call(request: Request, root: str = "") -> StringCommand:
    """Return the command that runs a node program with ``request``, for the site in the folder ``root``."""
    if isinstance(request, OneSiteRequest) and root:
        request = replace(request, site=get_further_name(root))
    style = hints.build_style_assignment()
    call = f"{style} exec /usr/bin/python3 {NODE_ARCHIVE} {request.program}"
    return shell.build_script(f"{build_archive_check(NODE_ARCHIVE)}; {call}", stdin=request.encode())


def build_background_program_call(request: Request) -> StringCommand:
    """Return the command that starts a node program in the background with ``request``.

    Its output and exit status are lost, so use it only for work that is requested again later.
    """
    detached = f"setsid --fork /usr/bin/python3 {NODE_ARCHIVE} {request.program} > /dev/null 2>&1"
    return shell.build_script(f'asked=$(cat); printf %s "$asked" | {detached}', stdin=request.encode())


class NodeRunner:
    """A runner for commands and node programs, used by an operation to reach any node.

    Create it before the operation yields its first command. After that, pyinfra no longer knows which operation's
    privileges apply.
    """

    def __init__(self, timeout_seconds: float = 24 * 3600, root: str = "") -> None:
        """Set the timeout for node programs, and the folder of the site that their requests concern.

        The default timeout is a day, because their run time is unpredictable.
        """
        self.timeout_seconds, self.root = timeout_seconds, root
        self.privileges = get_operation_privileges()  # in addition to each node's own privileges

    def run(self, name: str, command: StringCommand, seconds: float = 120) -> str:
        """Run ``command`` on one node and return its stdout; see :func:`run_or_raise`."""
        return run_or_raise(inventory.get_host(name), command, seconds, self.privileges)

    def run_on_all(self, names: Iterable[str], command: StringCommand, seconds: float = 120) -> dict[str, str]:
        """Run ``command`` on the named nodes in parallel; raise one PyinfraError that lists all failures."""
        return run_in_parallel({name: partial(self.run, name, command, seconds) for name in names})

    def call_program(self, name: str, request: Request) -> str:
        """Run a node program with ``request`` on the node ``name`` and return its stdout."""
        return self.run(name, build_program_call(request, self.root), self.timeout_seconds)

    def call_program_on_all(self, names: Iterable[str], request: Request) -> dict[str, str]:
        """Run a node program with ``request`` on the named nodes in parallel and return each stdout."""
        return self.run_on_all(names, build_program_call(request, self.root), self.timeout_seconds)


def run_in_parallel(calls: Mapping[str, Callable[[], str]]) -> dict[str, str]:
    """Run ``calls`` in parallel and return their results; raise one PyinfraError that lists all failures."""
    errors: list[PyinfraError] = []

    def try_call(call: Callable[[], str]) -> str:
        try:
            return call()
        except PyinfraError as error:
            errors.append(error)
            return ""

    results = concurrency.call_in_parallel({name: partial(try_call, call) for name, call in calls.items()})
    if errors:
        kind = NodeRefusedError if all(map(_is_caused_by_refusal, errors)) else PyinfraError
        raise kind(_merge_node_errors(map(str, errors)))
    return results


def _merge_node_errors(messages: Iterable[str]) -> str:
    """Join messages of the form "NODE: reason". A reason that several nodes share appears once."""
    nodes_by_reason: dict[str, list[str]] = {}
    for node, separator, reason in sorted(message.partition(": ") for message in messages):
        nodes_by_reason.setdefault(f"{separator}{reason}", []).append(node)
    return "; ".join(f"{', '.join(nodes)}{reason}" for reason, nodes in nodes_by_reason.items())


def parse_or_warn[T](node: Host, fact: Probe[T], command: str, lines: list[str]) -> T | None:
    """Parse the output of a fact's ``command``; on failure, log the reason and return None.

    The caller decides how to handle the missing value.
    """
    try:
        with set_fact_source(node.name, command):
            return fact.process(lines)
    except PyinfraError as error:
        logger.info("%s%s", node.print_prefix, error)
        return None


def query_fact[T](
    node: Host, fact: Probe[T], seconds: float, extra_privileges: Mapping[str, Any] | None = None, **arguments: Any
) -> T | None:
    """Read ``fact`` on ``node``; return None if no valid answer arrives within ``seconds``.

    ``extra_privileges`` are added to the node's own.
    """
    command = str(fact.command(**arguments))

    def fetch_value() -> T | None:
        with fact_cache.read_only():
            lines = run_or_none(node, StringCommand(command), seconds, extra_privileges)
        return None if lines is None else parse_or_warn(node, fact, command, lines)

    cache = fact_cache.get_cache(node)
    if cache is None or not fact.lasting:
        return fetch_value()
    privileges = get_host_privileges(node) | dict(extra_privileges or {})
    return cache.get_or_fetch(fact_cache.build_fact_query(node, type(fact), command, privileges), fetch_value)
