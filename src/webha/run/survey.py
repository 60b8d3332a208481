"""Fact queries to all nodes that finish in bounded time, even if nodes are broken.

They run while pyinfra loads a deploy file.
"""

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, cast

import gevent
from paramiko import SSHException
from pyinfra.api.command import StringCommand
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground.fact import Probe
from webha.run import fact_cache
from webha.run.connection import get_ssh_transport
from webha.run.context import get_cluster_hosts, get_run_hosts
from webha.run.current import get_run
from webha.run.refusal import HEADING, refuse_run
from webha.run.remote import parse_or_warn, query_fact, run_or_none

FACT_TIMEOUT_SECONDS = 60  # for a fact that the run depends on
TRANSFER_MARGIN_SECONDS = 3  # added to the node's own time limit, for the output to arrive
_SLOW_NODE_FACTOR = 6
_SESSION_TIMEOUT_SECONDS = 30  # pam_systemd waits 25 s for logind


class _Survey:
    """The answers that the hosts of a run have collected so far."""

    def __init__(self) -> None:
        self.collected_answers: dict[tuple[type, str], dict[str, Any]] = {}
        self.raw_outputs: dict[type, dict[str, list[str]]] = {}  # of collect_from_nodes(), by fact and node
        self.skipped_nodes: set[str] = set()  # nodes that collect_from_nodes() no longer waits for
        self.facts_from_cache: set[type] = set()  # facts for which at least one value came from the cache


def _get_survey() -> _Survey:
    return get_run().get_part(_Survey)


def collect_from_nodes[T](fact: Probe[T], seconds: float, **arguments: Any) -> dict[str, T | None] | None:
    """Read ``fact`` on the current host; return all nodes' values to the last host that calls.

    Earlier callers get None, and a host that is not a node reads nothing. A node's value is None if it was unreachable,
    did not answer within ``seconds``, or sent unexpected output. pyinfra's own ``get_fact`` would wait forever for a
    node that hangs, and would stop the run if a node fails.
    """
    answers = _collect_answer(fact, "collect", seconds, arguments)
    if answers is None:
        return None
    outputs = _get_survey().raw_outputs.pop(type(fact), {})
    for name, retry in ({} if _get_survey().skipped_nodes else fact.plan_final_retries(outputs)).items():
        node, script = inventory.get_host(name), str(fact.command(**arguments | dict(retry)))
        lines = (
            _run_with_adaptive_timeout(node, StringCommand(script), retry["seconds"] + TRANSFER_MARGIN_SECONDS) or []
        )
        answers[name] = parse_or_warn(node, fact, script, outputs[name] + lines)
    _get_survey().skipped_nodes.clear()
    return answers


def run_preflight_check[T](
    find_problems: Callable[[dict[str, T | None]], list[str]],
    fact: Probe[T],
    heading: str = HEADING,
    **arguments: Any,
) -> None:
    """Stop the run before any change if ``find_problems`` reports problems in the nodes' facts.

    ``find_problems`` receives each node's value of ``fact``, or None if it is unknown. Call this function for every
    node while the run is prepared; the last call checks them all. Operations still read their facts again, because the
    state may change before they run.
    """
    with fact_cache.use_evaluation(fact_cache.Evaluation()) as evaluation:
        answers = _collect_answer(fact, f"preflight {arguments.get('root')}", FACT_TIMEOUT_SECONDS, arguments)
    if evaluation.used_cache:
        _get_survey().facts_from_cache.add(type(fact))
    if answers is None or not (problems := find_problems(answers)):
        return
    if type(fact) in _get_survey().facts_from_cache:  # never refuse on the basis of cached facts
        with fact_cache.use_evaluation(fact_cache.Evaluation(fresh=True)):
            problems = find_problems(query_all_nodes(fact, **arguments))
    if problems:
        refuse_run(*problems, heading=heading)


