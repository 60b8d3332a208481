"""The entries of the setting ``further_sites``: which settings they may have, and where their defaults come from."""

from collections.abc import Mapping, Sequence
from typing import Any

from webha.settings import types
from webha_node.system.sites import FIRST_SITE

ALL_SITES = "all"  # a value of the option site

# A staging site takes these from the site that it copies, unless it has its own.
INHERITED_KEYS = (
    *("app", "site_source", "site_ref", "site_build", "site_database_commands", "site_after_commands", "site_keep"),
    *("site_update_dump", "site_folder", "site_check_paths", "site_language", "wordpress_archive"),
    *("drupal_archive", "drupal_checksum", "drupal_version", "drupal_insecure"),
    *("writable_folders", "php_settings", "apache_rules", "page_cache_public", "object_cache", "object_cache_mb"),
)
# Every further site takes these from the first site, unless it has its own.
SHARED_KEYS = ("drupal_admin_mail", "site_mail_from")


class StagingSettings:
    """The settings that only an entry of ``further_sites`` can have."""

    staging_of: types.SiteName | None = None
    staging_allow: Sequence[types.Destination] = ()


SITE_KEYS = (
    *("server_name", "server_aliases", "redirect_aliases", "drupal_trusted_hosts", "php_workers", "site_uid"),
    *("drupal_install", "drupal_profile", "drupal_site_name", "drupal_admin", "drupal_cron_minutes"),
    "render_on_all_nodes",
    *INHERITED_KEYS,
    *SHARED_KEYS,
    *StagingSettings.__annotations__,
)


def get_database_name(site: str) -> str:
    """Return the name of a further site's database, and of its account."""
    return f"site_{site.replace('-', '_')}"


def build_site_data(data: Mapping[str, Any], name: str) -> dict[str, Any]:
    """Return the cluster's ``data`` with the settings of the further site ``name`` in place of the first site's."""
    entries = data["further_sites"]
    origin = entries[name].get("staging_of")
    inherited = data if origin == FIRST_SITE else entries.get(origin, {})
    return {
        **{key: value for key, value in data.items() if key not in SITE_KEYS or key in SHARED_KEYS},
        **{key: inherited[key] for key in INHERITED_KEYS if key in inherited},
        **entries[name],
        **dict.fromkeys(("drupal_db", "drupal_db_user"), get_database_name(name)),
        "site_code": "local",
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
