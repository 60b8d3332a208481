"""A folder's inventory and settings as one flat mapping, in which each value can be compared and has a history.

A path is a setting's name, ``further_sites/SITE/SETTING``, or ``nodes/NODE/FIELD``. A setting that has its default has
no path.
"""

import json
from collections.abc import Iterable, Mapping
from fnmatch import fnmatchcase
from hashlib import sha256
from pathlib import Path
from typing import Any

from webha.deployment.redaction import hide_secrets
from webha.settings.declaration import Setting, Trait
from webha.settings.retired import RETIRED_SETTINGS
from webha.settings.schema import VALIDATORS, Settings
from webha.settings.tables import CONTROL_KEYS, DECLARATIONS, FILE_KEYS, INVENTORY_FIELDS, has_trait
from webha_node.system.sites import FIRST_SITE

Values = Mapping[str, Any]

SITES, NODES = "further_sites", "nodes"
DEFAULT_DIGEST = "default"
# A digest covers the setting's name. Those in stored records must stay valid when a setting is renamed.
_DIGEST_NAMES = {retired.new_name: key for key, retired in RETIRED_SETTINGS.items() if retired.new_name}


def get_key(path: str) -> str:
    return path.rpartition("/")[2]


def get_declaration(path: str) -> Setting:
    """Return the declaration of a path's setting or field. One that only a later version knows has no steps."""
    return DECLARATIONS.get(get_key(path)) or INVENTORY_FIELDS.get(get_key(path), Setting(""))


def get_site(path: str) -> str:
    """Return the name of the further site that a path belongs to, or else the first site's."""
    return path.split("/")[1] if path.startswith(f"{SITES}/") else FIRST_SITE


def build_site_path(site: str, key: str) -> str:
    return key if site == FIRST_SITE else f"{SITES}/{site}/{key}"


def has_key(path: str, patterns: Iterable[str]) -> bool:
    """Return True if the path's setting or field matches one of the shell patterns."""
    return any(fnmatchcase(get_key(path), pattern) for pattern in patterns)


def collect_values(settings_by_node: Mapping[str, Settings], data_by_node: Mapping[str, Values]) -> dict[str, Any]:
    """Return the values of a folder. ``data_by_node`` holds each node's data from the inventory."""
    values: dict[str, Any] = {}
    for node, data in data_by_node.items():
        ssh_host = data.get("ssh_hostname") or node
        address = data.get("address") or ssh_host
        values[f"{NODES}/{node}/address"] = address
        if ssh_host != address:
            values[f"{NODES}/{node}/ssh_hostname"] = ssh_host
        if data.get("ssh_port"):
            values[f"{NODES}/{node}/ssh_port"] = int(data["ssh_port"])
    for key in VALIDATORS:
        if key != SITES and not has_trait(key, Trait.GROUP):
            values |= _collect_setting(key, settings_by_node)
    further_sites = next(iter(settings_by_node.values())).further_sites
    if further_sites is not None:
        values[SITES] = {}
        for site, entry in further_sites.items():
            values |= {build_site_path(site, key): value for key, value in entry.items()}
    return {path: _convert_value(path, value) for path, value in values.items()}


def _collect_setting(key: str, settings_by_node: Mapping[str, Settings]) -> dict[str, Any]:
    given = {f"{NODES}/{node}/{key}": settings.get_given_value(key) for node, settings in settings_by_node.items()}
    first = next(iter(given.values()))
    if all(value == first for value in given.values()):
        given = {key: first}
    return {path: value for path, value in given.items() if value != getattr(Settings, key)}


def _convert_value(path: str, value: Any) -> Any:
    if has_key(path, FILE_KEYS) and value is not None:
        try:
            return Path(value).expanduser().read_bytes().decode(errors="surrogateescape")
        except OSError, RuntimeError:  # the step that needs the file reports this
            return ""
    plain = json.loads(json.dumps(value, default=lambda item: dict(item) if isinstance(item, Mapping) else str(item)))
    return hide_secrets(get_key(path), plain) if has_key(path, CONTROL_KEYS) else plain


def group_values(values: Values, group: str) -> dict[str, dict[str, Any]]:
    """Return the values of each further site, or of each node."""
    entries: dict[str, dict[str, Any]] = {}
    for path, value in values.items():
        if path.startswith(f"{group}/"):
            entries.setdefault(path.split("/")[1], {})[get_key(path)] = value
    return entries


def build_settings_data(values: Values) -> dict[str, Any]:
    """Return the values that all nodes share, as group_data has them."""
    data = {path: value for path, value in values.items() if "/" not in path}
    if SITES in data:
        data[SITES] = group_values(values, SITES)
    return data


def list_differences(first: Values, second: Values) -> list[str]:
    return [path for path in {**first, **second} if compute_digest(first, path) != compute_digest(second, path)]


def replace_values(values: Values, source: Values, paths: list[str]) -> dict[str, Any]:
    """Return ``values`` with the ``paths`` as they are in ``source``, and in the order of ``source``."""
    result = {}
    for path in {**source, **values}:
        origin = source if path in paths else values
        if path in origin:
            result[path] = origin[path]
    return result


def compute_digest(values: Values, path: str) -> str:
    """Return a short checksum by which a value is recognised later."""
    if path not in values:
        return DEFAULT_DIGEST
    key = get_key(path)
    name = path.removesuffix(key) + _DIGEST_NAMES.get(key, key)
    return sha256(json.dumps([name, values[path]], sort_keys=True).encode()).hexdigest()[:12]


def get_public_value(values: Values, path: str) -> Any:
    """Return a value without its secrets. Of a file, only the size and a checksum are public."""
    value = values[path]
    if has_key(path, FILE_KEYS) and isinstance(value, str):
        if not value:
            return "an empty or missing file"
        return f"a file of {len(value)} characters, checksum {compute_digest(values, path)}"
    return hide_secrets(get_key(path), value)


def format_value(values: Values, path: str) -> str:
    return repr(get_public_value(values, path)) if path in values else "the default"
