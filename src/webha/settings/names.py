"""The site_… names of the settings that apply to every application. The code and the record use the drupal_… ones."""

from collections.abc import Mapping
from typing import Any

from webha.settings.tables import DECLARATIONS

ALIASES = {setting.alias: key for key, setting in DECLARATIONS.items() if setting.alias}
_PREFERRED_NAMES = {key: alias for alias, key in ALIASES.items()}


def get_preferred_name(key: str) -> str:
    return _PREFERRED_NAMES.get(key, key)


def resolve_aliases(data: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``data`` with the code's names. If it has both names of a setting, the later one counts."""
    resolved = {ALIASES.get(key, key): value for key, value in data.items()}
    if isinstance(sites := resolved.get("further_sites"), Mapping):
        resolved["further_sites"] = {
            name: resolve_aliases(entry) if isinstance(entry, Mapping) else entry for name, entry in sites.items()
        }
    return resolved


def resolve_inventory_aliases(inventory: Any) -> None:
    """Rename the settings in each source of pyinfra's data, so that the sources keep their order of precedence."""
    for data in (
        inventory.override_data,
        inventory.data,
        *inventory.group_data.values(),
        *inventory.host_data.values(),
    ):
        resolved = resolve_aliases(data)
        if resolved != data:
            data.clear()
            data.update(resolved)
