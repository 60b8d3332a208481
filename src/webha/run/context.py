"""The nodes and settings of the current run, and the checks that every task makes first."""

import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar, cast

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import host, inventory, state

from webha.ground.inventory import Node, find_inventory_problems, list_site_hostnames
from webha.run import (
    command_line,
    connection,
    deploy_lock,
    evicted_node,
    fact_cache,
    failure,
    prefetch,
    progress,
    pyinfra_patches,
)
from webha.run.distribution import Distribution
from webha.run.refusal import refuse_run
from webha.settings import conflicts, failover, further_sites, schema
from webha.settings.commands import find_scope
from webha.settings.names import resolve_inventory_aliases
from webha.settings.tables import (
    SITE_KEYS,
)
from webha_node.system.hints import format_limit_advice

T = TypeVar("T")
SUPPORTED_DEBIAN_RELEASES = (12, 13)
_settings_by_host: dict[str, tuple[dict[str, Any], schema.Settings]] = {}  # host name to its data and parsed settings
_validated_inputs: dict[str, tuple[Any, ...]] = {}  # host name to the command line and data that passed validation


def get_settings() -> schema.Settings:
    """Return the current host's settings; invalid ones are rejected by :func:`start_run`."""
    _resolve_aliases()
    data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    if host.name not in _settings_by_host or _settings_by_host[host.name][0] != data:
        _settings_by_host[host.name] = data, schema.Settings(_route_overrides(data), command_line.get_raw_cli_data())
    return _settings_by_host[host.name][1]


def _resolve_aliases() -> None:
    loaded: Any = host.inventory
    if not hasattr(loaded, "has_resolved_aliases"):
        resolve_inventory_aliases(loaded)
        loaded.has_resolved_aliases = True


def _route_overrides(data: dict[str, Any]) -> dict[str, Any]:
    """Return the host's data, with the command line's settings applied to the site that it names."""
    if get_site_option() is None:
        return data
    raw_values = command_line.get_raw_cli_data()
    overrides = {
        key: schema.restore_raw_text(key, value, raw_values) if key in schema.VALIDATORS else value
        for key, value in inventory.get_override_data().items()  # type: ignore[no-untyped-call]
    }
    return further_sites.route_overrides(data, overrides, _read_inventory_data())


def _read_inventory_data() -> dict[str, Any]:
    """Return the host's data from the inventory and group_data. pyinfra has no types for these."""
    return {
        **inventory.get_data(),  # type: ignore[no-untyped-call]
        **inventory.get_groups_data(host.groups),  # type: ignore[no-untyped-call]
        **inventory.get_host_data(host.name),
    }


def get_command_line_data() -> dict[str, Any]:
    """Return the values of ``--data``."""
    return dict(inventory.get_override_data())  # type: ignore[no-untyped-call]  # pyinfra has no types for it


def get_site_option() -> object:
    """Return the value of ``--data site=``, or None."""
    return get_command_line_data().get("site")


def get_site_settings() -> schema.Settings:
    """Return the settings of the site that the run names; stop the run if there are several and it names none."""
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


def get_cluster_hosts() -> list[Host]:
    """Return the cluster's hosts in inventory order, from the group named by ``nodes_group``."""
    name = get_settings().nodes_group
    hosts = list(inventory.get_group(name, []))
    if not hosts:
        raise PyinfraError(
            f"the inventory has no group {name!r} with the cluster's machines: add it, or set nodes_group to its name"
        )
    return hosts


def get_run_hosts() -> list[Host]:
    """Return the cluster's hosts without those that :func:`exclude_unreachable_nodes` has left out."""
    return [node for node in get_cluster_hosts() if node.name not in get_run_plan().absent_nodes]


def list_unreachable_nodes() -> list[str]:
    """Return the nodes to which pyinfra has no connection, or which ``--limit`` leaves out."""
    active = set(inventory.get_active_hosts())
    return [node.name for node in get_cluster_hosts() if node not in active or not state.is_host_in_limit(node)]


def exclude_unreachable_nodes() -> tuple[str, ...]:
    """Let this run go on without the unreachable nodes, and return their names.

    Call it before :func:`start_run`, and check that the remaining nodes may act alone.
    """
    absent = tuple(list_unreachable_nodes())
    exclude_nodes(*absent)
    return absent


