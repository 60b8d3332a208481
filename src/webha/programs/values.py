"""The settings file that the programs on a node read, generated from the settings of this run."""

import json
from collections.abc import Iterable
from dataclasses import replace
from importlib import import_module
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground.inventory import Node
from webha.ground.manifest import MANAGED_HEADER, NODE_ARCHIVE, NODE_VALUES_FILE
from webha.machine.operations import File, managed_files
from webha.programs.archive import build_zipapp
from webha.programs.facts import ProgramValues
from webha.programs.node_values import build_node_values
from webha.run import arguments, context
from webha_node import PROGRAMS
from webha_node.system.hints import TaskHint
from webha_node.values import select_valid_values, validate_values

_FIELDS_BY_SETTING = {"backup_limit": "limit", "backup_keep": "keep", "backup_max_age": "point_age"}
_BACKUP_SWITCHES = ("point_age", "log_days")  # 0 while backups or binary logs are off


def install_programs(step: str, nodes: Iterable[Node]) -> None:
    managed_files(name=f"{step}: programs on the nodes", files=build_program_files(nodes))


def build_program_files(nodes: Iterable[Node]) -> list[File]:
    """Return the files that the node programs need: the zipapp and this node's settings file.

    Every step that installs a program uploads both files in full, so that each step can run on its own. A command
    other than a deploy keeps the deployed settings, and only adds those that a newer version needs.
    """
    if context.get_run().keeps_programs:
        return []
    content: dict[str, Any] = {"": f"{MANAGED_HEADER}: the values of its programs on this node"}
    deployed = _read_values_to_keep()
    settings = context.get_settings()
    has_acme = settings.https == "acme"
    is_enabled = {"backup": settings.repository is not None, "acme": has_acme, "acme-renewal": has_acme}
    is_enabled["copy"] = settings.further_sites is not None or is_enabled["backup"]  # it also runs a replacing import
    for program, values in _build_values({node.name: node.address for node in nodes}).items():
        if is_enabled.get(program, True) or program in deployed:
            content[program] = vars(values) | select_valid_values(type(values), deployed.get(program, {}))
            context.call_or_abort(validate_values, type(values), content[program], f"the nodes' values: {program}")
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
    if "backup.py" not in arguments.get_deploy_files():
        return False
    if field in _BACKUP_SWITCHES and not deployed_value:
        return True
    return field in map(_FIELDS_BY_SETTING.get, arguments.get_raw_cli_data())


def _build_values(addresses: dict[str, str]) -> dict[str, object]:
    """Return the ``Values`` of each program, by the program's name."""
    settings = context.get_settings()
    all_values = build_node_values(host.name, addresses, settings, context.get_failover_timers())
    values_by_class = {type(values): values for values in all_values}
    by_program: dict[str, Any] = {name: values_by_class[import_module(PROGRAMS[name]).Values] for name in PROGRAMS}
    by_program["site"] = replace(by_program["site"], vip=settings.site_address)  # it uses this only as a host name
    return by_program
