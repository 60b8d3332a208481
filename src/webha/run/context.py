"""The nodes and settings of the current run, and the checks that every task makes first."""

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
_settings: dict[str, tuple[dict[str, Any], schema.Settings]] = {}  # host name to its data and parsed settings
_known: dict[str, tuple[Any, ...]] = {}  # host name to the command line and data that passed validation


def settings() -> schema.Settings:
    """Return the current host's settings; invalid ones are rejected by :func:`nodes`."""
    data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    if host.name not in _settings or _settings[host.name][0] != data:
        _settings[host.name] = data, schema.Settings(data, command_line.typed())
    return _settings[host.name][1]


def timers() -> failover.Timers:
    """Return the timers of the ``failover`` profile with any overrides; reject an unknown profile."""
    data = settings()
    override_keys = ("corosync_token", "corosync_token_coefficient", "vip_monitor_interval", "apache_monitor_interval")
    selected_timers = or_stop(
        failover.timers,
        data.failover,
        data.failovers,
        {key: getattr(data, key) for key in override_keys},
        {"gluster_options": data.gluster_options, "wsrep_provider_options": data.wsrep_provider_options},
    )
    return failover.Timers(**failover.matched(selected_timers, len(members())))


def members() -> list[Host]:
    """Return the cluster's hosts in inventory order, from the group named by ``nodes_group``."""
    name = settings().nodes_group
    hosts = list(inventory.get_group(name, []))
    if not hosts:
        raise PyinfraError(
            f"the inventory has no group {name!r} with the cluster's machines: add it, or set nodes_group to its name"
        )
    return hosts


def controllers() -> list[Host]:
    """Return the hosts of the group named by ``control_group``: the control machine, @local."""
    return list(inventory.get_group(settings().control_group, []))


def on_a_node() -> bool:
    """Return True if the current host is a cluster node rather than the control machine."""
    return host in members()


def on_control() -> bool:
    return host in controllers()


def on_first() -> bool:
    """Return True if the current host is the first node, which runs the once-per-cluster steps.

    This is the first node in the inventory whose machine is not new.
    """
    return bool(host.name == _in_turn()[0])


def on_second() -> bool:
    """Return True if the current host is the second node, which tells the Gluster pool the first's name."""
    return bool(host.name == _in_turn()[1])


def _in_turn() -> list[str]:
    """Return the node names in inventory order, with new machines last.

    New machines know nothing about the cluster yet.
    """
    return sorted((node.name for node in members()), key=lambda name: name in new_machines())


def change_nodes(new: Iterable[str]) -> None:
    """Let this run add the nodes ``new`` to the cluster and remove those no longer in the inventory.

    Further calls add to the set of new nodes.
    """
    names = {*new_machines(), *new}
    for node in members():
        untyped_node: Any = node
        untyped_node.is_new = node.name in names


def changes_nodes() -> bool:
    """Return True if this run may add or remove cluster nodes (tasks/nodes.py, tasks/replace.py)."""
    return any(hasattr(node, "is_new") for node in members())


def new_machines() -> tuple[str, ...]:
    """Return the names of the nodes whose machines this run adds to the cluster."""
    return tuple(node.name for node in members() if getattr(node, "is_new", False))


def on_new_machine() -> bool:
    return host.name in new_machines()


