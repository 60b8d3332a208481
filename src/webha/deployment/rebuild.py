"""Rebuild a cluster's folder from its record.

The record comes from a node or a backup, and so is not trusted. Every value is validated and written as a literal, and
no file name is taken from it.
"""

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from webha.deployment import values as flat
from webha.deployment.decisions import describe_outdated_package
from webha.deployment.record import Record
from webha.deployment.redaction import HIDDEN, has_hidden_part
from webha.deployment.values import Values
from webha.ground.inventory import Node, find_inventory_problems
from webha.ground.version import get_package_version
from webha.secrets import credentials, keys, mail
from webha.settings import folder
from webha.settings.declaration import Trait
from webha.settings.folder import InventoryEntry
from webha.settings.schema import VALIDATORS, Settings, find_invalid_value_problems
from webha.settings.tables import (
    CONTROL_KEYS,
    DECLARATIONS,
    FILE_KEYS,
    INVENTORY_FIELDS,
    SITE_KEYS,
    SOURCE_KEYS,
    has_trait,
    list_keys,
)

_DESTINATION_KEYS = (*INVENTORY_FIELDS, *list_keys(Trait.DESTINATION | Trait.WEBHOOK))


@dataclass(frozen=True)
class FolderPlan:
    """The content of a new folder, and what its user must still do."""

    values: Values
    files: Mapping[str, str]  # the owner's rule files, by their path in the folder
    tasks: Sequence[str]

    @property
    def settings(self) -> Settings:
        return Settings(flat.build_settings_data(self.values))

    @property
    def nodes(self) -> list[InventoryEntry]:
        entries = []
        for name, data in flat.group_values(self.values, flat.NODES).items():
            settings = tuple((key, value) for key, value in data.items() if key in VALIDATORS)
            entries.append(
                InventoryEntry(name, data["address"], data.get("ssh_hostname"), data.get("ssh_port"), settings)
            )
        return entries


def plan_folder(record: Record, overrides: Values, new_nodes: Sequence[InventoryEntry] = ()) -> FolderPlan:
    """Return the folder for a record, with ``new_nodes`` in place of the lost ones. Raises ValueError."""
    if problem := describe_outdated_package(get_package_version(), [record.version]):
        raise ValueError(problem)
    values: dict[str, Any] = {}
    files, tasks = {}, []
    for path, value in {**record.values, **overrides}.items():
        _require_known_path(path)
        if new_nodes and (path.startswith(f"{flat.NODES}/") or has_trait(path, Trait.HARDWARE)):
            if not flat.has_key(path, INVENTORY_FIELDS):
                tasks.append(
                    f"{path} is left out. For the lost machines, it was {flat.format_value(record.values, path)}."
                )
        elif flat.has_key(path, FILE_KEYS) and isinstance(value, str):
            values[path] = DECLARATIONS[flat.get_key(path)].file.format(f"-{path.split('/')[1]}" if "/" in path else "")
            files[values[path]] = value
        elif not has_hidden_part(value):
            values[path] = value
        elif flat.has_key(path, CONTROL_KEYS):
            values[path] = value
            tasks.append(f"Replace {HIDDEN} in {path} with the secret, which was never stored.")
        else:
            if isinstance(value, dict):
                values[path] = {name: item for name, item in value.items() if not has_hidden_part(item)}
            tasks.append(f"Set {path} again, because its secret is not in the record. It was {value!r}.")
    plan = FolderPlan(_collect_node_values(new_nodes) | values, files, tasks)
    _require_valid_plan(plan)
    return plan


def _collect_node_values(nodes: Sequence[InventoryEntry]) -> dict[str, Any]:
    values: dict[str, Any] = {}
    for node in nodes:
        fields = zip(INVENTORY_FIELDS, (node.address, node.ssh_host, node.ssh_port), strict=True)
        values |= {f"{flat.NODES}/{node.name}/{field}": value for field, value in fields if value}
    return values


def _require_known_path(path: str) -> None:
    match = re.fullmatch(r"(?:(\w+)/\w[\w.-]*/)?(\w+)", path, re.ASCII)
    keys_by_group = {
        None: VALIDATORS,
        flat.SITES: SITE_KEYS,
        flat.NODES: (*INVENTORY_FIELDS, *VALIDATORS),
    }
    if match is None or match[2] not in keys_by_group.get(match[1], ()):
        raise ValueError(f"the record has the unknown setting {path!r}: install a later version of pyinfra-webha")


