"""The settings file that the programs on a node read, generated from the settings of this run."""

import json
from collections.abc import Iterable
from dataclasses import fields
from importlib import import_module
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.firewall.state import RULES_FILE
from webha.gluster.state import get_mount_unit_name
from webha.ground.inventory import Node
from webha.ground.manifest import MANAGED_HEADER, NODE_ARCHIVE, NODE_VALUES_FILE
from webha.machine.operations import File
from webha.programs.archive import build_zipapp
from webha.programs.facts import ProgramValues
from webha.run import command_line, context
from webha_node import PROGRAMS
from webha_node.system.hints import TaskHint
from webha_node.values import select_valid_values, validate_values

_FIELDS_BY_SETTING = {"backup_limit": "limit", "backup_keep": "keep", "backup_max_age": "point_age"}
_BACKUP_SWITCHES = ("point_age", "log_days")  # 0 while backups or binary logs are off


def build_program_files(nodes: Iterable[Node]) -> list[File]:
    """Return the files that the node programs need: the zipapp and this node's settings file.

    Every step that installs a program uploads both files in full, so that each step can run on its own. A command
    other than a deploy keeps the deployed settings, and only adds those that a newer version needs.
    """
    if context.get_run_plan().keeps_programs:
        return []
    content: dict[str, Any] = {"": f"{MANAGED_HEADER}: the values of its programs on this node"}
    all_values = _collect_program_values({node.name: node.address for node in nodes})
    deployed = _read_values_to_keep()
    settings = context.get_settings()
    has_acme = settings.https == "acme"
    is_enabled = {"backup": settings.backup_target is not None, "acme": has_acme, "acme-renewal": has_acme}
    is_enabled["copy"] = settings.has_site_accounts
    for program, module in PROGRAMS.items():
        if is_enabled.get(program, True) or program in deployed:
            values_class = import_module(module).Values
            program_values = {
                field.name: all_values.get(f"{program} {field.name}", all_values.get(field.name))
                for field in fields(values_class)
            }
            program_values |= select_valid_values(values_class, deployed.get(program, {}))
            content[program] = vars(
                context.call_or_abort(validate_values, values_class, program_values, f"the nodes' values: {program}")
            )
    text = json.dumps(content, indent=1, ensure_ascii=True)
    return [File(NODE_VALUES_FILE, f"{text}\n"), File(NODE_ARCHIVE, build_zipapp())]


def _read_values_to_keep() -> dict[str, dict[str, Any]]:
    """Return the deployed values that this run must not change, by program."""
    if not context.is_command_run():
        return {}
    deployed = host.get_fact(ProgramValues)
    if deployed is None:
        raise PyinfraError(f"cannot read {NODE_VALUES_FILE} on {host.name}: run {TaskHint('status')}")
    return {
        program: {name: value for name, value in values.items() if not _is_set_by_backup_task(name, value)}
        for program, values in deployed.items()
    }


def _is_set_by_backup_task(field: str, deployed_value: object) -> bool:
    """Return True if this run is tasks/backup.py, and it turns the value on or has it on its command line."""
    if "backup.py" not in command_line.get_deploy_files():
        return False
    if field in _BACKUP_SWITCHES and not deployed_value:
        return True
    return field in map(_FIELDS_BY_SETTING.get, command_line.get_raw_cli_data())


def _collect_program_values(addresses: dict[str, str]) -> dict[str, Any]:
    """Return all settings, keyed by their field names in the programs' ``Values`` classes.

    If two programs use the same field name for different values, the key is prefixed with the program's name.
    """
    settings, timers = context.get_settings(), context.get_failover_timers()
    site = settings.site
    return {
        "name": host.name,
        "nodes": addresses,
        "ready nodes": len(addresses),
        "peers": addresses,
        "evicts": int(settings.evict_slow_node),
        "cluster": settings.cluster_name,
        "vip": settings.active_address,
        "site vip": settings.site_address,  # the site program uses it only as a host name
        "vip6": settings.vip6,
        "interface": settings.vip_interface,
        "gateway": settings.vip_gateway,
        "active_port": settings.active_url_port or 0,
        "grace": 0 if settings.vip else settings.balancer_grace_seconds,
        "acme": int(settings.https == "acme"),
        "fencing": int(settings.is_fencing_enabled),
        "names": " ".join(settings.all_dns_names),
        "addresses": " ".join(filter(None, (settings.active_address, settings.vip6, settings.floating_ip))),
        "directory": settings.acme_directory,
        "volume": settings.gluster_volume,
        "brick": settings.gluster_brick,
        "root": settings.volume_mount,
        "site root": site.root,
        "console root": site.root,
        "release root": site.root,
        "unit": get_mount_unit_name(settings.volume_mount),
        "site": settings.server_name,
        "hosts": site.hosts,
        "https": int(settings.https != "off"),
        "page": int(settings.status_page),
        "health_port": int(settings.health_port),
        "rules": RULES_FILE,
        "database": site.database,
        "user": site.user,
        "detection": timers.detection,
        "window": max(10.0, 3 * timers.detection),
        "confirm": _compute_confirm_seconds(len(addresses), timers.corosync_token),
        "guard patience": timers.guard_patience,
        "ready patience": timers.ready_patience,
        "hang_timeout": timers.ready_hang_timeout,
        "interval": timers.ready_interval,
        "point_age": settings.backup_max_age if settings.backup_target is not None else 0,
        "limit": settings.backup_limit,
        "log_days": settings.galera_binlog_days if settings.galera_binlog else 0,
        "keep": {period: str(number) for period, number in settings.backup_keep.items()},
    }


def _compute_confirm_seconds(node_count: int, token_ms: int) -> float:
    """Return how many seconds a node must stay lost before ``webha_node.failover.reaper`` reports it.

    In a cluster of three, the minority is a single node, which does not wait for another node's Corosync token.
    """
    return 0.15 if node_count <= 3 else round(0.3 * token_ms / 1000, 2)  # noqa: PLR2004  # the smallest cluster
