"""The nodes and settings of the current run, as the tasks use them."""

from collections.abc import Callable, Iterable, Iterator
from functools import partial

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground.inventory import Node
from webha.run import arguments, current, inputs, login, order
from webha.run.distribution import Distribution
from webha.settings import failover, further_sites, schema
from webha_node.system.hints import format_limit_advice

SUPPORTED_DEBIAN_RELEASES = (12, 13)
get_run = current.get_run
list_unreachable_nodes = login.list_unreachable_nodes
call_or_abort = inputs.call_or_abort
get_cluster_hosts = inputs.get_cluster_hosts
get_command_line_data = inputs.get_command_line_data
get_run_hosts = inputs.get_run_hosts
get_settings = inputs.get_settings
get_site_option = inputs.get_site_option
load_inventory_nodes = inputs.load_inventory_nodes
validate_settings = inputs.validate_settings


def get_site_settings() -> schema.Settings:
    """Return the settings of the site that the run names, or else of the only live one; otherwise stop the run."""
    return call_or_abort(get_settings().select_sites, get_site_option())[0]


def iterate_sites(requested: object = None) -> Iterator[schema.Settings]:
    """Yield the settings of the ``requested`` site, or else of each site, for a loop that adds operations."""
    select = partial(get_settings().select_sites, allow_all=True)
    yield from host.loop(call_or_abort(select, further_sites.ALL_SITES if requested is None else requested))  # type: ignore[no-untyped-call]


def get_failover_timers() -> failover.Timers:
    """Return the timers of the ``failover`` profile with any overrides; reject an unknown profile."""
    data = get_settings()
    override_keys = ("corosync_token", "corosync_token_coefficient", "vip_monitor_interval", "apache_monitor_interval")
    selected_timers = call_or_abort(
        failover.resolve_profile,
        data.failover,
        {**schema.Settings.failovers, **data.failovers},
        {key: getattr(data, key) for key in override_keys},
        {"gluster_options": data.gluster_options, "wsrep_provider_options": data.wsrep_provider_options},
    )
    return failover.Timers(**failover.adjust_timers_to_token(selected_timers, len(get_cluster_hosts())))


def exclude_unreachable_nodes() -> tuple[str, ...]:
    """Let this run go on without the unreachable nodes, and return their names.

    Call it before :func:`start_run`, and check that the remaining nodes may act alone.
    """
    absent = tuple(list_unreachable_nodes())
    exclude_nodes(*absent)
    return absent


def exclude_nodes(*names: str) -> None:
    """Let this run go on without these nodes, whether or not they are reachable. Call it before :func:`start_run`."""
    get_run().absent_nodes = names
    state.failed_hosts -= {inventory.get_host(name) for name in names}  # or pyinfra would exit with an error


def list_run_names() -> list[str]:
    """Return the names of the nodes that take part in this run, in inventory order."""
    return [node.name for node in get_run_hosts()]


def lacks_nodes() -> bool:
    """Return True if this run goes on without a node that is down."""
    return bool(get_run().absent_nodes)


def get_control_hosts() -> list[Host]:
    """Return the hosts of the group named by ``control_group``: the control machine, @local."""
    return list(inventory.get_group(get_settings().control_group, []))


def is_cluster_node() -> bool:
    """Return True if the current host is a cluster node rather than the control machine."""
    return host in get_cluster_hosts()


def is_control_host() -> bool:
    return host in get_control_hosts()


def is_first_node() -> bool:
    """Return True if the current host is the first node, which runs the once-per-cluster steps.

    This is the first node in the inventory whose machine is not new.
    """
    return bool(host.name == _list_nodes_new_last()[0])


def is_second_node() -> bool:
    """Return True if the current host is the second node, which tells the Gluster pool the first's name."""
    return bool(host.name == _list_nodes_new_last()[1])


def _list_nodes_new_last() -> list[str]:
    """Return the node names in inventory order, with new machines last.

    New machines know nothing about the cluster yet.
    """
    return sorted((node.name for node in get_run_hosts()), key=lambda name: name in get_new_node_names())


def allow_membership_change(new: Iterable[str]) -> None:
    """Let this run add the nodes ``new`` to the cluster and remove those no longer in the inventory.

    Further calls add to the set of new nodes.
    """
    get_run().new_nodes = {*get_new_node_names(), *new}


def can_change_membership() -> bool:
    """Return True if this run may add or remove cluster nodes (tasks/nodes.py, tasks/replace.py)."""
    return get_run().new_nodes is not None


def get_new_node_names() -> tuple[str, ...]:
    """Return the names of the nodes whose machines this run adds to the cluster."""
    return tuple(node.name for node in get_cluster_hosts() if node.name in (get_run().new_nodes or ()))


def is_new_node() -> bool:
    return host.name in get_new_node_names()


def iterate_node_turns(names: Iterable[str]) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Yield each node name with an ``_if`` condition that is true only on that node.

    Use it for an operation that must run on one node at a time.
    """
    for name in host.loop(names):  # type: ignore[no-untyped-call]
        yield name, partial(lambda name: bool(host.name == name), name)


def is_restore_run() -> bool:
    """Return True if tasks/restore.py precedes this deploy file, restoring the site and its code."""
    return get_run().restores_site


def is_command_run() -> bool:
    """Return True if this run only has tasks that must not reconfigure the cluster. A full restore is a deploy."""
    scope = arguments.get_scope()
    return scope is not None and not scope.reconfigures and not is_restore_run()


def require_control_host() -> None:
    """Raise PyinfraError if the run has no control machine, whose steps would be skipped silently."""
    active = set(inventory.get_active_hosts())
    if not any(control_host in active and state.is_host_in_limit(control_host) for control_host in get_control_hosts()):
        raise PyinfraError(
            "this step runs on the control machine, but the inventory has none: put @local into the group "
            f"{get_settings().control_group!r} (inventory.py shows how){format_limit_advice()}"
        )


def start_run() -> tuple[Node, ...]:
    """Validate the run, install this package's hooks in pyinfra, and return the nodes in inventory order.

    Every task calls this; :mod:`webha.run.order` shows what follows. Raises PyinfraError if the run does not reach
    every node, or while another run holds the lock. To get only the nodes, call :func:`load_inventory_nodes`.
    """
    order.advance_run(host.state, order.Moment.TASK_BEGINS)
    return load_inventory_nodes()


def get_current_node(cluster_nodes: Iterable[Node]) -> Node:
    return next(node for node in cluster_nodes if node.name == host.name)


def get_debian_release() -> int:
    """Return the current host's Debian release (12 or 13); raise PyinfraError for any other system."""
    system = host.get_fact(Distribution)
    release = system.release if system is not None and system.name == "debian" else None
    if release not in SUPPORTED_DEBIAN_RELEASES:
        description = "an unknown system" if system is None else f"{system.name} {system.release or ''}".strip()
        raise PyinfraError(
            f"{host.name} runs {description}, not Debian {' or '.join(map(str, SUPPORTED_DEBIAN_RELEASES))}"
        )
    return int(release)


def get_debian_codename() -> str:
    """Return the current host's Debian codename, such as ``trixie``; raise PyinfraError if it has none."""
    system = host.get_fact(Distribution)
    if system is None or not system.codename:
        raise PyinfraError(
            f"{host.name}: /etc/os-release has no VERSION_CODENAME, so cannot tell which packages fit. "
            "Restore the file there with apt-get install --reinstall base-files"
        )
    return str(system.codename)
