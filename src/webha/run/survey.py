"""A look at all nodes at once that ends in time, whatever is broken; run while pyinfra loads a deploy file."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, TypeVar, cast

import gevent
from paramiko import SSHException
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground.fact import Probe
from webha.run import looks
from webha.run.across import ask, parse_or_warn, run_or_none
from webha.run.command_line import transport_of
from webha.run.context import members

T = TypeVar("T")
SECONDS = 60  # for a look that the run depends on
REACHED = 3  # more than the node takes for its answers, until they are here
_SLOW_FACTOR = 6
_SESSION_TIMEOUT = 30  # pam_systemd waits 25 s for logind
_seen: dict[tuple[type, str], dict[str, Any]] = {}
_outputs: dict[type, dict[str, list[str]]] = {}  # raw output of look(), by fact and node
_remembered: set[type] = set()  # facts of which an answer was not asked for just then


def look(fact: Probe[T], seconds: float, **arguments: Any) -> dict[str, T | None] | None:
    """Read ``fact`` on this host, if it is a node; return all nodes' answers to the host that comes last, None to the others.

    None in the answers: not reached, no answer within ``seconds``, or not in the expected form. pyinfra's own way to a fact
    would wait for a node that hangs, and stop the run where one fails.
    """
    answers = _gathered(fact, "look", seconds, arguments, set())
    if answers is None:
        return None
    outputs = _outputs.pop(type(fact), {})
    for name, retry in fact.plan_final_retries(outputs).items():
        node, script = inventory.get_host(name), str(fact.command(**arguments | dict(retry)))
        lines = _lines(node, StringCommand(script), retry["seconds"] + REACHED) or []
        answers[name] = parse_or_warn(node, fact, script, outputs[name] + lines)
    return answers


def preflight(
    judge: Callable[[dict[str, T | None]], list[str]],
    fact: Probe[T],
    heading: str = "nothing was changed on any node:",
    **arguments: Any,
) -> None:
    """Stop the run before any change where ``judge`` has something to say of all nodes' answers (None: unknown).

    Called for each node while the run is prepared; the last one to come judges them all. The operations look again: what
    is true now may not be when they come.
    """
    control = {one.name for one in inventory.get_active_hosts()} - {one.name for one in members()}
    with looks.judging(looks.Judgement()) as judgement:
        answers = _gathered(fact, "preflight", SECONDS, arguments, control)
    if judgement.remembered:
        _remembered.add(type(fact))
    if answers is None or not (found := judge(answers)):
        return
    if type(fact) in _remembered:  # nothing is refused for what was so a while ago
        with looks.judging(looks.Judgement(fresh=True)):
            found = judge(of_all(fact, **arguments))
    if found:
        raise PyinfraError("\n    ".join([heading, *found]))


def of_all(fact: Probe[T], **arguments: Any) -> dict[str, T | None]:
    """Return what each node answers, for a deploy file that needs to know it; None: unknown."""
    return {one.name: ask(one, fact, SECONDS, **arguments) for one in members()}


def _gathered(
    fact: Probe[T], purpose: str, seconds: float, arguments: dict[str, Any], without: set[str]
) -> dict[str, T | None] | None:
    """Read ``fact`` here; return the answers once all hosts of this run but those ``without`` it have been here."""
    names = [one.name for one in members()]
    seen = _seen.setdefault((type(fact), purpose), {})
    ask_ = _patiently if purpose == "look" else ask
    # Not pyinfra's "host", which is another one in each greenlet.
    this = next((one for one in members() if one.name == host.name), None)
    seen[host.name] = ask_(this, fact, seconds, **arguments) if this is not None else None
    expected = {one.name for one in inventory.get_active_hosts() if state.is_host_in_limit(one)}
    return {name: seen.get(name) for name in names} if set(seen) >= expected - without else None


def _patiently(one: Host, fact: Probe[T], seconds: float, **arguments: Any) -> T | None:
    """Read ``fact`` on ``one`` within ``seconds``; for longer, and again for what is missing, where the node is only slow."""
    script = str(fact.command(**arguments))
    lines = _lines(one, StringCommand(script), seconds)
    if lines is None:
        return None
    asked: Mapping[str, Any] = {}
    while more := fact.again(lines, asked):
        asked = more
        command = StringCommand(str(fact.command(**arguments | dict(more))))
        lines += _lines(one, command, more["seconds"] + REACHED) or []
    _outputs.setdefault(type(fact), {})[one.name] = lines
    return parse_or_warn(one, fact, script, lines)


def _lines(one: Host, command: StringCommand, seconds: float) -> list[str] | None:
    """Return what ``one`` says within ``seconds``; a node that shows a sign of life gets several times as long."""
    job = gevent.spawn(run_or_none, one, command, _SLOW_FACTOR * seconds)
    job.join(0.6 * seconds)
    if not job.ready():
        job.join((_SLOW_FACTOR - 0.6) * seconds if _is_alive(one, 0.4 * seconds) else 0)
    if not job.ready():
        job.kill(block=False)
        return None
    return cast("list[str] | None", job.value)


def _is_alive(node: Host, seconds: float) -> bool:
    """Whether the node's sshd answers. A keepalive needs no new process, which takes seconds through sudo on a busy node.

    Right after the login sshd answers nothing until PAM has opened the session, so the keepalive gets longer than ``seconds``.
    """
    transport = transport_of(getattr(node, "connector", None))
    if transport is None:
        return run_or_none(node, StringCommand("true"), seconds) is not None
    with gevent.Timeout(max(seconds, _SESSION_TIMEOUT), False), suppress(SSHException, OSError, EOFError):
        transport.global_request("keepalive@openssh.com", wait=True)  # a refusal is an answer, too
        return transport.is_active()
    return False
