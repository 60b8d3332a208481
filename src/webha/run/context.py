"""Who the nodes of this run are, and what every task refuses before it looks at any of them."""

import socket
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any, TypeVar

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground.inventory import Node, problems
from webha.run import ahead, command_line, failure, holding, looks, progress
from webha.run.distribution import Distribution
from webha.run.extending import extend
from webha.settings import failover, schema

T = TypeVar("T")
SUPPORTED_DEBIAN = (12, 13)
_settings: dict[str, tuple[dict[str, Any], schema.Settings]] = {}  # host to its data and what they make
_known: dict[str, tuple[Any, ...]] = {}  # host to the command line and the data that were found to be right


def settings() -> schema.Settings:
    """Return this host's settings; :func:`nodes` has refused those that are not allowed."""
    data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    if host.name not in _settings or _settings[host.name][0] != data:
        _settings[host.name] = data, schema.Settings(data, command_line.typed())
    return _settings[host.name][1]


def timers() -> failover.Timers:
    """Return the timers of the setting ``failover``, with what is set besides; refuse a failover that is not known."""
    ours = settings()
    single = ("corosync_token", "corosync_token_coefficient", "vip_monitor_interval", "apache_monitor_interval")
    chosen = or_stop(
        failover.timers,
        ours.failover,
        ours.failovers,
        {key: getattr(ours, key) for key in single},
        {"gluster_options": ours.gluster_options, "wsrep_provider_options": ours.wsrep_provider_options},
    )
    return failover.Timers(**failover.matched(chosen, len(members())))


def members() -> list[Host]:
    """Return the inventory's group of the cluster's machines, in its order; its name is the setting ``nodes_group``."""
    name = settings().nodes_group
    found = list(inventory.get_group(name, []))
    if not found:
        raise PyinfraError(
            f"the inventory has no group {name!r} with the cluster's machines: add it, or set nodes_group to its name"
        )
    return found


def controllers() -> list[Host]:
    """Return the inventory's group of the control machine, @local; its name is the setting ``control_group``."""
    return list(inventory.get_group(settings().control_group, []))


def on_a_node() -> bool:
    """Whether this host is one of the cluster's machines; the other one is the control machine."""
    return host in members()


def on_control() -> bool:
    return host in controllers()


def on_first() -> bool:
    """Whether this host does what is done once for the cluster: the first node of the inventory whose machine is not new."""
    return bool(host.name == _in_turn()[0])


def on_second() -> bool:
    """Whether this host is the second one of these, which teaches the pool the first one's name."""
    return bool(host.name == _in_turn()[1])


def _in_turn() -> list[str]:
    """Return the nodes' names in the inventory's order, those of new machines last: they know nothing of the cluster yet."""
    return sorted((one.name for one in members()), key=lambda name: name in new_machines())


def change_nodes(new: Iterable[str]) -> None:
    """Have this run take the machines of the nodes ``new`` into the cluster, and let those leave that the inventory no longer has.

    Called again it adds to them.
    """
    names = {*new_machines(), *new}
    for one in members():
        marked: Any = one
        marked.is_new = one.name in names


def changes_nodes() -> bool:
    """Whether this run may change who is in the cluster (tasks/nodes.py, tasks/replace.py)."""
    return any(hasattr(one, "is_new") for one in members())


def new_machines() -> tuple[str, ...]:
    """Return the nodes whose machines this run takes into the cluster."""
    return tuple(one.name for one in members() if getattr(one, "is_new", False))


def on_new_machine() -> bool:
    return host.name in new_machines()


