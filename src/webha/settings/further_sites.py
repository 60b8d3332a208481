"""The entries of the setting ``further_sites``, and where their defaults come from."""

from collections.abc import Mapping
from typing import Any

from webha.settings.declaration import Trait
from webha.settings.tables import SITE_KEYS, has_trait, list_keys
from webha_node.system.sites import FIRST_SITE

ALL_SITES = "all"  # a value of the option site


def get_database_name(site: str) -> str:
    """Return the name of a further site's database, and of its account."""
    return f"site_{site.replace('-', '_')}"


def build_site_data(data: Mapping[str, Any], name: str) -> dict[str, Any]:
    """Return the cluster's ``data`` with the settings of the further site ``name`` in place of the first site's."""
    entries = data["further_sites"]
    origin = entries[name].get("staging_of")
    inherited = data if origin == FIRST_SITE else entries.get(origin, {})
    return {
        **{key: value for key, value in data.items() if key not in SITE_KEYS or has_trait(key, Trait.SHARED)},
        **{key: inherited[key] for key in list_keys(Trait.INHERITED) if key in inherited},
        **entries[name],
        **dict.fromkeys(("site_database_name", "site_database_user"), get_database_name(name)),
    }


def route_overrides(data: Mapping[str, Any], overrides: Mapping[str, Any], stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``data`` with the command line's ``overrides`` applied to the further site that they name, if any.

    ``stored`` is the data without the overrides.
    """
    entries, name = data.get("further_sites"), overrides.get("site")
    if not (isinstance(entries, Mapping) and isinstance(name, str) and isinstance(entries.get(name), Mapping)):
        return dict(data)
    moved = {key: value for key, value in overrides.items() if key in SITE_KEYS}
    return {
        **{key: value for key, value in data.items() if key not in moved},
        **{key: stored[key] for key in moved if key in stored},
        "further_sites": {**entries, name: {**entries[name], **moved}},
    }
