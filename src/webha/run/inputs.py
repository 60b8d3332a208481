"""The settings and the inventory of the current run, and their checks. Tasks use them through ``context``."""

import os
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.context import ctx_host, host, inventory

from webha.ground.inventory import Node, find_inventory_problems, list_site_hostnames
from webha.run.arguments import STATUS_TASK_FILE, get_deploy_files, get_raw_cli_data
from webha.run.current import get_run
from webha.run.outcome import list_nodes
from webha.run.refusal import RunRefusedError, refuse_run
from webha.settings import conflicts, further_sites, schema
from webha.settings.tables import SITE_KEYS

_IMPORT_TASK_FILE = "import_site.py"
_UNSUPPORTED_OPTIONS = {  # pyinfra command-line option to the reason why it is rejected
    "--no-wait": (
        "since each step must end on all nodes before the next begins, so that only one database restarts at a time"
    ),
    "--serial": "since a step may wait for nodes that --serial would reach only later",
}


class _SettingsCache(dict[str, tuple[dict[str, Any], schema.Settings]]):
    """Each host's data, and the settings that were parsed from it."""


class _ValidatedInputs(dict[str, object]):
    """Each host's command line and data that have passed validation."""


def get_settings() -> schema.Settings:
    """Return the current host's settings; invalid ones are rejected by :func:`validate_settings`."""
    data, cache = _read_host_data(), get_run().get_part(_SettingsCache)
    if host.name not in cache or cache[host.name][0] != data:
        cache[host.name] = data, schema.Settings(_route_overrides(data), get_raw_cli_data())
    return cache[host.name][1]


def _read_host_data() -> dict[str, Any]:
    data: dict[str, Any] = host.data.dict()  # type: ignore[no-untyped-call]  # pyinfra has no types for it
    return data | get_run().deployed_settings.get(host.name, {})


def _route_overrides(data: dict[str, Any]) -> dict[str, Any]:
    """Return the host's data, with the command line's settings applied to the site that it names."""
    if get_site_option() is None:
        return data
    raw_values = get_raw_cli_data()
    overrides = {
        key: schema.restore_raw_text(key, value, raw_values) if key in schema.VALIDATORS else value
        for key, value in get_command_line_data().items()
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
    """Return the cluster's hosts without those that the run leaves out."""
    return [node for node in get_cluster_hosts() if node.name not in get_run().absent_nodes]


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


def validate_settings() -> None:
    """Raise PyinfraError for misspelt or invalid settings, and for ``--no-wait`` or ``--serial``."""
    host_data, override_data, inventory_data = _read_host_data(), get_command_line_data(), _read_inventory_data()
    validated = get_run().get_part(_ValidatedInputs)
    inputs = (sys.argv, host_data, override_data, inventory_data)
    if validated.get(host.name) == inputs:  # every task calls this, so skip inputs that already passed
        return
    errors = schema.find_unknown_key_problems(override_data, inventory_data) + schema.find_invalid_value_problems(
        _route_overrides(host_data), get_raw_cli_data()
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
    validated[host.name] = (list(sys.argv), *inputs[1:])


def validate_all_nodes(state: State) -> None:
    """Check the settings and the inventory before any node is contacted."""
    nodes = list_nodes(state)
    if not nodes:
        raise RunRefusedError(
            "nothing was changed, because the inventory has no nodes: list the machines in its group nodes "
            "(docs/install.md)"
        )
    for node in nodes:
        with ctx_host.use(node):
            if get_deploy_files() != [STATUS_TASK_FILE]:  # the status accepts misspelt keys and --serial
                validate_settings()
            elif errors := schema.find_invalid_value_problems(_route_overrides(_read_host_data()), get_raw_cli_data()):
                refuse_run(*errors)
            load_inventory_nodes()
            if get_deploy_files() == [_IMPORT_TASK_FILE]:
                _require_import_files(get_settings())


def _require_import_files(data: schema.Settings) -> None:
    paths = [str(path) for path in (data.database, data.files, data.private) if path]
    if missing := [path for path in paths if not os.path.exists(os.path.expanduser(path))]:  # noqa: PTH110, PTH111 (Path raises errors for odd names)
        refuse_run(*(f"{path}: no such file or folder on this machine" for path in dict.fromkeys(missing)))


def call_or_abort[T](function: Callable[..., T], *arguments: Any) -> T:
    """Return ``function(*arguments)``; if it raises ValueError, stop the run before any change."""
    try:
        return function(*arguments)
    except ValueError as error:
        raise PyinfraError(str(error)) from error
