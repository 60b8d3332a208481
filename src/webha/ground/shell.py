"""Builders for shell commands: plain commands, scripts, refusals and wait loops."""

from collections.abc import Sequence
from shlex import quote
from typing import Any

from pyinfra.api.command import QuoteString, StringCommand
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.api.util import print_host_combined_output
from pyinfra.connectors.util import CommandOutput, OutputLine

from webha.ground.probe import SET_ENGLISH_LOCALE
from webha_node.system.refusal import REFUSED_PREFIX


def build_command(*words: str) -> StringCommand:
    """Return a command made of ``words``, each of them shell-quoted."""
    return StringCommand(*(QuoteString(word) for word in words))


def build_script(text: str, *arguments: str, stdin: str | Sequence[str] | None = None) -> StringCommand:
    """Return a command that runs ``text`` as a shell script and stops at the first error.

    ``arguments`` become ``$1``, ``$2`` and so on. The script uses Debian's default umask rather than the login's (027
    on hardened images), because other accounts must read the files it creates. Its programs print English, whatever the
    login's language is.

    ``stdin`` is passed on standard input, so it appears neither in the process list nor in pyinfra's log. pyinfra
    appends a newline to it, or to each of its items, if there is none.
    """
    command = ["sh", "-euc", f"umask 022; {SET_ENGLISH_LOCALE}\n{text}", "webha", *arguments]
    if stdin is None:
        return build_command(*command)
    stdin_data = stdin if isinstance(stdin, (str, list)) else list(stdin)
    return StringCommand(*(QuoteString(word) for word in command), _stdin=stdin_data)


class Refusal(StringCommand):
    """A command that only prints a reason and fails. It is not sent to the node, which may be gone by then."""

    prefix = REFUSED_PREFIX

    def __init__(self, reason: str) -> None:
        self.message = f"{self.prefix}{reason}"
        super().__init__("printf", "'%s\\n'", QuoteString(self.message), ">&2;", "exit", "1")

    # pyinfra dictates the signature.
    def execute(self, state: State, host: Host, connector_arguments: Any) -> tuple[bool, CommandOutput]:  # noqa: ARG002
        output = CommandOutput([OutputLine("stderr", line) for line in self.message.splitlines()])
        if state.print_output:  # pyinfra then leaves it to the connector
            print_host_combined_output(host, output)
        return False, output


class FailureReport(Refusal):
    """A refusal to go on because work has failed, rather than because of a check."""

    prefix = "failed: "


class RefusedError(Exception):
    """The error that an operation raises when it must not continue.

    Its message is a sentence for the user, and is turned into a command by :func:`build_refusal`.
    """


def build_refusal(reason: str, kind: type[Refusal] = Refusal) -> Refusal:
    """Return a command that fails the host with the message ``reason`` and changes nothing.

    This is a command rather than an exception, because an exception in an operation ends the run before the other hosts
    can report their findings. Without ``-y`` it would even end the run during change detection.
    """
    return kind(reason)


def build_wait_command(
    condition: str, seconds: int, goal: str, diagnosis: str = ":", overtime: str = "false"
) -> StringCommand:
    """Return a command that waits up to ``seconds`` for the shell ``condition`` to succeed.

    On a timeout it fails with "… waiting for ``goal``", where ``goal`` is a phrase like "all peers to connect". It then
    runs ``diagnosis`` to show the user the node's state.

    ``overtime`` runs once when the time is up and waits for work that is still in progress. If it succeeds,
    ``condition`` gets one more try.
    """
    return build_command(
        "sh", "-c", f"{SET_ENGLISH_LOCALE}; {build_wait_loop(condition, seconds, goal, diagnosis, overtime)}"
    )


def build_wait_loop(condition: str, seconds: int, goal: str, diagnosis: str = ":", overtime: str = "false") -> str:
    """Return the loop of :func:`build_wait_command` as shell text, for use inside a larger script.

    ``condition`` may use that script's arguments.
    """
    # On a slow node, polling takes CPU time from the work it waits for. A check that takes seconds is therefore
    # followed by an equally long pause.
    return (
        f"polled=$(date +%s); end=$(( polled + {seconds} )); extended=; until {{ {condition}\n}}; do now=$(date +%s); "
        f'if [ $now -ge $end ]; then if [ -z "$extended" ] && {{ {overtime}\n}}; then extended=1; continue; fi; '
        f"echo {quote(f'timed out after {seconds} s waiting for {goal}')} >&2; {{ {diagnosis}\n}} >&2; exit 1; fi; "
        "pause=$(( now - polled )); pause=$(( pause < 2 ? 0 : pause > 10 ? 10 : pause )); polled=$(( now + pause )); "
        "sleep $pause.3; done"
    )