def exclude_nodes(*names: str) -> None:
    """Let this run go on without these nodes, whether or not they are reachable. Call it before :func:`start_run`."""
    get_run_plan().absent_nodes = names
    state.failed_hosts -= {inventory.get_host(name) for name in names}  # or pyinfra would exit with an error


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
    names = {*get_new_node_names(), *new}
    for node in get_cluster_hosts():
        cast("Any", node).is_new = node.name in names


def can_change_membership() -> bool:
    """Return True if this run may add or remove cluster nodes (tasks/nodes.py, tasks/replace.py)."""
    return any(hasattr(node, "is_new") for node in get_cluster_hosts())


def get_new_node_names() -> tuple[str, ...]:
    """Return the names of the nodes whose machines this run adds to the cluster."""
    return tuple(node.name for node in get_cluster_hosts() if getattr(node, "is_new", False))


def is_new_node() -> bool:
    return host.name in get_new_node_names()


def iterate_node_turns(names: Iterable[str]) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Yield each node name with an ``_if`` condition that is true only on that node.

    Use it for an operation that must run on one node at a time.
    """
    for name in host.loop(names):  # type: ignore[no-untyped-call]
        yield name, partial(lambda name: bool(host.name == name), name)


@dataclass
class RunPlan:
    """The tasks of this run that other tasks adapt to. Each sets its flag while the run is prepared."""

    restores_site: bool = False  # tasks/restore.py brings the site and its code
    restored_site: object = None  # the option site of that task
    restore_points: dict[tuple[str, object], str] = field(default_factory=dict)  # announced, by site and request
    includes_apache_step: bool = False
    includes_cluster_step: bool = False
    includes_vip_step: bool = False
    absent_nodes: tuple[str, ...] = ()  # the nodes that are down, in a task that works without them
    keeps_programs: bool = False  # the nodes' programs are newer than this package
    deployment: Any = None  # the state of webha.deployment.run


def get_run_plan() -> RunPlan:
    """Return the plan that all hosts of this run share."""
    first_host: Any = get_cluster_hosts()[0]
    if not hasattr(first_host, "run_plan"):
        first_host.run_plan = RunPlan()
    return cast("RunPlan", first_host.run_plan)


def is_restore_run() -> bool:
    """Return True if tasks/restore.py precedes this deploy file, restoring the site and its code."""
    return get_run_plan().restores_site


def is_command_run() -> bool:
    """Return True if this run only has tasks that must not reconfigure the cluster. A full restore is a deploy."""
    scope = find_scope(command_line.get_deploy_files())
    return scope is not None and not scope.reconfigures and not is_restore_run()


def require_control_host() -> None:
    """Raise PyinfraError if the run has no control machine, whose steps would be skipped silently."""
    active = set(inventory.get_active_hosts())
    if not any(control_host in active and state.is_host_in_limit(control_host) for control_host in get_control_hosts()):
        raise PyinfraError(
            "this step runs on the control machine, but the inventory has none: put @local into the group "
            f"{get_settings().control_group!r} (inventory.py shows how){format_limit_advice()}"
        )


def load_inventory_nodes() -> tuple[Node, ...]:
    """Return the nodes in inventory order; raise PyinfraError if they cannot form a cluster."""
    data = get_settings()
    cluster_nodes = tuple(
        Node(
            node.name,
            str(node.data.get("address") or node.data.get("ssh_hostname") or node.name),
            f"{node.name}.{data.domain}",
        )
        for node in get_cluster_hosts()
    )
    errors = find_inventory_problems(cluster_nodes, data.vip, int(data.vip_netmask), data.vip_interface)
    if data.further_sites and not errors:
        own_names = {name.lower() for name in list_site_hostnames(cluster_nodes, "", None, "")}
        errors = [
            f"the site {site.name} has the name {name}, which leads to a node and so to the first site: choose another"
            for site in data.sites[1:]
            for name in sorted(own_names.intersection(site.hosts.lower().split()))
        ]
    if errors:
        raise PyinfraError("; ".join(errors))
    return cluster_nodes


_UNSUPPORTED_OPTIONS = {  # pyinfra command-line option to the reason why it is rejected
    "--no-wait": (
        "since each step must end on all nodes before the next begins, so that only one database restarts at a time"
    ),
    "--serial": "since a step may wait for nodes that --serial would reach only later",
}


def validate_values() -> None:
    """Raise PyinfraError for a setting that has the wrong type or is out of range."""
    _resolve_aliases()
    host_data = _route_overrides(host.data.dict())  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    if errors := schema.find_invalid_value_problems(host_data, command_line.get_raw_cli_data()):
        refuse_run(*errors)


def validate_settings() -> None:
    """Raise PyinfraError for misspelt or invalid settings, and for ``--no-wait`` or ``--serial``."""
    _resolve_aliases()
    # pyinfra has no types for these.
    host_data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]
    override_data: dict[str, Any] = inventory.get_override_data()  # type: ignore[no-untyped-call]
    inventory_data = _read_inventory_data()
    inputs = (sys.argv, host_data, override_data, inventory_data)
    if _validated_inputs.get(host.name) == inputs:  # every task calls this, so skip inputs that already passed
        return
    errors = schema.find_unknown_key_problems(override_data, inventory_data) + schema.find_invalid_value_problems(
        _route_overrides(host_data), command_line.get_raw_cli_data()
    )
    errors = errors or conflicts.find_setting_conflicts(get_settings())
    if not errors and (site := get_site_option()) is not None and override_data.keys() & set(SITE_KEYS):
        call_or_abort(partial(get_settings().select_sites, allow_all=True), site)  # or they would reach the first site
    errors += [
        f"{option} is not supported: run without it, {reason}"
        for option, reason in _UNSUPPORTED_OPTIONS.items()
        if option in sys.argv
    ]
    if errors:
        refuse_run(*errors)
    _validated_inputs[host.name] = (list(sys.argv), *inputs[1:])


def start_run() -> tuple[Node, ...]:
    """Validate the run, install this package's hooks in pyinfra, and return the nodes in inventory order.

    The hooks take the cluster lock while the run executes, cache facts and report progress. Every task calls this;
    further calls only validate again. To get only the nodes, call :func:`load_inventory_nodes`.

    Raises PyinfraError if the run does not reach every node (``--limit``, or a host that did not answer), because no
    decision may be based on a partial view of the cluster. Also raises it while another run holds the lock
    (:mod:`webha.run.deploy_lock`).
    """
    validate_settings()
    cluster_nodes = load_inventory_nodes()
    hosts = get_run_hosts()
    unreachable = [name for name in list_unreachable_nodes() if name not in get_run_plan().absent_nodes]
    if unreachable and state.limit_hosts is not None:
        raise PyinfraError(f"This run leaves out {', '.join(unreachable)}. A run needs every node: run without --limit")
    if evicted := evicted_node.left_out.intersection(unreachable):
        raise evicted_node.build_refusal(min(evicted))
    if unreachable:
        raise PyinfraError(
            f"Cannot reach {', '.join(unreachable)}. A run needs every node. "
            "Check the machine, its address and key in inventory.py"
        )
    connection.detect_dead_node(connection.get_ssh_transport(host.connector))
    _abort_run_on_node_failure(hosts)
    progress.start_progress_reports(state)
    failure.install_error_recorder(state)
    fact_cache.install_cache(hosts)
    deploy_lock.require_cluster_lock(hosts)
    prefetch.enable_prefetch(state, hosts)
    return cluster_nodes


def _abort_run_on_node_failure(hosts: list[Host]) -> None:
    """Make a failing node stop the whole run, even if config.py does not set FAIL_PERCENT = 0.

    pyinfra reverts configuration changes made by a deploy file, and would continue without the node. Without -y it asks
    first (pyinfra_cli/cli.py, _set_fail_prompts), but Enter, the key that started the run, would mean yes.
    """

    def fail_whole_run(fail: Callable[..., None], failed: set[Host], activated_count: int | None = None) -> None:
        if failed & set(hosts):
            state.config.FAIL_PERCENT, state.should_raise_failed_hosts = 0, None
        fail(failed, activated_count)

    pyinfra_patches.FAIL_HOSTS.wrap(fail_whole_run, state)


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


def call_or_abort(function: Callable[..., T], *arguments: Any) -> T:
    """Return ``function(*arguments)``; if it raises ValueError, stop the run before any change."""
    try:
        return function(*arguments)
    except ValueError as error:
        raise PyinfraError(str(error)) from error