def _require_valid_plan(plan: FolderPlan) -> None:
    problems = find_invalid_value_problems(flat.build_settings_data(plan.values))
    nodes = []
    for name, data in flat.group_values(plan.values, flat.NODES).items():
        nodes.append(Node(name, str(data.get("address")), name))
        problems += find_invalid_value_problems(data)
        login = f"{data.get('ssh_hostname', name)} {data.get('ssh_port', 22)!r}"
        if not re.fullmatch(r"[\w:][\w.:-]* \d+", login, re.ASCII):
            problems.append(f"{name}: {login!r} is not a host name and a port")
    problems += find_inventory_problems(tuple(nodes), None, int(Settings.vip_netmask))
    if problems:
        raise ValueError(f"the record is damaged: {'; '.join(problems)}. Try another node, or use webha init")


def describe_plan(plan: FolderPlan) -> list[str]:
    """Return the values for the user to confirm. Those that need the most care come last."""
    groups: dict[str, list[str]] = {
        "Settings:": [],
        "Hosts and URLs that this machine or the nodes will contact:": [],
        "Commands that will run, and code and files that this machine will read:": [],
    }
    settings, destinations, local = groups.values()
    for path, value in plan.values.items():
        if flat.has_key(path, CONTROL_KEYS):  # shown in full, or a command could hide behind a made-up secret
            local.append(f"    {path} = {value!r}")
        elif flat.has_key(path, FILE_KEYS):
            settings.append(f"    {path} = {value!r}")
        elif path != flat.SITES:
            group = destinations if flat.has_key(path, _DESTINATION_KEYS) else settings
            group.append(f"    {path} = {flat.format_value(plan.values, path)}")
    return [line for heading, lines in groups.items() if lines for line in (heading, *lines)]


def use_fetched_certificate(plan: FolderPlan) -> FolderPlan:
    """Return the plan with the owner's certificate and key as they were read from a node."""
    paths = dict.fromkeys(("https_certificate", "https_key"), str(keys.SECRETS_DIR / keys.OWN_SITE_FILE))
    return replace(plan, values={**plan.values, **paths})


def write_folder(plan: FolderPlan, ssh_user: str | None) -> None:
    """Write the folder into the working directory. Raises OSError, and overwrites nothing."""
    for name in plan.files:
        if Path(name).exists():
            raise FileExistsError(f"{Path(name).absolute()} exists already: name a new folder")
    defaults = {key: getattr(Settings, key) for key in folder.INITIAL_SETTINGS}
    folder.create_project_folder(Path(), plan.nodes, ssh_user, defaults | flat.build_settings_data(plan.values))
    for name in ("inventory.py", "group_data/all.py"):  # a setting such as alert_url may hold a secret
        Path(name).chmod(0o600)
    for name, text in plan.files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).touch(mode=0o600)
        Path(name).write_bytes(text.encode(errors="surrogateescape"))


def list_remaining_tasks(plan: FolderPlan) -> list[str]:
    """Return what the user must still supply or correct, once the folder and its secrets are written."""
    settings, tasks = plan.settings, list(plan.tasks)
    for path, value in plan.values.items():
        is_local_path = has_trait(flat.get_key(path), Trait.LOCAL_PATH) and isinstance(value, str) and ":" not in value
        if is_local_path and not os.path.exists(os.path.expanduser(value)):  # noqa: PTH110, PTH111 (they never raise)
            advice = " Only an update needs it, and webha export downloads the running code."
            tasks.append(
                f"{path} names {value!r}, which is not on this machine.{advice * flat.has_key(path, SOURCE_KEYS)}"
            )
    nodes = tuple(Node(node.name, node.address, node.name) for node in plan.nodes)
    problems = find_inventory_problems(nodes, settings.vip, int(settings.vip_netmask), settings.vip_interface)
    tasks += [f"Correct group_data/all.py: {problem}." for problem in problems]
    if settings.site_mail_user and not credentials.find_secret(mail.PASSWORD_NAME):
        tasks.append(f"Write the mail account's password into secrets/{mail.PASSWORD_NAME}.")
    if settings.alert_mail_user and not credentials.find_secret(mail.ALERT_PASSWORD_NAME):
        tasks.append(f"Write the password of alert_mail_user into secrets/{mail.ALERT_PASSWORD_NAME}.")
    if settings.openstack_cloud:
        tasks.append(f"Supply the credentials of the OpenStack cloud {settings.openstack_cloud!r}.")
    return tasks
