"""How this project puts shell commands together: one way to refuse, one way to wait, one way to run a script."""

from collections.abc import Sequence
from shlex import quote

from pyinfra.api.command import QuoteString, StringCommand

from webha.ground.probe import ENGLISH


def run(*words: str) -> StringCommand:
    """Return the command of these words, each quoted."""
    return StringCommand(*(QuoteString(word) for word in words))


def script(text: str, *arguments: str, stdin: str | Sequence[str] | None = None) -> StringCommand:
    """Run ``text`` as a shell script that stops at its first error, with ``arguments`` as ``$1`` and on.

    What it makes has the modes of Debian's own umask, whatever the login has (027 on hardened images): other accounts read it.
    Its programs speak English, whatever the login's language is.

    ``stdin`` reaches the script's standard input and appears neither in the process list nor in pyinfra's log;
    pyinfra ends it, and each part of several, with a newline if it has none.
    """
    command = ["sh", "-euc", f"umask 022; {ENGLISH}\n{text}", "webha", *arguments]
    if stdin is None:
        return run(*command)
    given = stdin if isinstance(stdin, (str, list)) else list(stdin)
    return StringCommand(*(QuoteString(word) for word in command), _stdin=given)


class Refusal(StringCommand):
    """A command that fails with a sentence, and does nothing else."""


class RefusedError(Exception):
    """Raised by an operation that may not go on: the reason, a sentence for a person. It becomes a :func:`refusal`."""


def refusal(reason: str) -> Refusal:
    """Fail this host with ``reason``, a sentence for a person, and change nothing.

    A command rather than an exception, because an exception in an operation ends the run before other hosts could
    say what they found, and without ``-y`` it would end it already while changes are being looked for.
    """
    return Refusal("printf", "'%s\\n'", QuoteString(f"refused: {reason}"), ">&2;", "exit", "1")


def until(probe: str, seconds: int, goal: str, diagnosis: str = ":", overtime: str = "false") -> StringCommand:
    """Wait until the shell condition ``probe`` holds, at most ``seconds``; then fail with "… waiting for ``goal``" ("all peers to connect").

    ``diagnosis`` runs on failure, so that the person reading sees what the node knows.
    ``overtime`` runs once when the time is up and waits for work that is still in progress. If it succeeds, ``probe`` gets one more try.
    """
    return run("sh", "-c", f"{ENGLISH}; {waiting(probe, seconds, goal, diagnosis, overtime)}")


def waiting(probe: str, seconds: int, goal: str, diagnosis: str = ":", overtime: str = "false") -> str:
    """Return the same as a piece of a script, whose arguments ``probe`` may use."""
    # On a slow node, polling takes the processor from what it waits for. So a probe that takes seconds is followed by as long a pause.
    return (
        f"polled=$(date +%s); end=$(( polled + {seconds} )); extended=; until {{ {probe}\n}}; do now=$(date +%s); "
        f'if [ $now -ge $end ]; then if [ -z "$extended" ] && {{ {overtime}\n}}; then extended=1; continue; fi; '
        f"echo {quote(f'timed out after {seconds} s waiting for {goal}')} >&2; {{ {diagnosis}\n}} >&2; exit 1; fi; "
        "pause=$(( now - polled )); pause=$(( pause < 2 ? 0 : pause > 10 ? 10 : pause )); polled=$(( now + pause )); sleep $pause.3; done"
    )
