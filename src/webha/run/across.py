"""Reading across hosts: one fact of all nodes, and a file of one for this run's memory alone."""

import json
from collections.abc import Callable, Generator, Iterable, Mapping
from functools import partial
from shlex import quote
from typing import Any, TypeVar, cast

import gevent
from paramiko import SSHException
from pyinfra import logger
from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, auth_argument_meta, pop_global_arguments
from pyinfra.api.command import FunctionCommand, StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground import probe, shell
from webha.ground.fact import Probe, name_source
from webha.ground.forms import all_of
from webha.ground.manifest import ARCHIVE
from webha.ground.verdict import Verdict
from webha.run import looks

T = TypeVar("T")
_OUTPUT_BEGINS = "@@webha-output"  # whatever precedes it is the login shell's: a greeting in .bashrc, say


def facts_of_all(fact: Any, names: Iterable[str], **arguments: Any) -> dict[str, Any]:
    """Read ``fact`` on each named host; None where a host gave no answer.

    Privileges (``_sudo`` and the like) come from each host's own data or the command line, unless they were given to the
    operation that asks: then they are meant for all.
    """
    more = operation_privileges()
    return looks.each(
        {name: partial(inventory.get_host(name).get_fact, fact, **more, **arguments) for name in all_of(names)}
    )


def operation_privileges() -> dict[str, Any]:
    """Return the privileges that this operation, or the deploy around it, was given beyond what its host has by itself."""
    now = cast("dict[str, Any]", host.current_op_global_arguments or host.current_deploy_kwargs or {})
    own = {key: host.data.get(key, meta.default(state.config)) for key, meta in auth_argument_meta.items()}
    return {key: now[key] for key, without in own.items() if key in now and now[key] != without}


def read_secret(name: str, path: str) -> str:
    """Return the file ``path`` of the host ``name`` as base64, for this run's memory alone.

    Not a fact: what a fact prints is shown at high verbosity.
    """
    other = inventory.get_host(name)
    with looks.harmless():
        _, output = other.run_shell_command(
            StringCommand(probe.script({"secret": f"base64 -w0 {quote(path)}"})),
            print_output=False,
            print_input=False,
            **(privileges(other) | operation_privileges()),
        )
    answer = probe.read(output.stdout_lines).get("secret")
    if answer is None or not answer.ok or not answer.text:
        raise PyinfraError(f"{name}: {path} cannot be read: {answer.text if answer else output.stderr}")
    return answer.text


def privileges(one: Host) -> dict[str, Any]:
    """Return what a command on ``one`` is run with, from its own data, the deploy around it and the command line."""
    arguments, _ = pop_global_arguments(state, one, {})
    return {key: value for key, value in arguments.items() if key in CONNECTOR_ARGUMENT_KEYS}


def run_or_none(
    one: Host, command: StringCommand, seconds: float, more: Mapping[str, Any] | None = None
) -> list[str] | None:
    """Run ``command`` on ``one`` and return the lines of its standard output; None where that did not end in ``seconds``.

    ``more``: privileges beyond its own. pyinfra's own way would wait for a node that hangs, and stop the run where one fails.
    """
    arguments = privileges(one) | dict(more or {}) | command.connector_arguments
    with gevent.Timeout(seconds, False):
        try:
            _, output = one.run_shell_command(command, print_output=False, print_input=False, **arguments)
            return list(output.stdout_lines)
        except (PyinfraError, SSHException, OSError, EOFError):
            return None
    return None


def run_or_raise(one: Host, command: StringCommand, seconds: float, more: Mapping[str, Any] | None = None) -> str:
    """Run ``command`` on ``one`` and return what it printed; raise PyinfraError with its words where it fails, or does not end in ``seconds``.

    ``more``: as in :func:`run_or_none`.
    """
    arguments = privileges(one) | dict(more or {}) | command.connector_arguments
    try:
        with gevent.Timeout(seconds, TimeoutError(f"not within {seconds:.0f} s")):
            marked = StringCommand("echo", f"{_OUTPUT_BEGINS};", command, **command.connector_arguments)
            well, output = one.run_shell_command(marked, print_output=False, print_input=False, **arguments)
    except (SSHException, OSError, EOFError) as error:
        raise PyinfraError(f"{one.name}: {error}") from error
    stdout = str(output.stdout).split(_OUTPUT_BEGINS, 1)[-1].removeprefix("\n")
    if not well:
        errors = [line for line in output.stderr_lines if not line.startswith("sudo: unable to resolve host")]
        raise PyinfraError(f"{one.name}: {' '.join(errors[-3:]) or stdout[-300:] or 'the connection was lost'}")
    return stdout