def query_all_nodes[T](fact: Probe[T], **arguments: Any) -> dict[str, T | None]:
    """Return each node's value of ``fact``, or None where it is unknown, for use in a deploy file."""
    return {node.name: query_fact(node, fact, FACT_TIMEOUT_SECONDS, **arguments) for node in get_run_hosts()}


def _collect_answer[T](
    fact: Probe[T], purpose: str, seconds: float, arguments: dict[str, Any]
) -> dict[str, T | None] | None:
    """Read ``fact`` on the current host; return all values once every host has called.

    A preflight check waits only for the nodes.
    """
    names = [node.name for node in get_run_hosts()]
    answers = _get_survey().collected_answers.setdefault((type(fact), purpose), {})
    query = _query_with_retries if purpose == "collect" else query_fact
    # Use the real Host object: pyinfra's "host" is a proxy that refers to a different host in each greenlet.
    current_node = next((node for node in get_cluster_hosts() if node.name == host.name), None)
    answers[host.name] = query(current_node, fact, seconds, **arguments) if current_node is not None else None
    expected = {active_host.name for active_host in inventory.get_active_hosts() if state.is_host_in_limit(active_host)}
    if purpose != "collect":
        expected &= {node.name for node in get_cluster_hosts()}
    return {name: answers.get(name) for name in names} if set(answers) >= expected else None


def _query_with_retries[T](node: Host, fact: Probe[T], seconds: float, **arguments: Any) -> T | None:
    """Read ``fact`` on ``node``; if the node is merely slow, wait longer and retry the missing parts."""
    script = str(fact.command(**arguments))
    lines = _run_with_adaptive_timeout(node, StringCommand(script), seconds)
    if lines is None:
        return None
    _get_survey().skipped_nodes.update(fact.find_nodes_to_skip(lines) - {node.name})
    last_retry: Mapping[str, Any] = {}
    while node.name not in _get_survey().skipped_nodes and (retry := fact.plan_retry(lines, last_retry)):
        last_retry = retry
        command = StringCommand(str(fact.command(**arguments | dict(retry))))
        lines += _run_with_adaptive_timeout(node, command, retry["seconds"] + TRANSFER_MARGIN_SECONDS) or []
    _get_survey().raw_outputs.setdefault(type(fact), {})[node.name] = lines
    return parse_or_warn(node, fact, script, lines)


def _run_with_adaptive_timeout(node: Host, command: StringCommand, seconds: float) -> list[str] | None:
    """Run ``command`` on ``node`` and return its output lines, or None on a timeout.

    The timeout is ``seconds``, or several times that if the node shows signs of life.
    """
    job = gevent.spawn(run_or_none, node, command, _SLOW_NODE_FACTOR * seconds)
    job.join(0.6 * seconds)
    if not job.ready() and _is_alive(node, 0.4 * seconds):
        deadline = time.monotonic() + (_SLOW_NODE_FACTOR - 0.6) * seconds
        skipped = _get_survey().skipped_nodes
        while not job.ready() and node.name not in skipped and (remaining := deadline - time.monotonic()) > 0:
            job.join(min(remaining, 0.5))
    if not job.ready():
        job.kill(block=False)
        return None
    return cast("list[str] | None", job.value)


def _is_alive(node: Host, seconds: float) -> bool:
    """Return True if the node's sshd answers a keepalive.

    A keepalive needs no new process, which can take seconds through sudo on a busy node. Right after login, sshd
    answers nothing until PAM has opened the session, so the keepalive may take longer than ``seconds``.
    """
    transport = get_ssh_transport(getattr(node, "connector", None))
    if transport is None:
        return run_or_none(node, StringCommand("true"), seconds) is not None
    with gevent.Timeout(max(seconds, _SESSION_TIMEOUT_SECONDS), False), suppress(SSHException, OSError, EOFError):
        transport.global_request("keepalive@openssh.com", wait=True)  # a rejection also counts as an answer
        return transport.is_active()
    return False
