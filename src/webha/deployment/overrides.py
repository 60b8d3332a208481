"""Read the folder's values from pyinfra's hosts, and put deployed values in their place for one run."""

from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pyinfra.context import ctx_host

from webha.deployment import values as flat
from webha.deployment.values import Values
from webha.run import context
from webha.settings import further_sites
from webha.settings.schema import VALIDATORS, Settings
from webha.settings.tables import FILE_KEYS, INVENTORY_FIELDS, SITE_KEYS


def read_folder_values() -> dict[str, Any]:
    """Return the inventory and the settings of this run, including those on the command line."""
    settings, data = {}, {}
    for node in context.get_cluster_hosts():
        with ctx_host.use(node):
            settings[node.name] = context.get_settings()
        data[node.name] = {field: node.data.get(field) for field in INVENTORY_FIELDS}
    return flat.collect_values(settings, data)


def list_given_paths() -> list[str]:
    """Return the paths of the settings on the command line."""
    site, paths = context.get_site_option(), []
    for key in context.get_command_line_data():
        if key in SITE_KEYS and site not in (None, further_sites.ALL_SITES):
            paths.append(flat.build_site_path(str(site), key))
        else:
            paths += [key, *(f"{flat.NODES}/{node.name}/{key}" for node in context.get_cluster_hosts())]
    return paths


def use_values(values: Values, paths: list[str]) -> None:
    """Make the settings with these ``paths`` as they are in ``values``, on all nodes and for the rest of the run."""
    paths = [path for path in paths if _is_usable(path, values)]
    site_paths = [path for path in paths if path.partition("/")[0] == flat.SITES]
    keys = {flat.get_key(path) for path in paths if path not in site_paths} & VALIDATORS.keys()
    sites = _build_further_sites(values, site_paths)
    for node in context.get_cluster_hosts():
        deployed = context.get_run().deployed_settings.setdefault(node.name, {})
        if site_paths:
            deployed[flat.SITES] = sites
        for key in keys:
            path = next((path for path in (f"{flat.NODES}/{node.name}/{key}", key) if path in values), None)
            deployed[key] = getattr(Settings, key) if path is None else _load_value(path, values)


def _is_usable(path: str, values: Values) -> bool:
    """Return False for a setting or a value that only a later version knows."""
    key = flat.get_key(path)
    if path.startswith(f"{flat.SITES}/") and key not in SITE_KEYS:
        return False
    return path not in values or key not in VALIDATORS or key in FILE_KEYS or VALIDATORS[key].fits(values[path])


def _build_further_sites(values: Values, paths: list[str]) -> dict[str, dict[str, Any]] | None:
    if flat.SITES not in values:
        return None
    own_sites = context.get_settings().further_sites or {}
    names = [name for name, entry in flat.group_values(values, flat.SITES).items() if "server_name" in entry]
    sites = {name: dict(own_sites.get(name, {})) for name in names}
    for path in paths:
        entry = sites.get(flat.get_site(path), {})
        if path in values:
            entry[flat.get_key(path)] = _load_value(path, values)
        else:
            entry.pop(flat.get_key(path), None)
    return sites


def _load_value(path: str, values: Values) -> Any:
    if not flat.has_key(path, FILE_KEYS) or values[path] is None:
        return values[path]
    file = Path(_get_scratch_directory().name, flat.compute_digest(values, path))
    file.write_bytes(str(values[path]).encode(errors="surrogateescape"))
    return str(file)


@cache
def _get_scratch_directory() -> TemporaryDirectory[str]:
    """Return a private directory that is removed when the process ends."""
    return TemporaryDirectory(prefix="webha-")