def run_or_refuse(work: Callable[[], object], words: Callable[[str], str] = str) -> Generator[Any, None, bool]:
    """Yield what an operation yields to do ``work``, and where it failed a refusal with what it said, put into ``words``. Returns whether it was done.

    An exception in an operation would end the run before it could say what is to be done.
    """
    failed: list[str] = []

    def attempt() -> None:
        try:
            work()
        except (PyinfraError, OSError, ValueError) as error:
            failed.append(str(error))

    yield FunctionCommand(attempt, (), {})
    if failed:
        yield shell.refusal(words(failed[0]))
    return not failed


def is_due(verdict: Verdict) -> bool:
    """Whether there is anything to do; refuses, or says that there is nothing, where ``verdict`` does."""
    if verdict.action == "refuse":
        raise shell.RefusedError(verdict.reason)
    if verdict.action == "nothing":
        host.noop(verdict.reason)
    return verdict.action != "nothing"


def program(name: str, asked: Mapping[str, Any]) -> StringCommand:
    """Return the command that has our program ``name`` do on its node what is ``asked``."""
    return shell.script(f"exec /usr/bin/python3 {ARCHIVE} {name}", stdin=json.dumps(asked))


def program_begun(name: str, asked: Mapping[str, Any]) -> StringCommand:
    """Return the same command, but it does not wait, and nobody hears how the program ends: for work that is asked for again later."""
    detached = f"setsid --fork /usr/bin/python3 {ARCHIVE} {name} > /dev/null 2>&1"
    return shell.script(f'asked=$(cat); printf %s "$asked" | {detached}', stdin=json.dumps(asked))


class Nodes:
    """The nodes, as an operation gives them commands. Made before its first command: later pyinfra does not know whose privileges count."""

    def __init__(self, patience: float = 24 * 3600) -> None:
        """Wait ``patience`` seconds for one of our programs: it takes what it takes."""
        self.patience = patience
        self.privileges = operation_privileges()  # beyond those that a node has by itself

    def run(self, name: str, command: StringCommand, seconds: float = 120) -> str:
        """Run ``command`` on one node, as :func:`run_or_raise` does."""
        return run_or_raise(inventory.get_host(name), command, seconds, self.privileges)

    def run_on_all(self, names: Iterable[str], command: StringCommand, seconds: float = 120) -> dict[str, str]:
        """Run ``command`` on the nodes ``names`` at the same time; raise PyinfraError with all that failed."""
        return together({name: partial(self.run, name, command, seconds) for name in names})

    def call(self, name: str, of: str, asked: Mapping[str, Any]) -> str:
        """Have our program ``of`` do on one node what is ``asked``; return what it printed."""
        return self.run(name, program(of, asked), self.patience)

    def call_all(self, names: Iterable[str], of: str, asked: Mapping[str, Any]) -> dict[str, str]:
        """Have our program ``of`` do on the nodes ``names`` what is ``asked``, at the same time."""
        return self.run_on_all(names, program(of, asked), self.patience)


def together(calls: Mapping[str, Callable[[], str]]) -> dict[str, str]:
    """Return what each of the ``calls`` returns, made at the same time; raise PyinfraError with all that failed."""
    failed: list[str] = []

    def attempt(call: Callable[[], str]) -> str:
        try:
            return call()
        except PyinfraError as error:
            failed.append(str(error))
            return ""

    jobs = {name: gevent.spawn(attempt, call) for name, call in calls.items()}
    gevent.joinall(list(jobs.values()))
    if failed:
        raise PyinfraError("; ".join(sorted(failed)))
    return {name: str(job.value) for name, job in jobs.items()}


def parse_or_warn(node: Host, fact: Probe[T], command: str, lines: list[str]) -> T | None:
    """Parse the output of a fact's ``command``. If that fails, log why and return None: the caller decides what follows."""
    try:
        with name_source(node.name, command):
            return fact.process(lines)
    except PyinfraError as error:
        logger.info("%s%s", node.print_prefix, error)
        return None


def ask(one: Host, fact: Probe[T], seconds: float, more: Mapping[str, Any] | None = None, **arguments: Any) -> T | None:
    """Read ``fact`` on ``one`` within ``seconds``; None: no answer, or not in the expected form. ``more``: as in :func:`run_or_none`."""
    command = str(fact.command(**arguments))

    def answer() -> T | None:
        with looks.harmless():
            lines = run_or_none(one, StringCommand(command), seconds, more)
        return None if lines is None else parse_or_warn(one, fact, command, lines)

    remembered = looks.of(one)
    if remembered is None or not fact.lasting:
        return answer()
    return remembered.ask(looks.question(one, type(fact), command, privileges(one) | dict(more or {})), answer)