def one_by_one(names: Iterable[str]) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Yield each name and whether this host has it (``_if``), for an operation that one node has at a time."""
    for name in host.loop(names):  # type: ignore[no-untyped-call]
        yield name, partial(lambda name: bool(host.name == name), name)


def restores() -> bool:
    """Whether the run brings a site from a restore point, its code included: tasks/restore.py, before this deploy file."""
    names = (name for one in state.op_meta.values() for name in one.names)
    return any(name.rpartition("| ")[2].startswith("Restore:") for name in names)


def require_control() -> None:
    """Refuse a run that has no control machine: what it has to do would be left out unsaid."""
    active = set(inventory.get_active_hosts())
    if not any(one in active and state.is_host_in_limit(one) for one in controllers()):
        raise PyinfraError(
            "this step runs on the control machine, but the inventory has none: put @local into the group "
            f"{settings().control_group!r} (inventory.py shows how), and run without --limit"
        )


def described() -> tuple[Node, ...]:
    """Return the inventory's nodes in the inventory's order; refuse an inventory that cannot be a cluster."""
    ours = settings()
    found = tuple(
        Node(
            one.name,
            str(one.data.get("address") or one.data.get("ssh_hostname") or one.name),
            f"{one.name}.{ours.domain}",
        )
        for one in members()
    )
    wrong = problems(found, str(ours.vip), int(ours.vip_netmask))
    if wrong:
        raise PyinfraError("; ".join(wrong))
    return found


_ORDERS = {  # of pyinfra's command line
    "--no-wait": "since each step must end on all nodes before the next begins, so that only one database restarts at a time",
    "--serial": "since a step may wait for nodes that --serial would reach only later",
}


def validate_settings() -> None:
    """Refuse data that are misspelt or unfit, and an order of work that no step can keep."""
    # pyinfra has no types for these.
    present: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]
    given: dict[str, Any] = inventory.get_override_data()  # type: ignore[no-untyped-call]
    own: dict[str, Any] = {
        **inventory.get_data(),  # type: ignore[no-untyped-call]
        **inventory.get_groups_data(host.groups),  # type: ignore[no-untyped-call]
        **inventory.get_host_data(host.name),
    }
    asked = (sys.argv, present, given, own)
    if _known.get(host.name) == asked:  # every step asks
        return
    wrong = schema.unknown(given, own) + schema.unfit(present, command_line.typed())
    wrong += [f"{word} is not supported: run without it, {why}" for word, why in _ORDERS.items() if word in sys.argv]
    if wrong:
        raise PyinfraError("\n    ".join(["nothing was changed on any node:", *wrong]))
    _known[host.name] = (list(sys.argv), *asked[1:])


def nodes() -> tuple[Node, ...]:
    """Return the nodes, :func:`described`, of a run that reaches all of them, and that holds the cluster's lock while it executes.

    Refuses a run that does not (``--limit``, a host that did not answer): with one node unseen nothing may be decided
    for the cluster. Refuses one while another one holds the lock (:mod:`webha.run.holding`).
    """
    validate_settings()
    found = described()
    active = set(inventory.get_active_hosts())
    hosts = members()
    unseen = [one.name for one in hosts if one not in active or not state.is_host_in_limit(one)]
    if unseen:
        raise PyinfraError(
            f"Cannot reach {', '.join(unseen)}. A run needs every node. "
            "Check the machine, its address and key in inventory.py, and run without --limit"
        )
    _tune_connection()
    _stop_for_a_failed_node(hosts)
    progress.show(state)
    failure.install(state)
    looks.remember(hosts)
    holding.hold(hosts)
    ahead.begin(state, hosts)
    return found


def _stop_for_a_failed_node(hosts: list[Host]) -> None:
    """Make a node that fails stop the run for all, as FAIL_PERCENT = 0 in our config.py does, under anybody's config.py.

    pyinfra takes back what a deploy file sets of the configuration, and would go on without the node. Without -y it asks whether to
    (pyinfra_cli/cli.py, _set_fail_prompts), and Enter, which began the run, would be a yes.
    """

    def together(fail: Callable[..., None], failed: set[Host], activated_count: int | None = None) -> None:
        if failed & set(hosts):
            state.config.FAIL_PERCENT = 0
            state.should_raise_failed_hosts = None
        fail(failed, activated_count)

    extend(state, "fail_hosts", together)


def _tune_connection() -> None:
    """Make the kernel give this host's SSH connection up 30 s after the node has died, and send small packets at once.

    pyinfra reads without a time limit: a node that loses power during a command would hold the run for ever. paramiko leaves Nagle's
    algorithm on, by which each command waits for the node's delayed acknowledgement (tcp(7), TCP_NODELAY).
    """
    connection = getattr(command_line.transport_of(host.connector), "sock", None)
    if isinstance(connection, socket.socket):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 10)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 5)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 30_000)


def this(among: Iterable[Node]) -> Node:
    return next(node for node in among if node.name == host.name)


def debian() -> int:
    """Return this host's Debian release (12, 13); refuse any other system."""
    system = host.get_fact(Distribution)
    release = system.release if system is not None and system.name == "debian" else None
    if release not in SUPPORTED_DEBIAN:
        found = "an unknown system" if system is None else f"{system.name} {system.release or ''}".strip()
        raise PyinfraError(f"{host.name} runs {found}, not Debian {' or '.join(map(str, SUPPORTED_DEBIAN))}")
    return int(release)


def codename() -> str:
    """Return this host's Debian release as a word (``trixie``), as an apt source has it; refuse where it is not told."""
    system = host.get_fact(Distribution)
    if system is None or not system.codename:
        raise PyinfraError(f"{host.name}: /etc/os-release has no VERSION_CODENAME, so cannot tell which packages fit")
    return str(system.codename)


def or_stop(decide: Callable[..., T], *arguments: Any) -> T:
    """Return ``decide(*arguments)``; a ValueError of it stops the run with its sentence, before any change."""
    try:
        return decide(*arguments)
    except ValueError as error:
        raise PyinfraError(str(error)) from error