def one_by_one(names: Iterable[str]) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Yield each node name with an ``_if`` condition that is true only on that node.

    Use it for an operation that must run on one node at a time.
    """
    for name in host.loop(names):  # type: ignore[no-untyped-call]
        yield name, partial(lambda name: bool(host.name == name), name)


def restores() -> bool:
    """Return True if tasks/restore.py precedes this deploy file, restoring the site and its code."""
    names = (name for op_meta in state.op_meta.values() for name in op_meta.names)
    return any(name.rpartition("| ")[2].startswith("Restore:") for name in names)


def require_control() -> None:
    """Raise PyinfraError if the run has no control machine, whose steps would be skipped silently."""
    active = set(inventory.get_active_hosts())
    if not any(control_host in active and state.is_host_in_limit(control_host) for control_host in controllers()):
        raise PyinfraError(
            "this step runs on the control machine, but the inventory has none: put @local into the group "
            f"{settings().control_group!r} (inventory.py shows how), and run without --limit"
        )


def described() -> tuple[Node, ...]:
    """Return the nodes in inventory order; raise PyinfraError if they cannot form a cluster."""
    data = settings()
    cluster_nodes = tuple(
        Node(
            node.name,
            str(node.data.get("address") or node.data.get("ssh_hostname") or node.name),
            f"{node.name}.{data.domain}",
        )
        for node in members()
    )
    errors = problems(cluster_nodes, str(data.vip), int(data.vip_netmask))
    if errors:
        raise PyinfraError("; ".join(errors))
    return cluster_nodes


_ORDERS = {  # pyinfra command-line option to the reason why it is rejected
    "--no-wait": "since each step must end on all nodes before the next begins, so that only one database restarts at a time",
    "--serial": "since a step may wait for nodes that --serial would reach only later",
}


def validate_settings() -> None:
    """Raise PyinfraError for misspelt or invalid settings, and for ``--no-wait`` or ``--serial``."""
    # pyinfra has no types for these.
    host_data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]
    override_data: dict[str, Any] = inventory.get_override_data()  # type: ignore[no-untyped-call]
    inventory_data: dict[str, Any] = {
        **inventory.get_data(),  # type: ignore[no-untyped-call]
        **inventory.get_groups_data(host.groups),  # type: ignore[no-untyped-call]
        **inventory.get_host_data(host.name),
    }
    inputs = (sys.argv, host_data, override_data, inventory_data)
    if _known.get(host.name) == inputs:  # every task calls this, so skip inputs that already passed
        return
    errors = schema.unknown(override_data, inventory_data) + schema.unfit(host_data, command_line.typed())
    errors += [f"{option} is not supported: run without it, {reason}" for option, reason in _ORDERS.items() if option in sys.argv]
    if errors:
        raise PyinfraError("\n    ".join(["nothing was changed on any node:", *errors]))
    _known[host.name] = (list(sys.argv), *inputs[1:])


def nodes() -> tuple[Node, ...]:
    """Validate the run, set up the cluster lock, and return the nodes in inventory order.

    The nodes come from :func:`load_inventory_nodes`. The run holds the cluster lock while it executes.

    Raises PyinfraError if the run does not reach every node (``--limit``, or a host that did not answer), because no
    decision may be based on a partial view of the cluster. Also raises it while another run holds the lock
    (:mod:`webha.run.holding`).
    """
    validate_settings()
    cluster_nodes = described()
    active = set(inventory.get_active_hosts())
    hosts = members()
    unreachable = [node.name for node in hosts if node not in active or not state.is_host_in_limit(node)]
    if unreachable:
        raise PyinfraError(
            f"Cannot reach {', '.join(unreachable)}. A run needs every node. "
            "Check the machine, its address and key in inventory.py, and run without --limit"
        )
    _tune_connection()
    _stop_for_a_failed_node(hosts)
    progress.show(state)
    failure.install(state)
    looks.remember(hosts)
    holding.hold(hosts)
    ahead.begin(state, hosts)
    return cluster_nodes


def _stop_for_a_failed_node(hosts: list[Host]) -> None:
    """Make a failing node stop the whole run, even if config.py does not set FAIL_PERCENT = 0.

    pyinfra reverts configuration changes made by a deploy file, and would continue without the node. Without -y it asks
    first (pyinfra_cli/cli.py, _set_fail_prompts), but Enter, the key that started the run, would mean yes.
    """

    def fail_whole_run(fail: Callable[..., None], failed: set[Host], activated_count: int | None = None) -> None:
        if failed & set(hosts):
            state.config.FAIL_PERCENT = 0
            state.should_raise_failed_hosts = None
        fail(failed, activated_count)

    extend(state, "fail_hosts", fail_whole_run)


def _tune_connection() -> None:
    """Make the SSH connection time out 30 s after the node dies, and send small packets immediately.

    pyinfra reads without a timeout, so a node that loses power during a command would block the run forever. paramiko
    leaves Nagle's algorithm on, which makes each command wait for the node's delayed acknowledgement (tcp(7),
    TCP_NODELAY).
    """
    connection = getattr(command_line.transport_of(host.connector), "sock", None)
    if isinstance(connection, socket.socket):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 10)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 5)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 30_000)


def this(cluster_nodes: Iterable[Node]) -> Node:
    return next(node for node in cluster_nodes if node.name == host.name)


def debian() -> int:
    """Return the current host's Debian release (12 or 13); raise PyinfraError for any other system."""
    system = host.get_fact(Distribution)
    release = system.release if system is not None and system.name == "debian" else None
    if release not in SUPPORTED_DEBIAN:
        description = "an unknown system" if system is None else f"{system.name} {system.release or ''}".strip()
        raise PyinfraError(f"{host.name} runs {description}, not Debian {' or '.join(map(str, SUPPORTED_DEBIAN))}")
    return int(release)


def codename() -> str:
    """Return the current host's Debian codename, such as ``trixie``; raise PyinfraError if it has none."""
    system = host.get_fact(Distribution)
    if system is None or not system.codename:
        raise PyinfraError(f"{host.name}: /etc/os-release has no VERSION_CODENAME, so cannot tell which packages fit")
    return str(system.codename)


def or_stop(function: Callable[..., T], *arguments: Any) -> T:
    """Return ``function(*arguments)``; if it raises ValueError, stop the run before any change."""
    try:
        return function(*arguments)
    except ValueError as error:
        raise PyinfraError(str(error)) from error
